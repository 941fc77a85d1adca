package httpapi

import (
	"context"
	"net/http"

	"concord/wire"
)

// A panic in a handler is a bug, but it ends only its request. net/http would see to that on its own goroutines, but
// streams, parked queries and the agent's watches run handlers elsewhere, and handlers start goroutines too.

var errPanic = &status{http.StatusInternalServerError, wire.Panicked().Err}

// logPanic logs what recover has returned, unless the handler has only cut its response short on purpose.
func (s *Server) logPanic(r *http.Request, why any) {
	if why != http.ErrAbortHandler {
		s.conns.log.Panicked("http: panic in a handler: please report this bug", why, "method", r.Method,
			"url", logged(r.URL))
	}
}

// abortOnPanic is deferred around a whole request. After a panic it has the connection closed.
func (s *Server) abortOnPanic(r *http.Request) {
	if why := recover(); why != nil {
		s.logPanic(r, why)
		panic(http.ErrAbortHandler)
	}
}

// invoke calls a handler, and turns its panic into an error. But a response that may have begun is cut short, because
// the error would pass for its end. Handlers set the type of the content before they write any.
func (q *request) invoke(handle handler) (body any, err error) {
	defer func() {
		why := recover()
		if why == nil {
			return
		}
		q.s.logPanic(q.r, why)
		if why == http.ErrAbortHandler || q.w.Header()["Content-Type"] != nil {
			panic(http.ErrAbortHandler)
		}
		body, err = nil, errPanic
	}()
	return handle(q)
}

// detached asks the servers from a goroutine that a handler has started, where nothing else would recover.
type detached struct {
	servers
	s *Server
}

func (d detached) Do(ctx context.Context, req *wire.Request) (resp *wire.Response) {
	defer func() {
		if why := recover(); why != nil {
			d.s.conns.log.Panicked("http: panic in a read for a handler: please report this bug", why)
			resp = wire.Panicked()
		}
	}()
	return d.servers.Do(ctx, req)
}
