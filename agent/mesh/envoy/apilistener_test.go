package envoy

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// The listeners of an API gateway have their hosts, certificates, protocols and bounds.
func TestAPIGatewayListeners(t *testing.T) { withBoth(t, apiGatewayListeners) }

func apiGatewayListeners(t *testing.T, v *live) {
	g, at := v.proxy(catalog.KindAPIGateway, "front")
	g.Registration.Config.Config["envoy_server_header_name"] = "front"
	for _, name := range []string{"shop", "blog"} {
		g.Upstreams = append(g.Upstreams, v.service(name, entries{}))
	}
	to := func(service string) []entry.HTTPService { return []entry.HTTPService{{Name: service, Weight: 1}} }
	set := func(name string) []entry.HTTPHeaderFilter {
		return []entry.HTTPHeaderFilter{{Set: map[string]string{name: "yes"}}}
	}
	other := entry.HTTPRouteMatch{Headers: []entry.TextMatch{{Match: "exact", Name: "x-is", Value: "a", Invert: true}}}
	regex := entry.HTTPRouteMatch{Path: entry.PathMatch{Match: "regex", Value: "/v[0-9]/.*"}}
	shop, blog, files := v.certificate("shop.example"), v.certificate("*.blog.example"), v.certificate("files.example")
	g.API = &state.API{Entry: &entry.APIGateway{}, Bound: &entry.BoundAPIGateway{},
		HTTPRoutes: map[string]*entry.HTTPRoute{
			"shop": {Hostnames: []string{"shop.example"}, Rules: []entry.HTTPRule{
				{Services: to("shop"), Filters: entry.HTTPFilters{Headers: set("x-in")},
					ResponseFilters: entry.HTTPResponseFilters{Headers: set("x-out")}},
				{Services: to("blog"), Matches: []entry.HTTPRouteMatch{other}},
				{Services: to("shop"), Matches: []entry.HTTPRouteMatch{regex},
					Filters: entry.HTTPFilters{URLRewrite: &entry.URLRewrite{Path: "/all"}}}}},
			"blog": {Rules: []entry.HTTPRule{{Services: to("blog")}}}},
		TCPRoutes: map[string]*entry.TCPRoute{"pipe": {Services: []entry.TCPService{{Name: "shop"}}}},
		Certificates: map[string]*entry.InlineCertificate{
			"shop": {Certificate: string(shop.Cert), PrivateKey: string(shop.Key)},
			"blog": {Certificate: string(blog.Cert), PrivateKey: string(blog.Key)}},
		FileCertificates: map[string]*entry.FileSystemCertificate{
			"files": {Certificate: v.file(files.Cert), PrivateKey: v.file(files.Key)}}}
	listen := func(l entry.APIListener, route string, certificates ...string) string {
		for _, name := range certificates {
			kind := map[bool]string{false: "inline-certificate", true: "file-system-certificate"}[name == "files"]
			l.TLS.Certificates = append(l.TLS.Certificates, entry.Reference{Kind: kind, Name: name})
		}
		g.API.Entry.Listeners = append(g.API.Entry.Listeners, l)
		g.API.Bound.Listeners = append(g.API.Bound.Listeners, entry.BoundListener{Name: l.Name,
			Routes: []entry.Reference{{Name: route}}, Certificates: l.TLS.Certificates})
		return loopbackAt(l.Port)
	}
	listen(entry.APIListener{Name: "a", Protocol: "http", Port: g.Registration.Port, MaxRequestHeadersKB: 2}, "shop")
	listen(entry.APIListener{Name: "b", Protocol: "http", Port: g.Registration.Port, Hostname: "*.blog.example"}, "blog")
	named := listen(entry.APIListener{Name: "c", Protocol: "grpc", Port: v.port(),
		TLS: entry.APITLS{MinVersion: "TLSv1_3"}}, "blog", "shop", "blog")
	pipe := listen(entry.APIListener{Name: "d", Protocol: "tcp", Port: v.port()}, "pipe", "files")
	large := listen(entry.APIListener{Name: "e", Protocol: "http", Port: v.port(), MaxRequestHeadersKB: 96}, "shop")
	v.start()

	c := v.plain(at)
	for _, r := range []struct {
		host, path, header string
		status             int
		body               string
	}{
		{"a.blog.example", "/", "X-Is: a", 200, "blog /"},
		{"blog.example", "/", "X-Is: a", 404, ""},
		{"shop.example", "/", "X-Is: b", 200, "blog /"},
		{"shop.example", "/", "X-Other: b", 200, "shop /"},
		{"shop.example", "/v1/x?a", "X-Is: a", 200, "shop /all?a"},
		{"shop.example", "/", "X-Is: " + strings.Repeat("a", 3000), 431, ""},
		{"shop.example", "/", "X-Is: a", 200, "shop /"},
	} {
		c.host = r.host
		status, body := c.get(r.path, r.header)
		require.Equal(t, r.status, status, "%+v: %s", r, body)
		require.Equal(t, []string{"front"}, c.answer["Server"])
		if status == 200 {
			require.Equal(t, r.body, body)
		}
	}
	require.Equal(t, []string{"yes", "yes"}, []string{c.answer.Get("Got-X-In"), c.answer.Get("X-Out")})
	status, _ := v.plain(large).get("/", "X-Is: "+strings.Repeat("a", 90<<10))
	require.Equal(t, 404, status, "the gateway has read the request")

	for _, r := range []struct {
		at, name string
		shown    []string // none: the certificate of the mesh
		body     string
	}{
		{named, "shop.example", []string{"shop.example"}, "blog /"},
		{named, "a.blog.example", []string{"*.blog.example"}, "blog /"},
		{named, "other.example", nil, "blog /"},
		{named, "", nil, "blog /"},
		{pipe, "other.example", []string{"files.example"}, "shop /"},
	} {
		c := v.encrypted(r.at, &tls.Config{ServerName: r.name})
		_, body := c.get("/")
		require.Equal(t, r.body, body)
		require.Equal(t, r.shown, c.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames)
	}
	require.Equal(t, "blog /", v.overHTTP2(named, "any"))
	_, refusal := v.encrypted(named, &tls.Config{MaxVersion: tls.VersionTLS12}).get("/")
	require.Contains(t, refusal, "protocol version")
	status, _ = v.plain(named).get("/")
	require.Zero(t, status, "without TLS")
}
