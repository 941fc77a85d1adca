package sidecar

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// front is a gateway before the service "api", which speaks HTTP.
func (w *world) front(kind string, app http.HandlerFunc) *state.Proxy {
	server := httptest.NewServer(app)
	w.t.Cleanup(server.Close)
	api := w.sidecar("api", server.Listener.Addr().String(), "http")
	w.run(api)
	g := w.sidecar("front", server.Listener.Addr().String(), "http")
	g.Registration.Kind = kind
	calls(w, g, "http", "api", api)
	return g
}

// statusOf sends a request over a connection; 0: there is no answer.
func statusOf(c net.Conn, host, path string) int {
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, host)
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

// An ingress gateway heeds its limits, and serves nothing in plain text that is to be encrypted.
func TestIngressGatewayCloses(t *testing.T) {
	t.Parallel()
	w, port, busy := newWorld(t, domain), freePort(t), make(chan struct{})
	at := fmt.Sprintf("127.0.0.1:%d", port)
	g := w.front(catalog.KindIngressGateway, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			busy <- struct{}{}
			<-busy
		}
	})
	with := func(change func(*entry.IngressGateway)) *state.Proxy {
		next := *g
		next.Ingress = &state.Ingress{Entry: &entry.IngressGateway{Listeners: []entry.IngressListener{{Port: port,
			Protocol: "http", Services: []entry.IngressService{{Name: "api"}}}}},
			Services: []*catalog.GatewayService{{Port: port, Service: catalog.ServiceName{Name: "api"}}}}
		change(next.Ingress.Entry)
		return &next
	}
	const host = "api.ingress.consul"
	usual := with(func(*entry.IngressGateway) {})
	gateway := w.run(usual)
	standing := dialTest(t, at)
	require.Equal(t, 200, statusOf(standing, host, "/"))
	require.Equal(t, 200, statusOf(dialTest(t, fmt.Sprintf("127.0.0.1:%d", g.Registration.Port)), "a", "/ready"))

	require.NoError(t, gateway.Set(with(func(e *entry.IngressGateway) {
		e.Defaults = &entry.IngressLimits{MaxConcurrentRequests: 1}
	})))
	slow := make(chan int)
	go func() { slow <- statusOf(standing, host, "/slow") }()
	<-busy
	second := statusOf(dialTest(t, at), host, "/")
	close(busy)
	require.Equal(t, []int{200, 503}, []int{<-slow, second})

	require.NoError(t, gateway.Set(with(func(e *entry.IngressGateway) { e.TLS.Enabled = true })))
	_, err := standing.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "connections in plain text end")
	require.Zero(t, statusOf(dialTest(t, at), host, "/"))

	sds := &entry.SDS{ClusterName: "vault", CertResource: "a"}
	for _, change := range []func(*entry.IngressGateway){
		func(e *entry.IngressGateway) { e.TLS.SDS = sds },
		func(e *entry.IngressGateway) { e.Listeners[0].TLS = &entry.GatewayTLS{SDS: sds} },
		func(e *entry.IngressGateway) { e.Listeners[0].Services[0].TLS = &entry.IngressServiceTLS{SDS: sds} },
	} {
		require.NoError(t, gateway.Set(usual))
		require.Equal(t, 200, statusOf(dialTest(t, at), host, "/"))
		require.ErrorIs(t, gateway.Set(with(change)), errSDS)
		_, err := net.Dial("tcp", at)
		require.Error(t, err)
	}
}

// An API gateway closes what it cannot do as its entries say, and serves the rest.
func TestAPIGatewayCloses(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	g := w.front(catalog.KindAPIGateway, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Server", "app") })
	g.Registration.Config.Config["envoy_suppress_envoy_headers"] = true
	at := fmt.Sprintf("127.0.0.1:%d", g.Registration.Port)
	type change func(g *state.API, admin *entry.HTTPRule)
	with := func(c change) *state.Proxy {
		next, to := *g, func() []entry.HTTPService { return []entry.HTTPService{{Name: "api", Weight: 1}} }
		admin := &entry.HTTPRoute{Hostnames: []string{"admin"}, Rules: []entry.HTTPRule{{Services: to()}, {Services: to()}}}
		next.API = &state.API{Entry: &entry.APIGateway{Listeners: []entry.APIListener{{Name: "l", Protocol: "http",
			Port: g.Registration.Port}}},
			HTTPRoutes: map[string]*entry.HTTPRoute{"admin": admin, "rest": {Rules: []entry.HTTPRule{{Services: to()}}}},
			Bound: &entry.BoundAPIGateway{Listeners: []entry.BoundListener{{Name: "l",
				Routes: []entry.Reference{{Name: "admin"}, {Name: "rest"}}}}}}
		c(next.API, &admin.Rules[0])
		return &next
	}
	gateway := w.run(with(func(_ *state.API, r *entry.HTTPRule) { r.Filters.ExtAuthz = &entry.ExtAuthz{} }))
	require.Equal(t, 200, statusOf(dialTest(t, at), "admin", "/"))
	res, err := http.Head("http://" + at)
	require.NoError(t, err)
	require.Empty(t, res.Header["Server"])

	sds := &entry.SDS{ClusterName: "vault", CertResource: "a"}
	for says, c := range map[string]change{
		"remove ExtAuthz": func(_ *state.API, r *entry.HTTPRule) { r.Filters.ExtAuthz = &entry.ExtAuthz{Enabled: true} },
		"and ExtProc": func(_ *state.API, r *entry.HTTPRule) {
			r.Filters.ExtProc = []entry.ExtProcFilter{{Mode: "override"}}
		},
		"from SDS": func(_ *state.API, r *entry.HTTPRule) { r.Services[0].TLS = &entry.IngressServiceTLS{SDS: sds} },
	} {
		require.ErrorContains(t, gateway.Set(with(c)), says)
		require.Equal(t, 503, statusOf(dialTest(t, at), "admin", "/"), says)
		require.Equal(t, 200, statusOf(dialTest(t, at), "other", "/"), says)
	}
	file := []entry.Reference{{Kind: "file-system-certificate", Name: "f"}}
	for says, c := range map[string]change{
		"from SDS": func(g *state.API, _ *entry.HTTPRule) { g.Entry.TLS.SDS = sds },
		"none of its certificates exists": func(g *state.API, _ *entry.HTTPRule) {
			g.Entry.Listeners[0].TLS.Certificates = file
		},
		"the token needs mesh:read": func(g *state.API, _ *entry.HTTPRule) {
			g.Entry.Listeners[0].TLS.Certificates, g.Bound.Listeners[0].Certificates = file, file
		},
		fmt.Sprintf(`not listening on port %d: the certificate "f"`, g.Registration.Port): func(g *state.API, _ *entry.HTTPRule) {
			g.Entry.Listeners[0].TLS.Certificates, g.Bound.Listeners[0].Certificates = file, file
			g.FileCertificates = map[string]*entry.FileSystemCertificate{"f": {Certificate: t.TempDir() + "/missing"}}
		},
	} {
		require.NoError(t, gateway.Set(with(func(*state.API, *entry.HTTPRule) {})))
		require.ErrorContains(t, gateway.Set(with(c)), says)
		_, err := net.Dial("tcp", at)
		require.Error(t, err, says)
	}
}
