package envoy

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// frontOf adds an API gateway whose only listener has some certificates, and leads to a service.
func (v *live) frontOf(to *state.Upstream, certificates ...entry.Reference) (*state.Proxy, string) {
	g, at := v.proxy(catalog.KindAPIGateway, "front")
	g.Upstreams = []*state.Upstream{to}
	g.API = &state.API{Entry: &entry.APIGateway{Listeners: []entry.APIListener{{Name: "l", Protocol: "tcp",
		Port: g.Registration.Port, TLS: entry.APITLS{Certificates: certificates}}}},
		TCPRoutes: map[string]*entry.TCPRoute{"r": {Services: []entry.TCPService{{Name: to.DestinationName}}}},
		Bound: &entry.BoundAPIGateway{Listeners: []entry.BoundListener{{Name: "l",
			Routes: []entry.Reference{{Kind: "tcp-route", Name: "r"}}, Certificates: certificates}}}}
	return g, at
}

// Each kind of gateway listens where its settings say, although its machine lacks its registered address.
func TestGatewaysBindTheirAddresses(t *testing.T) { withBoth(t, gatewaysBindTheirAddresses) }

func gatewaysBindTheirAddresses(t *testing.T, v *live) {
	shop := v.service("shop", entries{})
	api, apiAt := v.frontOf(shop)
	ingress, ingressAt := v.proxy(catalog.KindIngressGateway, "entrance")
	ingress.Upstreams, ingress.Ingress = api.Upstreams, &state.Ingress{
		Entry: &entry.IngressGateway{Listeners: []entry.IngressListener{{Port: ingress.Registration.Port, Protocol: "tcp",
			Services: []entry.IngressService{{Name: "shop"}}}}},
		Services: []*catalog.GatewayService{{Port: ingress.Registration.Port, Service: catalog.ServiceName{Name: "shop"}}}}
	exit, exitAt := v.proxy(catalog.KindTerminatingGateway, "exit")
	exit.Terminating = &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{}, Leaf: v.leaf("db"),
		Access: state.Access{DefaultAllow: true}, Served: state.Served{Name: "db", Protocol: "tcp",
			Endpoints: map[string][]state.Endpoint{"": {{Address: "127.0.0.1", Port: v.app, Healthy: true, Weight: 1}}}}}}}
	second := v.port()
	for _, g := range []*state.Proxy{api, ingress, exit} {
		r := &g.Registration
		r.Address, r.Config.Config = "192.0.2.10", map[string]any{"envoy_gateway_no_default_bind": true,
			"envoy_mesh_gateway_bind_addresses": map[string]any{
				"a": map[string]any{"Address": "127.0.0.1", "Port": r.Port},
				"b": map[string]any{"Address": "127.0.0.1", "Port": second}}}
	}
	v.start()

	for _, at := range []string{apiAt, ingressAt} {
		_, body := v.plain(at).get("/")
		require.Equal(t, "shop /", body)
	}
	for _, at := range []string{exitAt, loopbackAt(second)} {
		require.Eventually(t, func() bool {
			status, _ := v.from("web", at, state.ServerName("", "db", "dc1", liveDomain)).get("/")
			return status == 200
		}, time.Minute, 20*time.Millisecond, at)
	}
}

// An API gateway shows the certificate that fits a name best, and follows the renewal of each file.
func TestAPIGatewayCertificateFiles(t *testing.T) { withBoth(t, apiGatewayCertificateFiles) }

func apiGatewayCertificateFiles(t *testing.T, v *live) {
	// Kubernetes swaps a link to the folder with both files.
	mounted := t.TempDir()
	mount := func(names ...string) {
		pair, next := v.certificate(names...), t.TempDir()
		require.NoError(t, os.Rename(v.file(pair.Cert), filepath.Join(next, "crt")))
		require.NoError(t, os.Rename(v.file(pair.Key), filepath.Join(next, "key")))
		require.NoError(t, os.Symlink(next, filepath.Join(mounted, "next")))
		require.NoError(t, os.Rename(filepath.Join(mounted, "next"), filepath.Join(mounted, "..data")))
	}
	mount("shop.example")
	for _, name := range []string{"crt", "key"} {
		require.NoError(t, os.Symlink(filepath.Join("..data", name), filepath.Join(mounted, name)))
	}
	files := map[string]*entry.FileSystemCertificate{
		"shop": {Certificate: filepath.Join(mounted, "crt"), PrivateKey: filepath.Join(mounted, "key")}}
	for name, host := range map[string]string{"all": "*.blog.example", "blog": "my.blog.example", "deep": "a.b.wiki.example"} {
		pair := v.certificate(host)
		files[name] = &entry.FileSystemCertificate{Certificate: v.file(pair.Cert), PrivateKey: v.file(pair.Key)}
	}
	var named []entry.Reference
	for _, name := range []string{"shop", "all", "blog", "deep", "shop"} {
		named = append(named, entry.Reference{Kind: "file-system-certificate", Name: name})
	}
	g, at := v.frontOf(v.service("shop", entries{}),
		append(named, entry.Reference{Kind: "inline-certificate", Name: "wiki"})...)
	wiki := v.certificate("*.wiki.example")
	g.API.FileCertificates, g.API.Certificates = files, map[string]*entry.InlineCertificate{
		"wiki": {Certificate: string(wiki.Cert), PrivateKey: string(wiki.Key)}}
	v.start()

	shows := func(host string, want ...string) {
		t.Helper()
		require.Eventually(t, func() bool {
			c, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", at,
				&tls.Config{ServerName: host, InsecureSkipVerify: true})
			if err != nil {
				return false
			}
			defer c.Close()
			return slices.Equal(want, c.ConnectionState().PeerCertificates[0].DNSNames)
		}, time.Minute, 20*time.Millisecond, "%q is to get %v", host, want)
	}
	for host, want := range map[string]string{"shop.example": "shop.example", "other.example": "shop.example",
		"": "shop.example", "my.blog.example": "my.blog.example", "your.blog.example": "*.blog.example",
		"a.wiki.example": "*.wiki.example", "a.b.wiki.example": "a.b.wiki.example"} {
		shows(host, want)
	}

	mount("shop.example", "renewed.example")
	renewed := v.certificate("my.blog.example", "new.example") // its two files are in different folders
	require.NoError(t, os.Rename(v.file(renewed.Cert), files["blog"].Certificate))
	require.NoError(t, os.Rename(v.file(renewed.Key), files["blog"].PrivateKey))
	shows("shop.example", "shop.example", "renewed.example")
	shows("new.example", "my.blog.example", "new.example")
}
