package sidecar

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// A route's timeout counts before its resolver's, and a negative one is none. The clock is virtual.
func TestTimeoutOfARoute(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[entry.Span]int{0: http.StatusGatewayTimeout, -1e9: http.StatusOK} {
		synctest.Test(t, func(t *testing.T) {
			f := forwardTo(func(far net.Conn) {
				time.Sleep(time.Hour)
				io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			})
			w, u := httptest.NewRecorder(), &upstream{p: f.p}
			u.follow(w, httptest.NewRequest(http.MethodGet, "/", nil),
				&ways{protocol: "http", targets: map[string]*target{"api": f.targets[0]}},
				decide.Way{Route: &entry.RouteDestination{RequestTimeout: timeout},
					Resolver: &entry.ChainNode{Resolver: &entry.ChainResolver{Target: "api", RequestTimeout: time.Minute}}})
			require.Equal(t, want, w.Code)
			time.Sleep(time.Hour) // until the service has ended
		})
	}
}

// The proxy in front of a silent service ends the request, while the caller's would wait for ever.
func TestTimeoutsAtTheService(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*state.Proxy){
		"local_idle_timeout_ms": func(s *state.Proxy) {
			s.Registration.Config.Config["local_request_timeout_ms"] = -1
			s.Registration.Config.Config["local_idle_timeout_ms"] = 1
		},
		"a terminating gateway": func(s *state.Proxy) {
			s.Registration.Kind = catalog.KindTerminatingGateway
			s.Terminating = &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{}, Leaf: s.Leaf,
				Access: s.Access, Served: state.Served{Name: "api", Protocol: "grpc",
					Resolver: &entry.ServiceResolver{RequestTimeout: 1e6}, Endpoints: map[string][]state.Endpoint{
						"": {{Address: "127.0.0.1", Port: s.Registration.Config.LocalServicePort, Healthy: true}}}}}}}
		},
	} {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer silent.Close()
		w := newWorld(t, domain)
		api, web := w.sidecar("api", silent.Addr().String(), "grpc"), w.sidecar("web", echo(t), "http")
		change(api)
		w.run(api)
		_, at := calls(w, web, "grpc", "api", api) // gRPC has no default timeout
		w.run(web)
		code, _, _ := get(t, "http://"+at)
		require.Equal(t, http.StatusGatewayTimeout, code, name)
	}
}
