package httpapi

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
)

// firstValue is Header.Get for a name that is canonical already.
func firstValue(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// secretOf returns the secret of the client's token: the first one of the parameter, Consul's header, and that of RFC
// 6750. Empty: there is none.
func secretOf(params url.Values, h http.Header) string {
	if t := params.Get("token"); t != "" {
		return t
	}
	if t := strings.TrimSpace(firstValue(h, "X-Consul-Token")); t != "" {
		return t
	}
	words := strings.Fields(firstValue(h, "Authorization"))
	if len(words) > 1 && strings.EqualFold(words[0], "bearer") {
		return words[1]
	}
	return ""
}

// originOf describes the client of a request.
func (s *Server) originOf(c *conn, r *http.Request) wire.Origin {
	o := wire.Origin{}
	if said := r.Header["User-Agent"]; len(said) > 0 {
		o.UserAgent = said[0]
		o = o.Bounded()
	}
	if o.Agent = s.cfg.NodeName; c != nil {
		o.Address = cmp.Or(c.host, wire.UnixAddress)
	}
	return o
}

// strictFor tells whether the response to a request lacks the added fields.
func (s *Server) strictFor(r *http.Request) bool {
	return s.reloaded.Load().Strict && r.Header.Get("X-Concord-Fields") != "all"
}

// parseFreshness reads the header Cache-Control.
func parseFreshness(h http.Header) (f call.Freshness, err error) {
	for _, part := range strings.Split(strings.ToLower(strings.Join(h["Cache-Control"], ",")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		to := map[string]*time.Duration{"max-age": &f.MaxAge, "stale-if-error": &f.StaleIfError}[name]
		if to == nil {
			continue
		}
		seconds, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return f, endpoint.BadRequest("Invalid Cache-Control header.")
		}
		*to = time.Duration(seconds) * time.Second
	}
	return f, nil
}

// noteKey passes the idempotency key of a write to its call.
func (x *exchange) noteKey() {
	values := x.r.Header[call.KeyHeader]
	if values == nil || x.method() == http.MethodGet {
		return
	}
	read := sha256.New()
	x.r.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(x.r.Body, read), x.r.Body}
	x.call.SetKey(values, func() [sha256.Size]byte {
		params := maps.Clone(x.in.Params)
		params.Del("token")
		return sha256.Sum256(read.Sum(fmt.Appendf(nil, "%q %q %q ", x.r.Method, x.r.URL.Path, params.Encode())))
	})
}
