package envoy

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/sidecar"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/internal/test/freeport"
	"concord/internal/test/need"
)

const liveDomain = "live.consul"

// live is a mesh with one real Envoy, which is all its proxies and gateways at once, or with built-in proxies.
type live struct {
	builtIn bool

	t    *testing.T
	ca   *ca.Authority
	root *catalog.Root
	all  []*state.Proxy
	at   map[string]state.Endpoint // the sidecars of services
	app  int                       // the port of a program that is all services, and answers with their name and the path
}

// withBoth runs a test with an Envoy, and with built-in proxies.
func withBoth(t *testing.T, test func(*testing.T, *live)) {
	t.Parallel()
	if need.Optional(t, "envoy") != "" {
		t.Run("Envoy", func(t *testing.T) {
			t.Parallel()
			test(t, newMesh(t))
		})
	}
	t.Run("built-in", func(t *testing.T) {
		t.Parallel()
		v := newMesh(t)
		v.builtIn = true
		test(t, v)
	})
}

func newMesh(t *testing.T) *live {
	a, pair, err := ca.New(ca.Root{CommonName: "root", URI: &url.URL{Scheme: "spiffe", Host: liveDomain},
		Valid: 2 * ca.Day}, time.Now())
	require.NoError(t, err)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, by, _ := strings.Cut(r.Header.Get("X-Forwarded-Client-Cert"), "/svc/")
		service, _, _ := strings.Cut(by, ";")
		for name, values := range r.Header {
			w.Header()["Got-"+name] = values
		}
		w.Header().Set("Got-Host", r.Host)
		fmt.Fprint(w, service, " ", r.RequestURI)
	}))
	t.Cleanup(app.Close)
	return &live{t: t, ca: a, root: &catalog.Root{RootCert: string(pair.Cert), Active: true},
		at: map[string]state.Endpoint{}, app: app.Listener.Addr().(*net.TCPAddr).Port}
}

func (v *live) port() int {
	port, err := freeport.Find()
	require.NoError(v.t, err)
	return port
}

func (v *live) leaf(service string) *authority.Leaf {
	uri := authority.Service{TrustDomain: liveDomain, Namespace: "default", Datacenter: "dc1", Name: service}.URI()
	pair, err := v.ca.Issue(ca.Leaf{CommonName: service, URIs: []*url.URL{uri}, Server: true, Client: true,
		Valid: ca.Day}, time.Now())
	require.NoError(v.t, err)
	return &authority.Leaf{CertPEM: string(pair.Cert), PrivateKeyPEM: string(pair.Key), Service: service,
		ServiceURI: uri.String()}
}

// proxy adds a proxy or gateway, and returns it with the address that it listens at.
func (v *live) proxy(kind, service string) (*state.Proxy, string) {
	p := &state.Proxy{Datacenter: "dc1", TrustDomain: liveDomain, Roots: []*catalog.Root{v.root}, Leaf: v.leaf(service),
		Registration: state.Registration{Kind: kind, Service: service, Address: "127.0.0.1", Port: v.port(),
			Config: catalog.ProxyConfig{DestinationServiceName: service, LocalServicePort: v.app,
				Config: map[string]any{}}}}
	v.all = append(v.all, p)
	return p, fmt.Sprintf("127.0.0.1:%d", p.Registration.Port)
}

// entries are configuration entries by kind and name.
type entries map[[2]string]entry.Entry

func (e entries) Entry(kind, name string) entry.Entry { return e[[2]string{kind, name}] }
func (entries) All(string) []entry.Entry              { return nil }
func (entries) Users(string) []string                 { return nil }

// service adds the sidecar of a service that speaks HTTP, and returns an upstream that leads to it.
func (v *live) service(name string, e entries) *state.Upstream {
	p, _ := v.proxy(catalog.KindProxy, name)
	p.Registration.Config.Config["protocol"], p.Access.DefaultAllow = "http", true
	v.at[name] = state.Endpoint{Address: "127.0.0.1", Port: p.Registration.Port, Healthy: true, Weight: 1}
	return v.upstream(name, e)
}

// upstream leads to a service, as its entries say.
func (v *live) upstream(name string, e entries) *state.Upstream {
	chain, err := entry.Compile(e, name, entry.ChainOptions{Datacenter: "dc1", TrustDomain: liveDomain, Protocol: "http"})
	require.NoError(v.t, err)
	u := &state.Upstream{Upstream: catalog.Upstream{DestinationName: name}, Chain: chain,
		Endpoints: map[string][]state.Endpoint{}}
	for id, t := range chain.Targets {
		u.Endpoints[id] = []state.Endpoint{v.at[t.Service]}
	}
	return u
}

// start runs the proxies.
func (v *live) start() {
	if !v.builtIn {
		v.startEnvoy()
		return
	}
	for _, s := range v.all {
		p := sidecar.New(nil)
		v.t.Cleanup(func() { p.Stop(0) })
		require.NoError(v.t, p.Set(s))
	}
}

// startEnvoy runs the Envoy. What it would get over xDS is in its file.
func (v *live) startEnvoy() {
	static := map[string][]json.RawMessage{"clusters": {json.RawMessage(localAgent)}, "listeners": nil}
	known := map[string]bool{}
	for _, p := range v.all {
		all, problems := Build(p)
		require.Empty(v.t, problems)
		for name, m := range all[TypeURL(&cluster.Cluster{})] {
			c := m.(*cluster.Cluster)
			if known[name] {
				continue
			}
			known[name] = true
			v.fromFiles(c.TransportSocket, all)
			if list, ok := all[TypeURL(&endpoint.ClusterLoadAssignment{})][c.Name]; ok {
				c.LoadAssignment, c.EdsClusterConfig = list.(*endpoint.ClusterLoadAssignment), nil
				c.ClusterDiscoveryType = &cluster.Cluster_Type{Type: cluster.Cluster_STATIC}
			}
			text, err := protojson.Marshal(c)
			require.NoError(v.t, err)
			static["clusters"] = append(static["clusters"], text)
		}
		for _, m := range all[TypeURL(&listener.Listener{})] {
			l := m.(*listener.Listener)
			for _, c := range chainsOf(l) {
				v.fromFiles(c.TransportSocket, all)
				if m, at := manager(c); m.GetRds() != nil {
					routes := all[TypeURL(&route.RouteConfiguration{})][m.GetRds().RouteConfigName]
					m.RouteSpecifier = &hcm.HttpConnectionManager_RouteConfig{RouteConfig: routes.(*route.RouteConfiguration)}
					c.Filters[at] = (&builder{}).network(c.Filters[at].Name, m)
				}
			}
			text, err := protojson.Marshal(l)
			require.NoError(v.t, err)
			static["listeners"] = append(static["listeners"], text)
		}
	}
	text, err := json.Marshal(map[string]any{"node": map[string]string{"id": "a", "cluster": "b"},
		"static_resources": static, "layered_runtime": longExpressions})
	require.NoError(v.t, err)
	dir := v.t.TempDir()
	require.NoError(v.t, os.WriteFile(filepath.Join(dir, "envoy.json"), text, 0o600))
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(v.t, err)
	cmd := exec.Command("envoy", "-c", filepath.Join(dir, "envoy.json"), "--concurrency", "1", "-l", "warning",
		"--use-dynamic-base-id")
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(v.t, cmd.Start())
	v.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if text, _ := os.ReadFile(log.Name()); v.t.Failed() {
			v.t.Logf("Envoy: %s", text)
		}
	})
	for _, p := range v.all {
		at := fmt.Sprintf("127.0.0.1:%d", p.Registration.Port)
		require.Eventually(v.t, func() bool {
			c, err := net.Dial("tcp", at)
			if err == nil {
				c.Close()
			}
			return err == nil
		}, 20*time.Second, 10*time.Millisecond, at)
	}
}

// caller is a service that sends requests as it likes, over one connection.
type caller struct {
	*live
	dial func() (net.Conn, error)
	conn net.Conn
	read *bufio.Reader

	host   string      // that its requests are for; empty: any
	answer http.Header // of the last request. The program repeats the headers that it got, behind "Got-".
}

// from returns a caller with the certificate of a service. The name is the one by which it asks for the other side.
func (v *live) from(service, to, name string) *caller {
	l := v.leaf(service)
	own, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM))
	require.NoError(v.t, err)
	return &caller{live: v, dial: func() (net.Conn, error) {
		return tls.Dial("tcp", to, &tls.Config{Certificates: []tls.Certificate{own}, InsecureSkipVerify: true,
			ServerName: name, NextProtos: []string{"http/1.1"}})
	}}
}

// plain returns a caller outside the mesh.
func (v *live) plain(to string) *caller {
	return &caller{live: v, dial: func() (net.Conn, error) { return net.Dial("tcp", to) }}
}

// get sends a path as it is, and returns the status and the body of the answer, or an error in place of the body.
func (c *caller) get(path string, headers ...string) (int, string) {
	if c.conn == nil {
		conn, err := c.dial()
		if err != nil {
			return 0, err.Error()
		}
		c.t.Cleanup(func() { conn.Close() })
		c.conn, c.read = conn, bufio.NewReader(conn)
		require.NoError(c.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	}
	_, err := io.WriteString(c.conn, "GET "+path+" HTTP/1.1\r\nHost: "+cmp.Or(c.host, "a")+"\r\n"+
		strings.Join(append(headers, "", ""), "\r\n"))
	var resp *http.Response
	if err == nil {
		resp, err = http.ReadResponse(c.read, nil)
	}
	if err != nil {
		c.conn = nil
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	if c.answer = resp.Header; resp.Close {
		c.conn = nil
	}
	return resp.StatusCode, string(body)
}

// longExpressions is the runtime with which Envoys take them. Each bootstrap has it.
var longExpressions = map[string]any{"layers": []any{map[string]any{"name": "base",
	"static_layer": map[string]any{"re2.max_program_size.error_level": 1 << 20}}}}
