package httpapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// refuse answers with an error, and tells the log why.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, text string, code int) {
	s.logRefusal(r, code, text)
	http.Error(w, text, code)
}

// logRefusal tells why a client did not get what it asked for. Anybody can cause such lines, so there are few for each
// group of endpoints.
func (s *Server) logRefusal(r *http.Request, code int, why string) {
	if r.Context().Err() != nil {
		return // the client is gone, or this server closes
	}
	level, group := hclog.Warn, ""
	if code >= 500 {
		level = hclog.Error
	}
	if e, _ := s.find(r.URL.Path); e != nil {
		group = groupOf(e.before)
	}
	s.conns.log.Hint(level, "request "+group, "agent.http: Request error", "method", cut(r.Method), "url", logged(r.URL),
		"from", r.RemoteAddr, "status", code, "error", cut(withoutSecrets(why)))
}

// logEnd tells at the level debug that a request is done.
func (s *Server) logEnd(c *conn, r *http.Request, begun time.Time) {
	method, url, from := cut(r.Method), logged(r.URL), r.RemoteAddr
	end := func(int) {
		s.log.Debug("agent.http: Request finished", "method", method, "url", url, "from", from,
			"latency", time.Since(begun).String())
	}
	if !c.postpone(end) {
		end(0)
	}
}

// maxLogged bounds each part of a line that a client chooses, in bytes.
const maxLogged = 512

func cut(text string) string {
	if len(text) <= maxLogged {
		return text
	}
	return strings.ToValidUTF8(text[:maxLogged], "") + "..."
}
