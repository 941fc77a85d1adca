package daemon

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/daemon/watch"
)

// handlerGrace is how long an agent that stops waits for its watch handlers.
const handlerGrace = 5 * time.Second

// watches are the watches of the configuration while they run. A handler is never killed, because it may be halfway
// through a deployment or a failover.
type watches struct {
	agent *Agent
	mu    sync.Mutex // one reload at a time
	all   []*runningWatch
}

// runningWatch is a watch of the configuration, or a stopped one whose handler has not ended.
type runningWatch struct {
	*watch.Watch
	ctx     context.Context
	stop    context.CancelFunc
	pausing atomic.Bool // after a failed request
	ended   chan struct{}
}

// replace stops the watches that are not wanted any more, and starts the new ones. An unchanged watch goes on, so that
// its handler does not get the same value again. If it is failing, it starts again: the reload may have repaired its
// token.
func (w *watches) replace(wanted []*watch.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.agent.ctx.Err() != nil {
		return
	}
	wanted = slices.Clone(wanted)
	for _, r := range w.all {
		if i := slices.IndexFunc(wanted, r.Equal); i >= 0 && r.ctx.Err() == nil && !r.pausing.Load() {
			wanted = slices.Delete(wanted, i, i+1)
		} else {
			r.stop()
		}
	}
	w.all = slices.DeleteFunc(w.all, (*runningWatch).over)
	for _, one := range wanted {
		r := &runningWatch{Watch: one, ended: make(chan struct{})}
		r.ctx, r.stop = context.WithCancel(w.agent.ctx)
		w.all = append(w.all, r)
		go w.follow(r)
	}
}

func (r *runningWatch) over() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// close waits for the running handlers, and leaves those to themselves that take too long.
func (w *watches) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), handlerGrace)
	defer cancel()
	for _, r := range w.all {
		r.stop()
		select {
		case <-r.ended:
		case <-ctx.Done():
		}
		if !r.over() {
			w.agent.log.Warn("agent: a watch handler is still running: a program goes on without the agent, but gets "+
				"SIGPIPE if it writes to its output", "type", r.Kind, "path", r.Path(), "waited", handlerGrace)
		}
	}
	return nil
}

// follow runs a watch. A handler that fails hears of the next value all the same.
func (w *watches) follow(r *runningWatch) {
	defer close(r.ended)
	defer r.stop()
	log := w.agent.log.With("type", r.Kind, "path", r.Path())
	handle := func(ctx context.Context, index uint64, value []byte) error {
		if err := r.Handler.Handle(hclog.WithContext(context.WithoutCancel(ctx), log), index, value); err != nil {
			log.Error("agent: Failed to run watch handler", "error", err)
		}
		return nil
	}
	ask := func(ctx context.Context, path string, query url.Values, token string) (*watch.Answer, error) {
		r.pausing.Store(false)
		return w.ask(ctx, path, query, token)
	}
	failed := func(err error, pause time.Duration) {
		r.pausing.Store(true)
		log.Error("agent: Watch errored", "error", err, "retry", pause)
	}
	if err := r.Follow(r.ctx, ask, watch.HandlerFunc(handle), failed); err != nil {
		log.Error("agent: A watch stopped", "error", err)
	}
}

// ask asks the agent's own API without a connection, so watches also work where HTTP has no port.
func (w *watches) ask(ctx context.Context, path string, query url.Values, token string) (_ *watch.Answer,
	err error) {
	defer func() {
		if recover() != nil { // the API cuts a response short in this way, and has logged why
			err = errors.New("the agent's API did not complete its response")
		}
	}()
	to := url.URL{Scheme: "http", Host: "127.0.0.1", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, to.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	req.RemoteAddr = "127.0.0.1:0"
	out := memory{Answer: watch.Answer{Status: http.StatusOK, Header: http.Header{}}}
	w.agent.http.server.ServeHTTP(&out, req)
	out.Body = out.body.Bytes()
	return &out.Answer, ctx.Err()
}

// memory keeps an answer.
type memory struct {
	watch.Answer
	body bytes.Buffer
}

func (m *memory) Header() http.Header { return m.Answer.Header }

func (m *memory) WriteHeader(status int) { m.Status = status }

func (m *memory) Write(p []byte) (int, error) { return m.body.Write(p) }
