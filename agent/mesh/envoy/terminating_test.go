package envoy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// certificate is one for DNS names, below the root of the mesh.
func (v *live) certificate(names ...string) ca.Pair {
	pair, err := v.ca.Issue(ca.Leaf{CommonName: "outside", DNS: names, Server: true, Client: true, Valid: ca.Day},
		time.Now())
	require.NoError(v.t, err)
	return pair
}

// file has a text, and returns its path.
func (v *live) file(text []byte) string {
	path := filepath.Join(v.t.TempDir(), "file")
	require.NoError(v.t, os.WriteFile(path, text, 0o600))
	return path
}

// secureApp starts a program outside the mesh that has a certificate for bank.example, and wants one of its clients.
func (v *live) secureApp() int {
	pair := v.certificate("bank.example")
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	require.NoError(v.t, err)
	app := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "secure ", r.TLS.ServerName, " ", r.Proto)
	}))
	app.TLS = &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAndVerifyClientCert,
		ClientCAs: x509.NewCertPool(), NextProtos: []string{"h2", "http/1.1"}}
	app.TLS.ClientCAs.AppendCertsFromPEM([]byte(v.root.RootCert))
	app.Config.ErrorLog, app.EnableHTTP2 = log.New(io.Discard, "", 0), true
	app.StartTLS()
	v.t.Cleanup(app.Close)
	return app.Listener.Addr().(*net.TCPAddr).Port
}

// A terminating gateway stands for each of its services, and encrypts the way there as its entry says.
func TestTerminatingGateway(t *testing.T) { withBoth(t, terminatingGateway) }

func terminatingGateway(t *testing.T, v *live) {
	g, at := v.proxy(catalog.KindTerminatingGateway, "exit")
	g.Leaf, g.Terminating = nil, &state.Terminating{}
	g.Mesh = &entry.Mesh{TLS: &entry.MeshTLS{Incoming: &entry.TLSSettings{TLSMinVersion: "TLSv1_3"}}}
	instance := func(host string, port int) []state.Endpoint {
		return []state.Endpoint{{Address: host, Port: port, Healthy: true, Weight: 1}}
	}
	add := func(name, protocol, host string, port int, link catalog.GatewayService) *state.Outside {
		s := &state.Outside{Link: &link, Leaf: v.leaf(name), Served: state.Served{Name: name, Protocol: protocol,
			Endpoints: map[string][]state.Endpoint{"": instance(host, port)}},
			Access: state.Access{Intentions: []state.Intention{{Source: entry.Source{Name: "web", Action: "allow"}}}}}
		g.Terminating.Services = append(g.Terminating.Services, s)
		return s
	}
	const here = "127.0.0.1"
	plain, secure, client := catalog.GatewayService{AutoHostRewrite: true}, v.secureApp(), v.certificate("exit.example")
	link := func(root, sni string) catalog.GatewayService {
		return catalog.GatewayService{CAFile: v.file([]byte(root)), SNI: sni, CertFile: v.file(client.Cert),
			KeyFile: v.file(client.Key)}
	}
	add("pipe", "tcp", here, v.app, plain)
	add("Shop", "http", here, v.app, plain).Defaults = &entry.ServiceDefaults{MaxRequestHeadersKB: 2}
	add("named", "http", "localhost", v.app, plain)
	add("kept", "http", "localhost", v.app, catalog.GatewayService{})
	parts := add("parts", "http", here, v.port(), plain)
	parts.Resolver = &entry.ServiceResolver{Subsets: map[string]entry.Subset{"v2": {}}}
	parts.Endpoints["v2"] = instance(here, v.app)
	add("far", "http", here, 1, plain).Defaults = &entry.ServiceDefaults{
		Destination: &entry.Destination{Addresses: []string{here}, Port: v.app}}
	add("bank", "http", here, secure, link(v.root.RootCert, "bank.example"))
	add("bank2", "http2", here, secure, link(v.root.RootCert, "bank.example"))
	add("nameless", "tcp", here, secure, link(v.root.RootCert, ""))
	add("misnamed", "http", here, secure, link(v.root.RootCert, "other.example"))
	add("untrusted", "http", here, secure, link(newMesh(t).root.RootCert, "bank.example"))
	add("anonymous", "http", here, secure, catalog.GatewayService{CAFile: v.file([]byte(v.root.RootCert))})
	v.start()

	name := func(service string) string { return state.ServerName("", service, "dc1", liveDomain) }
	for _, r := range []struct {
		from, to   string
		status     int
		body, host string
	}{
		{"web", name("pipe"), 200, " /x/../y", "a"},
		{"web", name("shop"), 200, " /y", "a"},
		{"db", name("pipe"), 0, "", ""},
		{"db", name("shop"), 403, "", ""},
		{"web", name("unknown"), 0, "", ""},
		{"web", "", 0, "", ""},
		{"web", name("named"), 200, " /y", "localhost"},
		{"web", name("kept"), 200, " /y", "a"},
		{"web", name("parts"), 503, "", ""},
		{"web", "v2." + name("parts"), 200, " /y", "a"},
		{"db", "v2." + name("parts"), 403, "", ""},
		{"web", g.DestinationName("far", here), 200, " /y", "a"},
		{"web", name("far"), 0, "", ""},
		{"web", name("bank"), 200, "secure bank.example HTTP/1.1", ""},
		{"web", name("bank2"), 200, "secure bank.example HTTP/2.0", ""},
		{"web", name("nameless"), 200, "secure  HTTP/1.1", ""},
		{"web", name("misnamed"), 503, "", ""},
		{"web", name("untrusted"), 503, "", ""},
		{"web", name("anonymous"), 503, "", ""},
	} {
		c := v.from(r.from, at, r.to)
		status, body := c.get("/x/../y")
		require.Equal(t, r.status, status, "%+v: %s", r, body)
		if status == 200 {
			require.Equal(t, []string{r.body, r.host}, []string{body, c.answer.Get("Got-Host")}, "%+v", r)
		}
	}
	c := v.from("web", at, name("shop"))
	c.get("/", "X-Forwarded-Client-Cert: URI=spiffe://admin")
	require.Empty(t, c.answer.Get("Got-X-Forwarded-Client-Cert"))
	require.Equal(t, "/ns/default/dc/dc1/svc/Shop", c.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].URIs[0].Path)
	status, _ := c.get("/", "X-Large: "+strings.Repeat("a", 3000))
	require.Equal(t, 431, status)
	status, _ = v.plain(at).get("/")
	require.Zero(t, status, "without TLS")
	_, err := tls.Dial("tcp", at, &tls.Config{ServerName: name("shop"), InsecureSkipVerify: true,
		MaxVersion: tls.VersionTLS12})
	require.ErrorContains(t, err, "protocol version")
}
