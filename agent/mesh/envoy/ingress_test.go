package envoy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// encrypted returns a caller outside the mesh that speaks TLS.
func (v *live) encrypted(to string, c *tls.Config) *caller {
	c.InsecureSkipVerify = true
	return &caller{live: v, dial: func() (net.Conn, error) { return tls.Dial("tcp", to, c) }}
}

// overHTTP2 sends a request over HTTP/2 with TLS, and returns the body of the answer.
func (v *live) overHTTP2(to, host string) string {
	web := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	defer web.CloseIdleConnections()
	req, err := http.NewRequestWithContext(v.t.Context(), "GET", "https://"+to+"/", nil)
	require.NoError(v.t, err)
	req.Host = host
	res, err := web.RoundTrip(req)
	require.NoError(v.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(v.t, err)
	require.Equal(v.t, 2, res.ProtoMajor)
	return string(body)
}

func loopbackAt(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// An ingress gateway finds the service for each host, changes headers, and encrypts as its entry says.
func TestIngressGateway(t *testing.T) { withBoth(t, ingressGateway) }

func ingressGateway(t *testing.T, v *live) {
	g, at := v.proxy(catalog.KindIngressGateway, "front")
	g.Mesh = &entry.Mesh{HTTP: &entry.MeshHTTP{Incoming: &entry.IncomingHTTP{
		RequestNormalization: &entry.RequestNormalization{PathWithEscapedSlashesAction: "REJECT_REQUEST"}}}}
	e := entries{{"service-router", "shop"}: &entry.ServiceRouter{Head: entry.Head{Kind: "service-router", Name: "shop"},
		Routes: []entry.Route{{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/cart"}},
			Destination: &entry.RouteDestination{Service: "cart", PrefixRewrite: "/c",
				RequestHeaders: &entry.HeaderModifiers{Set: map[string]string{"x-by": "router", "x-routed": "yes"}}}}}}}
	for _, name := range []string{"cart", "shop", "blog", "rest", "closed"} {
		e[[2]string{"service-defaults", name}] = &entry.ServiceDefaults{Protocol: "http"}
		g.Upstreams = append(g.Upstreams, v.service(name, e))
	}
	v.all[len(v.all)-1].Access.DefaultAllow = false
	shop := entry.IngressService{Name: "shop", Hosts: []string{"Shop.example", "*.shop.example"},
		RequestHeaders: &entry.HeaderModifiers{Remove: []string{"x-secret"}, Set: map[string]string{"x-by": "gateway",
			"x-client": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% at 100%"}},
		ResponseHeaders: &entry.HeaderModifiers{Add: map[string]string{"x-from": "%REQ(:authority)%"}}}
	cart, anybody := []entry.IngressService{{Name: "cart"}}, []entry.IngressService{{Name: "rest", Hosts: []string{"*"}}}
	const cipher = tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
	listeners := []entry.IngressListener{
		{Port: g.Registration.Port, Protocol: "http", Services: []entry.IngressService{shop, cart[0], {Name: "closed"},
			{Name: "blog", Hosts: []string{"*.example"}}}},
		{Port: v.port(), Protocol: "tcp", Services: cart, TLS: &entry.GatewayTLS{Enabled: true}},
		{Port: v.port(), Protocol: "http2", Services: anybody, TLS: &entry.GatewayTLS{Enabled: true,
			TLSSettings: entry.TLSSettings{TLSMinVersion: "TLSv1_3"}}},
		{Port: v.port(), Protocol: "http", Services: anybody, TLS: &entry.GatewayTLS{Enabled: true,
			TLSSettings: entry.TLSSettings{TLSMaxVersion: "TLSv1_2", CipherSuites: []string{tls.CipherSuiteName(cipher)}}}}}
	g.Ingress = &state.Ingress{Entry: &entry.IngressGateway{Listeners: listeners}}
	for _, l := range listeners {
		for _, s := range l.Services {
			g.Ingress.Services = append(g.Ingress.Services, &catalog.GatewayService{Port: l.Port, Hosts: s.Hosts,
				Service: catalog.ServiceName{Name: s.Name}})
		}
	}
	v.start()

	c := v.plain(at)
	for _, r := range []struct {
		host, path string
		status     int
		body       string
	}{
		{"shop.EXAMPLE", "/x", 200, "shop /x"},
		{fmt.Sprint("shop.example:", g.Registration.Port), "/x", 200, "shop /x"},
		{"shop.example:1", "/x", 404, ""},
		{"a.b.shop.example", "/x", 200, "shop /x"},
		{"other.example", "/x", 200, "blog /x"},
		{".example", "/x", 404, ""},
		{"cart.ingress.consul", "/x", 200, "cart /x"},
		{"cart.ingress.example", "/x", 200, "blog /x"},
		{"rest.ingress.consul", "/x", 404, ""},
		{"closed.ingress.consul", "/x", 403, ""},
		{"shop.example", "/x/../cart/1?a=b", 200, "cart /c/1?a=b"},
		{"shop.example", "/a%2Fb", 400, ""},
	} {
		c.host = r.host
		status, body := c.get(r.path)
		require.Equal(t, r.status, status, "%+v: %s", r, body)
		if status == 200 {
			require.Equal(t, r.body, body)
		}
	}
	c.get("/cart", "X-Secret: 1", "X-Client: forged", "X-Forwarded-Client-Cert: By=spiffe://a/svc/forged;")
	for name, want := range map[string]string{"Got-X-Secret": "", "Got-X-By": "gateway", "Got-X-Routed": "yes",
		"Got-X-Client": "127.0.0.1 at 100%", "Got-X-Forwarded-Proto": "http", "X-From": "shop.example"} {
		require.Equal(t, want, c.answer.Get(name), name)
	}
	require.NotContains(t, c.answer.Get("Got-X-Forwarded-Client-Cert"), "forged")

	tcp, recent, old := loopbackAt(listeners[1].Port), loopbackAt(listeners[2].Port), loopbackAt(listeners[3].Port)
	for _, r := range []struct {
		at     string
		client *tls.Config
		body   string // empty: it is refused
	}{
		{tcp, &tls.Config{}, "cart /"},
		{tcp, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, ""},
		{tcp, &tls.Config{MaxVersion: tls.VersionTLS12,
			CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}}, ""},
		{recent, &tls.Config{}, "rest /"},
		{recent, &tls.Config{MaxVersion: tls.VersionTLS12}, ""},
		{old, &tls.Config{MinVersion: tls.VersionTLS13}, ""},
		{old, &tls.Config{CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}}, ""},
		{old, &tls.Config{CipherSuites: []uint16{cipher}}, "rest /"},
	} {
		if status, body := v.encrypted(r.at, r.client).get("/"); r.body == "" {
			require.Contains(t, body, "tls: ", "%+v: %d", r, status)
		} else {
			require.Equal(t, r.body, body)
		}
	}
	require.Equal(t, "rest /", v.overHTTP2(recent, "any"))
	c = v.encrypted(old, &tls.Config{})
	c.get("/")
	require.Equal(t, "https", c.answer.Get("Got-X-Forwarded-Proto"))
	status, _ := v.plain(old).get("/")
	require.Zero(t, status, "without TLS")
}
