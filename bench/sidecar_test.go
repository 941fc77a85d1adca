package bench

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/sidecar"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/internal/sys/cputime"
	"concord/internal/test/freeport"
)

const meshDomain = "11111111-2222-3333-4444-555555555555.consul"

// mesh makes certificates for services.
type mesh struct {
	b     *testing.B
	ca    *ca.Authority
	roots []*catalog.Root
}

func newMesh(b *testing.B) *mesh {
	a, pair, err := ca.New(ca.Root{CommonName: "root", URI: &url.URL{Scheme: "spiffe", Host: meshDomain},
		Valid: 2 * ca.Day}, time.Now())
	require.NoError(b, err)
	return &mesh{b, a, []*catalog.Root{{RootCert: string(pair.Cert)}}}
}

func (m *mesh) leaf(service string) *authority.Leaf {
	uri := authority.Service{TrustDomain: meshDomain, Namespace: "default", Datacenter: "dc1", Name: service}.URI()
	pair, err := m.ca.Issue(ca.Leaf{URIs: []*url.URL{uri}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(m.b, err)
	return &authority.Leaf{CertPEM: string(pair.Cert), PrivateKeyPEM: string(pair.Key), Service: service}
}

// tls is the configuration of a bare client or server with a certificate of the mesh.
func (m *mesh) tls() *tls.Config {
	l := m.leaf("web")
	pair, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM))
	require.NoError(m.b, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(m.roots[0].RootCert))
	return &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, ClientCAs: roots,
		ClientAuth: tls.RequireAndVerifyClientCert}
}

// sidecar runs the proxy of a service, and returns its address. If it calls another proxy, it also returns where.
func (m *mesh) sidecar(service, protocol string, app int, callee *state.Proxy) (s *state.Proxy, upstream string) {
	s = &state.Proxy{Datacenter: "dc1", TrustDomain: meshDomain, Roots: m.roots, Leaf: m.leaf(service),
		Registration: state.Registration{Address: "127.0.0.1", Port: port(m.b), Config: catalog.ProxyConfig{
			DestinationServiceName: service, LocalServicePort: app, Config: map[string]any{"protocol": protocol}}},
		Access: state.Access{DefaultAllow: true}}
	if callee != nil {
		const id = "api.default.default.dc1"
		up := catalog.Upstream{DestinationName: "api", LocalBindPort: port(m.b)}
		s.Upstreams = []*state.Upstream{{Upstream: up, Endpoints: map[string][]state.Endpoint{
			id: {{Address: "127.0.0.1", Port: callee.Registration.Port, Healthy: true}}},
			Chain: &entry.Chain{ServiceName: "api", Protocol: protocol, StartNode: "resolver:api",
				Nodes: map[string]*entry.ChainNode{"resolver:api": {Type: "resolver", Name: "api",
					Resolver: &entry.ChainResolver{Target: id}}},
				Targets: map[string]*entry.ChainTarget{id: {ID: id, Service: "api", Datacenter: "dc1"}}}}}
		upstream = fmt.Sprintf("127.0.0.1:%d", up.LocalBindPort)
	}
	p := sidecar.New(nil)
	require.NoError(m.b, p.Set(s))
	m.b.Cleanup(func() { p.Stop(0) })
	return s, upstream
}

func port(b *testing.B) int {
	p, err := freeport.Find()
	require.NoError(b, err)
	return p
}

// sink reads all that it gets, and tells when a connection has ended.
func sink(b *testing.B) (port int, ended <-chan int64) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	b.Cleanup(func() { l.Close() })
	all := make(chan int64, 100)
	go accept(l, func(c net.Conn) {
		n, _ := io.Copy(io.Discard, c)
		all <- n
	})
	return l.Addr().(*net.TCPAddr).Port, all
}

func accept(l net.Listener, serve func(net.Conn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			serve(c)
		}()
	}
}

// bareProxy is the least that a proxy with TLS has to do.
func (m *mesh) bareProxy(app int) string {
	l, err := tls.Listen("tcp", "127.0.0.1:0", m.tls())
	require.NoError(m.b, err)
	m.b.Cleanup(func() { l.Close() })
	go accept(l, func(c net.Conn) {
		there, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", app))
		if err != nil {
			return
		}
		defer there.Close()
		go io.Copy(c, there)
		io.Copy(there, c)
	})
	return l.Addr().String()
}

// BenchmarkMeshThroughput sends data to a service through the built-in proxy, and through a bare one. Each operation is
// a megabyte.
func BenchmarkMeshThroughput(b *testing.B) {
	const conns = 2
	block := make([]byte, 1<<20)
	for _, kind := range []string{"bare", "sidecar"} {
		b.Run(kind, func(b *testing.B) {
			m := newMesh(b)
			app, ended := sink(b)
			at := ""
			if kind == "bare" {
				at = m.bareProxy(app)
			} else {
				s, _ := m.sidecar("api", "tcp", app, nil)
				at = fmt.Sprintf("127.0.0.1:%d", s.Registration.Port)
			}
			b.SetBytes(int64(len(block)))
			var all sync.WaitGroup
			for w := range conns {
				c, err := tls.Dial("tcp", at, m.tls())
				require.NoError(b, err)
				all.Go(func() {
					for i := w; i < b.N; i += conns {
						c.Write(block)
					}
					c.Close()
				})
			}
			b.ResetTimer()
			all.Wait()
			sum := int64(0)
			for range conns {
				sum += <-ended
			}
			require.Equal(b, int64(b.N)<<20, sum)
		})
	}
}

// reverseProxies are two of net/http, with mutual TLS between them, in place of two sidecars.
func (m *mesh) reverseProxies(app int) string {
	serve := func(target *url.URL, c *tls.Config, own *tls.Config) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(m.b, err)
		p := httputil.NewSingleHostReverseProxy(target)
		p.Transport = &http.Transport{TLSClientConfig: c, MaxIdleConnsPerHost: 256}
		s := &http.Server{Handler: p, TLSConfig: own}
		if own == nil {
			go s.Serve(l)
		} else {
			go s.ServeTLS(l, "", "")
		}
		m.b.Cleanup(func() { s.Close() })
		return l.Addr().String()
	}
	second := serve(&url.URL{Scheme: "http", Host: fmt.Sprintf("127.0.0.1:%d", app)}, nil, m.tls())
	return serve(&url.URL{Scheme: "https", Host: second}, m.tls(), nil)
}

// BenchmarkMeshLatency makes 1,000 requests a second: to the service itself, through two proxies of net/http, and
// through two sidecars.
func BenchmarkMeshLatency(b *testing.B) {
	for _, kind := range []string{"direct", "reverseproxy", "sidecar"} {
		b.Run(kind, func(b *testing.B) {
			m := newMesh(b)
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(b, err)
			fine := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "fine") }
			s := &http.Server{Handler: http.HandlerFunc(fine)}
			go s.Serve(l)
			b.Cleanup(func() { s.Close() })
			app, at := l.Addr().(*net.TCPAddr).Port, l.Addr().String()
			switch kind {
			case "reverseproxy":
				at = m.reverseProxies(app)
			case "sidecar":
				callee, _ := m.sidecar("api", "http", app, nil)
				_, at = m.sidecar("web", "http", app, callee)
			}
			c := client()
			var first sync.WaitGroup
			for range 200 { // so that there are connections for the busiest moment
				first.Go(func() { do(c, http.MethodGet, "http://"+at, nil) })
			}
			first.Wait()
			took, all := make([]time.Duration, b.N), sync.WaitGroup{}
			b.ResetTimer()
			begun, before := time.Now(), cputime.Process()
			for i := range b.N {
				due := begun.Add(time.Duration(i) * time.Millisecond)
				time.Sleep(time.Until(due))
				all.Go(func() {
					sent := time.Now()
					if do(c, http.MethodGet, "http://"+at, nil) != nil {
						b.Error("a request failed")
					}
					took[i] = time.Since(sent)
				})
			}
			all.Wait()
			b.ReportMetric(float64((cputime.Process()-before).Microseconds())/float64(b.N), "cpu-µs/op")
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
		})
	}
}
