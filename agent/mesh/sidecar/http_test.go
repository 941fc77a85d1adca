package sidecar

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// routed gives a proxy an upstream with the chain that entries make. Each of its targets has the instances that are
// named like its service.
func routed(w *world, s *state.Proxy, e entries, service string, to map[string]*state.Proxy) string {
	e[[2]string{"proxy-defaults", "global"}] = &entry.ProxyDefaults{Config: map[string]any{"protocol": "http"}}
	chain, err := entry.Compile(e, service, entry.ChainOptions{Datacenter: "dc1", TrustDomain: w.domain})
	require.NoError(w.t, err)
	u, at := calls(w, s, "http", service)
	u.Chain = chain
	for id, t := range chain.Targets {
		if callee := to[t.Service]; callee != nil {
			u.Endpoints[id] = endpoints(callee)
		}
	}
	return at
}

func get(t testing.TB, url string) (int, string, http.Header) {
	res, err := client("http").Get(url)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res.StatusCode, string(text), res.Header
}

func TestRouting(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	var tries atomic.Int64
	to := map[string]*state.Proxy{}
	for _, name := range []string{"api", "canary"} {
		to[name] = w.sidecar(name, server(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch r.URL.Path {
			case "/flaky":
				if tries.Add(1)%3 != 0 {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			case "/slow":
				<-r.Context().Done()
			}
			fmt.Fprintf(w, "%s %s %s%s", name, r.URL.Path, r.Header.Get("X-Route"), body)
		}), "http")
		w.run(to[name])
	}
	route := func(path string, d entry.RouteDestination) entry.Route {
		return entry.Route{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: path}}, Destination: &d}
	}
	web := w.sidecar("web", echo(t), "http")
	at := "http://" + routed(w, web, entries{
		{"service-router", "api"}: &entry.ServiceRouter{Routes: []entry.Route{
			route("/canary", entry.RouteDestination{Service: "canary", PrefixRewrite: "/",
				RequestHeaders:  &entry.HeaderModifiers{Set: map[string]string{"X-Route": "one"}},
				ResponseHeaders: &entry.HeaderModifiers{Add: map[string]string{"X-Answer": "yes"}}}),
			route("/flaky", entry.RouteDestination{NumRetries: 2, RetryOnStatusCodes: []uint32{503}}),
			route("/slow", entry.RouteDestination{RequestTimeout: entry.Span(50 * time.Millisecond)}),
			route("/none", entry.RouteDestination{Service: "none"}),
		}}}, "api", to)
	w.run(web)

	code, text, head := get(t, at+"/canary/x")
	require.Equal(t, "200 canary /x one yes", fmt.Sprint(code, " ", text, " ", head.Get("X-Answer")))
	code, text, _ = get(t, at+"/other")
	require.Equal(t, "200 api /other ", fmt.Sprint(code, " ", text))
	res, err := client("http").Post(at+"/flaky", "", bytes.NewReader([]byte("body")))
	require.NoError(t, err)
	body, _ := io.ReadAll(res.Body)
	require.Equal(t, "api /flaky body", string(body), "the request was sent three times, each time as a whole")
	require.Equal(t, int64(3), tries.Load())
	code, text, _ = get(t, at+"/slow")
	require.Equal(t, http.StatusGatewayTimeout, code, text)
	code, text, _ = get(t, at+"/none")
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, text, "no healthy instance")
}

// grpc-go talks through two proxies, in both directions at once.
func TestGRPC(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, checks := grpc.NewServer(), health.NewServer()
	healthpb.RegisterHealthServer(s, checks)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	api := w.sidecar("api", l.Addr().String(), "grpc")
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "grpc")
	_, at := calls(w, web, "grpc", "api", api)
	w.run(web)

	conn, err := grpc.NewClient(at, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := healthpb.NewHealthClient(conn)
	_, err = c.Check(ctx, &healthpb.HealthCheckRequest{Service: "none"})
	require.Equal(t, codes.NotFound, status.Code(err), "the status of the service arrives: %v", err)
	stream, err := c.Watch(ctx, &healthpb.HealthCheckRequest{Service: "x"})
	require.NoError(t, err)
	for _, want := range []healthpb.HealthCheckResponse_ServingStatus{healthpb.HealthCheckResponse_SERVICE_UNKNOWN,
		healthpb.HealthCheckResponse_SERVING, healthpb.HealthCheckResponse_NOT_SERVING} {
		if want != healthpb.HealthCheckResponse_SERVICE_UNKNOWN {
			checks.SetServingStatus("x", want)
		}
		got, err := stream.Recv()
		require.NoError(t, err)
		require.Equal(t, want, got.Status)
	}

	denied := *api
	denied.Access = state.Access{}
	require.NoError(t, callee.Set(&denied))
	_, err = stream.Recv()
	require.Error(t, err, "a new deny ends a stream that stands")
	_, err = c.Check(ctx, &healthpb.HealthCheckRequest{})
	require.Equal(t, codes.PermissionDenied, status.Code(err), "%v", err)
}

// A websocket is a request that never ends, and goes in both directions.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "upgrade")
		w.Header().Set("Upgrade", "websocket")
		w.WriteHeader(http.StatusSwitchingProtocols)
		c, rw, _ := http.NewResponseController(w).Hijack()
		io.Copy(c, rw)
		c.Close()
	}), "http")
	w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(web)
	c := dialTest(t, at)
	_, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
	require.NoError(t, err)
	head := make([]byte, 0, 1000)
	for !bytes.HasSuffix(head, []byte("\r\n\r\n")) {
		one := make([]byte, 1)
		_, err := c.Read(one)
		require.NoError(t, err)
		head = append(head, one...)
	}
	require.Contains(t, string(head), "101 Switching Protocols")
	got, err := says(c, "hello")
	require.NoError(t, err)
	require.Equal(t, "hello", got)
}

// Requests inside of h2c would pass the intentions unseen. So the service does not hear that the client offers it.
func TestNoOtherUpgrade(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, len(r.Header["Upgrade"]), len(r.Header["Http2-Settings"]), r.Header["Connection"])
	}), "http")
	w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(web)
	r, err := http.NewRequest(http.MethodGet, "http://"+at, nil)
	require.NoError(t, err)
	r.Header = http.Header{"Connection": {"Upgrade, HTTP2-Settings"}, "Upgrade": {"h2c"}, "Http2-Settings": {"AAMAAABkAAQ"}}
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, "0 0 []", string(text))
}

func TestExposedPaths(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "fine") }), "http")
	port := freePort(t)
	api.Registration.Config.Expose.Paths = []entry.ExposePath{{ListenerPort: port, Path: "/health",
		LocalPathPort: api.Registration.Config.LocalServicePort}}
	p := w.run(api)
	at := fmt.Sprintf("http://127.0.0.1:%d", port)
	code, text, _ := get(t, at+"/health")
	require.Equal(t, "200 fine", fmt.Sprint(code, " ", text))
	code, _, _ = get(t, at+"/other")
	require.Equal(t, http.StatusNotFound, code)

	hidden := *api
	hidden.Registration.Config.Expose.Paths = nil
	require.NoError(t, p.Set(&hidden))
	_, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	require.Error(t, err)
}

func TestARetryFailsOver(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	instance := func(name string, status int) *state.Proxy {
		s := w.sidecar(name, server(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }), "http")
		w.run(s)
		return s
	}
	web := w.sidecar("web", echo(t), "http")
	at := routed(w, web, entries{
		{"service-router", "api"}: &entry.ServiceRouter{Routes: []entry.Route{
			{Destination: &entry.RouteDestination{NumRetries: 1, RetryOnStatusCodes: []uint32{409}}}}},
		{"service-resolver", "api"}: &entry.ServiceResolver{Failover: map[string]entry.Failover{"*": {Service: "spare"}}},
	}, "api", map[string]*state.Proxy{"spare": instance("spare", http.StatusOK)})
	web.Upstreams[0].Endpoints["api.default.default.dc1"] = endpoints(instance("api", 409), instance("api", 409))
	w.run(web)
	code, _, _ := get(t, "http://"+at)
	require.Equal(t, http.StatusOK, code)
}
