package sidecar

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"concord/agent/internal/logging"
	"concord/catalog/entry"
)

// logbook has a line for each request, and for each connection without HTTP. The entry proxy-defaults says where it is,
// and what is in a line. A slow disk loses lines, and delays no request.
type logbook struct {
	settings entry.AccessLogs
	format   any // what line gets
	outlet   *logging.Outlet
	to       io.Writer
	file     *logFile
}

// keepBook begins another logbook if the settings are others; nil: there is none.
func (p *Proxy) keepBook(s entry.AccessLogs) error {
	old := p.book.Load()
	if old != nil && old.settings == s || old == nil && !s.Enabled {
		return nil
	}
	var next *logbook
	if s.Enabled {
		var err error
		if next, err = p.newBook(s); err != nil {
			return fmt.Errorf("the access log: %w", err)
		}
	}
	p.book.Store(next)
	old.close()
	return nil
}

func (p *Proxy) newBook(s entry.AccessLogs) (*logbook, error) {
	b := &logbook{settings: s}
	var unknown []string
	if s.TextFormat != "" {
		b.format = compile(s.TextFormat, &unknown)
	} else {
		all, err := s.Fields()
		if err != nil {
			return nil, err
		}
		b.format = fields(any(all), &unknown)
	}
	if len(unknown) > 0 {
		p.log.Warn("the access log omits fields that only Envoy supports", "operators", unknown)
	}
	var to io.Writer = os.Stdout
	switch s.Type {
	case "stderr":
		to = os.Stderr
	case "file":
		b.file = &logFile{path: s.Path}
		if err := b.file.open(); err != nil {
			return nil, err
		}
		to = b.file
	}
	b.outlet = logging.NewOutlet(func(w io.Writer, lines int) {
		fmt.Fprintf(w, "%d lines are missing here, because they could not be written in time\n", lines)
	})
	b.to = b.outlet.To(to)
	return b, nil
}

// lastLines is how long a logbook that ends may take to write what it has.
const lastLines = time.Second

func (b *logbook) close() {
	if b == nil {
		return
	}
	b.outlet.Close(lastLines)
	if b.file != nil {
		b.file.Close()
	}
}

// write adds a line. There may be no logbook.
func (b *logbook) write(r *record) {
	if b != nil {
		r.ended = time.Now()
		b.to.Write(line(b.format, r))
	}
}

// logFile is a file that others may move away. Then it begins a new one. Only one goroutine writes to it.
type logFile struct {
	*os.File
	path   string
	looked time.Time
}

// lookEvery is how often the proxy looks whether a file was replaced.
const lookEvery = time.Second

func (f *logFile) open() (err error) {
	f.File, err = os.OpenFile(f.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	return err
}

func (f *logFile) Write(p []byte) (int, error) {
	if now := time.Now(); now.Sub(f.looked) >= lookEvery {
		f.looked = now
		there, err := os.Stat(f.path)
		if own, wrong := f.Stat(); err != nil || wrong != nil || !os.SameFile(there, own) {
			old := f.File
			if f.open() == nil {
				old.Close()
			} else {
				f.File = old
			}
		}
	}
	return f.File.Write(p)
}

// tally notes what a request gets.
type tally struct {
	http.ResponseWriter
	record
}

func (t *tally) WriteHeader(code int) {
	if code >= http.StatusOK || code == http.StatusSwitchingProtocols {
		t.code = code
	}
	t.ResponseWriter.WriteHeader(code)
}

func (t *tally) Write(p []byte) (int, error) {
	n, err := t.ResponseWriter.Write(p)
	t.sent += uint64(n)
	return n, err
}

// Unwrap lets http.ResponseController find the writer below.
func (t *tally) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// counted is the body of a request.
type counted struct {
	io.ReadCloser
	n *uint64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	*c.n += uint64(n)
	return n, err
}

// logged serves a request, and writes about it if there is a logbook.
func (p *Proxy) logged(service string, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
	b := p.book.Load()
	if b == nil {
		serve(w, r)
		return
	}
	t := &tally{w, record{begun: time.Now(), service: service, client: r.RemoteAddr, request: r, method: r.Method,
		path: r.RequestURI, code: http.StatusOK}}
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		t.own = at.String()
	}
	if from, ok := r.Context().Value(connKey{}).(*ending); ok {
		t.identity = from.uri
	}
	in := r.WithContext(r.Context())
	if r.Body != nil && r.Body != http.NoBody {
		in.Body = counted{r.Body, &t.received}
	}
	defer func() {
		t.answer = t.Header()
		b.write(&t.record)
	}()
	serve(t, in)
}

// noted tells the record of a request where it went, or why it went nowhere.
func noted(w http.ResponseWriter, note func(*record)) {
	if t, ok := w.(*tally); ok {
		note(&t.record)
	}
}
