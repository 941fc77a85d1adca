// Package audit records who did what over the HTTP API: one line of JSON when an operation begins, and one when it has
// ended. The fields are those of Consul Enterprise's audit log, which programs read
// (https://developer.hashicorp.com/consul/docs/monitor/log/audit). The end of a write also names its subjects and its
// outcome. Secrets, bodies and values are never in it.
package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync"
	"time"

	"github.com/google/uuid"

	"concord/agent/internal/logging"
)

// Sink is a place for the records.
type Sink struct {
	Name string
	File logging.FileConfig // Path "-" is standard output
	// Syslog is the facility of syslog that gets the records in place of a file; empty: none does.
	Syslog string
	// Blocking makes a request wait until its beginning is written, and refuses it if that fails. Otherwise requests do
	// not wait, and records may be lost when the disk is slow.
	Blocking bool
}

// Log writes records. It is safe for concurrent use.
type Log struct{ sinks []*sink }

type sink struct {
	Sink
	mu     sync.Mutex // of to, if it blocks
	to     io.Writer
	outlet *logging.Outlet
}

// Open begins a log with some sinks.
func Open(sinks []Sink, stdout io.Writer) (*Log, error) {
	l := &Log{}
	for _, s := range sinks {
		out := &sink{Sink: s, to: stdout}
		var err error
		switch {
		case s.Syslog != "":
			out.to, _ = logging.NewSyslog(s.Syslog, "concord-audit") // if none runs yet, each record tries again
			err = logging.CheckSyslog()
		case s.File.Path != "-":
			out.to, err = logging.OpenFile(s.File)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("audit.sink %q: %w", s.Name, err), l.Close())
		}
		if !s.Blocking {
			out.outlet = logging.NewOutlet(func(w io.Writer, lines int) {
				fmt.Fprintf(w, `{"event_type":"lost","payload":{"records":%d}}`+"\n", lines)
			})
			out.to = out.outlet.To(out.to)
		}
		l.sinks = append(l.sinks, out)
	}
	return l, nil
}

// patience is how long Close waits for records that are still to be written.
const patience = 2 * time.Second

// Close writes what is still to be written.
func (l *Log) Close() error {
	for _, s := range l.sinks {
		if s.outlet != nil {
			s.outlet.Close(patience)
		}
	}
	return nil
}

// Request is what a client asks for.
type Request struct {
	Operation string `json:"operation"` // the HTTP method
	Endpoint  string `json:"endpoint"`
	Remote    string `json:"remote_addr"`
	UserAgent string `json:"user_agent"`
	Host      string `json:"host"`
	// Parameters are those of the URL. The caller hides the secrets in them, and in Endpoint.
	Parameters url.Values `json:"query_params,omitempty"`
}

// Auth says who asks.
type Auth struct {
	Accessor string `json:"accessor_id"` // of the token; empty: the token is unknown
}

// Response is how it ended.
type Response struct {
	Status int    `json:"status"`
	Error  string `json:"error,omitempty"`
	// Only writes have the rest.
	Outcome    Outcome   `json:"outcome,omitempty"`
	Replayed   bool      `json:"replayed,omitempty"`   // the outcome is that of an earlier request with its idempotency key
	Datacenter string    `json:"datacenter,omitempty"` // that the agent sent it to, if that is not its own
	Subjects   []Subject `json:"subjects,omitempty"`
	Omitted    int       `json:"subjects_omitted,omitempty"` // how many more there are
}

type event struct {
	Created time.Time `json:"created_at"`
	Type    string    `json:"event_type"`
	Payload payload   `json:"payload"`
}

type payload struct {
	ID       string    `json:"id"` // of the request; both records have it
	Version  string    `json:"version"`
	Type     string    `json:"type"`
	Time     time.Time `json:"timestamp"`
	Auth     Auth      `json:"auth"`
	Request  Request   `json:"request"`
	Response *Response `json:"response,omitempty"`
	Stage    string    `json:"stage"`
}

// Begin records that an operation begins. The returned function records its end. An error says that a sink that has to
// have the record does not take it; then the operation must not begin.
func (l *Log) Begin(who Auth, r Request) (end func(Response), err error) {
	now := time.Now().UTC()
	e := event{now, "audit", payload{ID: uuid.NewString(), Version: "1", Type: "HTTPEvent", Time: now, Auth: who,
		Request: r,
		Stage:   "OperationStart"}}
	if err := l.write(&e); err != nil {
		return nil, err
	}
	return func(resp Response) {
		resp.bound()
		e.Created, e.Payload.Response, e.Payload.Stage = time.Now().UTC(), &resp, "OperationComplete"
		_ = l.write(&e) // too late to refuse it
	}, nil
}

func (l *Log) write(e *event) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	for _, s := range l.sinks {
		if err := s.write(line); err != nil {
			return fmt.Errorf("audit.sink %q: %w", s.Name, err)
		}
	}
	return nil
}

func (s *sink) write(line []byte) error {
	if s.Blocking {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	_, err := s.to.Write(line)
	return err
}
