package httpapi

import (
	"context"
	"net/http"
	"net/url"

	"concord/api/audit"
)

// clients tells who asks.
type clients interface {
	// Accessor is that of the client's token; empty: there is no such token, or permissions do not matter here.
	Accessor(ctx context.Context) string
}

// statusRecorder remembers the status of an answer for the audit log.
type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (w *statusRecorder) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, which answers without end need.
func (w *statusRecorder) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap is for http.ResponseController.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// audited calls serve between two records of the request, if there is an audit log. Without a first record that has to
// be there, the request is refused.
func (s *Server) audited(q *request, e *endpoint, serve func(*request)) {
	if s.cfg.Audit == nil {
		serve(q)
		return
	}
	r, seen := q.r, &statusRecorder{ResponseWriter: q.w, status: http.StatusOK}
	q.w, q.params = seen, r.URL.Query() // the token may be there
	who := audit.Auth{Accessor: q.agent().Accessor(r.Context())}
	asked := q.auditRequest(r.Method, r.URL, q.publicIDs())
	end, err := s.cfg.Audit.Begin(who, asked)
	if err != nil {
		q.answerError(s.refuseUnaudited(err))
		return
	}
	q.trail = q.newTrail(e, asked, who.Accessor)
	defer func() {
		if !q.conn.postpone(func(status int) { end(audit.Response{Status: status}) }) {
			end(q.auditResponse(seen.status))
		}
	}()
	if serve(q); q.trail != nil {
		q.trail.answered = true
	}
}

// auditRequest describes the request, or one read of its stream, without secrets.
func (q *request) auditRequest(method string, u *url.URL, public func(id string) bool) audit.Request {
	r := audit.Request{Operation: method, Remote: q.r.RemoteAddr, UserAgent: q.r.UserAgent(), Host: q.r.Host}
	r.Endpoint, r.Parameters = auditedURL(u, public)
	return r
}

// refuseUnaudited refuses a request whose record the audit log does not take.
func (s *Server) refuseUnaudited(err error) error {
	s.log.Error("http: refused a request, because its audit record could not be written", "error", err)
	return &status{http.StatusInternalServerError, "the audit record of this request could not be written"}
}
