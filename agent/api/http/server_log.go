package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/endpoint"
)

// refuse responds with an error, and tells the log why.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, text string, code int) {
	s.logRefusal(r.Context(), r, code, text)
	http.Error(w, text, code)
}

// logRefusal tells why a client did not get what it asked for. Anybody can cause such lines, so there are few for each
// group of endpoints.
func (s *Server) logRefusal(ctx context.Context, r *http.Request, code int, why string) {
	if ctx.Err() != nil {
		return // the client is gone, or this server closes
	}
	level, group := hclog.Warn, ""
	if code >= 500 {
		level = hclog.Error
	}
	if code == http.StatusServiceUnavailable && r.URL.Path == "/v1/agent/ready" { // the probe has got its answer
		level = hclog.Debug
	}
	if e, _ := endpoint.Find(r.URL.Path); e != nil {
		group = e.Group()
	}
	s.conns.log.Hint(level, "request "+group, "agent.http: Request error", "method", endpoint.Truncate(r.Method), "url",
		endpoint.RedactURL(r.URL),
		"from", r.RemoteAddr, "status", code, "error", endpoint.Truncate(endpoint.Redact(why)))
}

// logEnd tells at the level debug that a request is done.
func (s *Server) logEnd(c *conn, r *http.Request, begun time.Time) {
	method, url, from := endpoint.Truncate(r.Method), endpoint.RedactURL(r.URL), r.RemoteAddr
	end := func(int) {
		s.log.Debug("agent.http: Request finished", "method", method, "url", url, "from", from,
			"latency", time.Since(begun).String())
	}
	if !c.postpone(end) {
		end(0)
	}
}
