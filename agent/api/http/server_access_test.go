package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
)

func TestAccess(t *testing.T) {
	t.Parallel()
	s := New(Config{Config: endpoint.Config{Datacenter: "dc1", Blocked: []string{"/v1/agent/se", "/v1/nothing", "/debug/pprof/heap"}}, Writers: []netip.Prefix{netip.MustParsePrefix("10.9.0.0/16"), netip.MustParsePrefix("fd00::/8")}},
		&fake{resp: written, profiler: http.HandlerFunc(func(w http.ResponseWriter,
			_ *http.Request) {
			w.WriteHeader(204)
		})}, hclog.NewNullLogger())
	for _, c := range []struct {
		request, from string
		status        int
	}{
		{"GET /v1/agent/self", "10.9.1.1:1", 403},
		{"OPTIONS /v1/agent/service/web", "10.9.1.1:1", 403},
		{"GET /v1/agent/members", "10.9.1.1:1", 200},
		{"GET /v1/nothing/at/all", "10.9.1.1:1", 404},
		{"PUT /v1/kv/a", "10.9.1.1:1", 200},
		{"PUT /v1/kv/a", "[::ffff:10.9.1.1]:1", 200},
		{"PUT /v1/kv/a", "[fd00::1]:1", 200},
		{"PUT /v1/kv/a", "10.8.1.1:1", 403},
		{"DELETE /v1/kv/a", "[fe80::1]:1", 403},
		{"PUT /v1/kv/a", "@", 403}, // a unix socket
		{"GET /v1/status/leader", "10.8.1.1:1", 200},
		{"POST /v1/status/leader", "10.8.1.1:1", 405},
		{"GET /debug/pprof/", "10.8.1.1:1", 204},
		{"GET /debug/pprof/heap", "10.8.1.1:1", 403},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		r := httptest.NewRequest(method, target, nil)
		r.RemoteAddr = c.from
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, "%s from %s: %s", c.request, c.from, w.Body)
	}
}
