package httpapi

import (
	"net/http"
	"net/url"

	"concord/agent/api/audit"
	"concord/agent/api/call"
	"concord/agent/api/endpoint"
)

// statusRecorder remembers the status of a response for the audit log.
type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (w *statusRecorder) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements http.Flusher, which endless responses need.
func (w *statusRecorder) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap is for http.ResponseController.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// audited calls serve, and sends its error. If there is an audit log, it does so between two records of the request.
// Without a first record that has to be there, the request is refused.
func (x *exchange) audited(serve func() error) {
	if x.s.cfg.Audit == nil {
		x.sendError(serve())
		return
	}
	api, seen := x.s.api, &statusRecorder{ResponseWriter: x.w, status: http.StatusOK}
	x.w = seen
	who := audit.Auth{Accessor: api.Agent(&x.call.Caller).Accessor(x.call.Context())}
	logged := x.auditRequest(x.method(), x.r.URL, api.PublicIDs(&x.call, &x.in))
	end, err := x.s.cfg.Audit.Begin(who, logged)
	if err != nil {
		x.sendError(x.s.refuseUnaudited(err))
		return
	}
	x.in.Trail = api.NewTrail(&x.in, logged, who.Accessor)
	aborted := true
	defer func() {
		if !x.conn.postpone(func(status int) { end(audit.Response{Status: status}) }) {
			end(x.in.Trail.Response(&x.call, seen.status, aborted))
		}
	}()
	x.sendError(serve())
	aborted = false
}

// auditRequest describes the request, or one read of its stream, without secrets.
func (x *exchange) auditRequest(method string, u *url.URL, public func(id string) bool) audit.Request {
	r := audit.Request{Operation: method, Remote: x.r.RemoteAddr, UserAgent: x.r.UserAgent(), Host: x.r.Host}
	r.Endpoint, r.Parameters = endpoint.AuditedURL(u, public)
	return r
}

// refuseUnaudited refuses a request whose record the audit log does not take.
func (s *Server) refuseUnaudited(err error) error {
	s.log.Error("http: refused a request, because its audit record could not be written", "error", err)
	return call.NewError(http.StatusInternalServerError, "the audit record of this request could not be written")
}
