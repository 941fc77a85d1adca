package httpapi

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
)

// mayWrite tells whether a request only reads, or comes from a network whose clients may write. A client of a unix
// socket is in no network.
func (s *Server) mayWrite(r *http.Request, route *endpoint.Route) bool {
	if len(s.cfg.Writers) == 0 || route.Method == http.MethodGet || route.Is(endpoint.Streams) {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && slices.ContainsFunc(s.cfg.Writers,
		func(net netip.Prefix) bool { return net.Contains(from.Addr().Unmap()) })
}

// profile serves a request to the runtime's profiler, and tells whether it was one.
func (s *Server) profile(w http.ResponseWriter, r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/debug/pprof/") {
		return false
	}
	x := s.newExchange(nil, w, r, nil, "")
	if s.api.Blocks(r.URL.Path) {
		x.sendError(endpoint.ErrBlocked)
		return true
	}
	profiler, err := s.api.Agent(&x.call.Caller).Profiler(r.Context())
	switch {
	case err != nil:
		x.sendError(err)
	case profiler == nil:
		return false
	default:
		profiler.ServeHTTP(w, r)
	}
	return true
}

// robots keeps the crawlers of search engines away from agents that they can reach.
const robots = "# http://www.robotstxt.org\nUser-agent: *\nDisallow: /\n"
