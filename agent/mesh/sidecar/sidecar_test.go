package sidecar

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/internal/test/freeport"
)

const domain = "11111111-2222-3333-4444-555555555555.consul"

// world is a mesh without servers: an authority, and what tests say about services.
type world struct {
	t      testing.TB
	domain string
	ca     *ca.Authority
	root   *catalog.Root
}

func newWorld(t testing.TB, domain string) *world {
	a, pair, err := ca.New(ca.Root{CommonName: "root", URI: &url.URL{Scheme: "spiffe", Host: domain}, Valid: 2 * ca.Day},
		time.Now())
	require.NoError(t, err)
	return &world{t, domain, a, &catalog.Root{Name: "root", RootCert: string(pair.Cert), Active: true}}
}

func (w *world) leaf(service string) *authority.Leaf {
	uri := authority.Service{TrustDomain: w.domain, Namespace: "default", Datacenter: "dc1", Name: service}.URI()
	pair, err := w.ca.Issue(ca.Leaf{CommonName: service, URIs: []*url.URL{uri}, Server: true, Client: true,
		Valid: ca.Day}, time.Now())
	require.NoError(w.t, err)
	return &authority.Leaf{CertPEM: string(pair.Cert), PrivateKeyPEM: string(pair.Key), Service: service,
		ServiceURI: uri.String(), ValidBefore: time.Now().Add(ca.Day)}
}

// sidecar is the state of a proxy for a service at an address. It allows all callers.
func (w *world) sidecar(service, app, protocol string) *state.Proxy {
	at, err := net.ResolveTCPAddr("tcp", app)
	require.NoError(w.t, err)
	s := &state.Proxy{Datacenter: "dc1", TrustDomain: w.domain, Roots: []*catalog.Root{w.root}, Leaf: w.leaf(service),
		Registration: state.Registration{Kind: catalog.KindProxy, Service: service + "-sidecar-proxy", Address: "127.0.0.1",
			Port: freePort(w.t), Config: catalog.ProxyConfig{DestinationServiceName: service, LocalServiceAddress: "127.0.0.1",
				LocalServicePort: at.Port, Config: map[string]any{"protocol": protocol}}},
		Access: state.Access{DefaultAllow: true}}
	return s
}

func freePort(t testing.TB) int {
	port, err := freeport.Find()
	require.NoError(t, err)
	return port
}

// calls gives a proxy an upstream, and returns its address.
func calls(w *world, s *state.Proxy, protocol, service string, to ...*state.Proxy) (*state.Upstream, string) {
	chain, err := entry.Compile(entries{}, service, entry.ChainOptions{Datacenter: "dc1", TrustDomain: w.domain,
		Protocol: protocol})
	require.NoError(w.t, err)
	u := &state.Upstream{Upstream: catalog.Upstream{DestinationName: service, LocalBindPort: freePort(w.t),
		Config: map[string]any{"protocol": protocol}}, Chain: chain, Endpoints: map[string][]state.Endpoint{}}
	for id := range chain.Targets {
		u.Endpoints[id] = endpoints(to...)
	}
	s.Upstreams = append(s.Upstreams, u)
	return u, fmt.Sprintf("127.0.0.1:%d", u.LocalBindPort)
}

func endpoints(to ...*state.Proxy) (list []state.Endpoint) {
	for _, s := range to {
		list = append(list, state.Endpoint{Address: "127.0.0.1", Port: s.Registration.Port, Healthy: true, Weight: 1})
	}
	return list
}

// entries are configuration entries by kind and name.
type entries map[[2]string]entry.Entry

func (e entries) Entry(kind, name string) entry.Entry { return e[[2]string{kind, name}] }

func (e entries) All(string) []entry.Entry { return nil }
func (e entries) Users(string) []string    { return nil }

func (w *world) run(s *state.Proxy) *Proxy {
	p := New(nil)
	require.NoError(w.t, p.Set(s))
	w.t.Cleanup(func() { p.Stop(0) })
	return p
}

// echo is a service that sends back what it gets.
func echo(t testing.TB) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(c, c)
				c.Close()
			}()
		}
	}()
	return l.Addr().String()
}

func dialTest(t testing.TB, address string) net.Conn {
	c, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(20 * time.Second))
	return c
}

// says sends a line, and returns the one that comes back.
func says(c net.Conn, text string) (string, error) {
	if _, err := c.Write([]byte(text + "\n")); err != nil {
		return "", err
	}
	line, err := bufio.NewReader(c).ReadString('\n')
	return strings.TrimSpace(line), err
}

// refused tells whether an address gives no answer.
func refused(at string) bool {
	c, err := net.Dial("tcp", at)
	if err != nil {
		return true
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(20 * time.Second))
	_, err = says(c, "hello")
	return err != nil
}

func TestConnections(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", echo(t), "tcp")
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "tcp")
	_, at := calls(w, web, "tcp", "api", api)
	w.run(web)

	c := dialTest(t, at)
	got, err := says(c, "hello")
	require.NoError(t, err)
	require.Equal(t, "hello", got)
	require.NoError(t, c.(*net.TCPConn).CloseWrite())
	rest, err := io.ReadAll(c)
	require.NoError(t, err, "the end of one side reaches the other, and comes back")
	require.Empty(t, rest)

	standing := dialTest(t, at)
	_, err = says(standing, "hello")
	require.NoError(t, err)
	denied := *api
	denied.Access = state.Access{DefaultAllow: true, Intentions: []state.Intention{{Source: entry.Source{
		Name: "web", Action: "deny", Precedence: 9}}}}
	require.NoError(t, callee.Set(&denied))
	_, err = io.ReadAll(standing)
	require.Error(t, err, "a new deny ends the connections that stand")
	require.True(t, refused(at))

	require.NoError(t, callee.Set(api))
	got, err = says(dialTest(t, at), "again")
	require.NoError(t, err)
	require.Equal(t, "again", got)
}

// Who is not of the mesh, or another service than the one that was wanted, gets no connection.
func TestStrangers(t *testing.T) {
	t.Parallel()
	w, other := newWorld(t, domain), newWorld(t, domain)
	foreign := newWorld(t, "ffffffff-2222-3333-4444-555555555555.consul")
	api := w.sidecar("api", echo(t), "tcp")
	proxy := w.run(api)
	at := fmt.Sprintf("127.0.0.1:%d", api.Registration.Port)
	try := func(c *tls.Config) error {
		c.InsecureSkipVerify = true
		conn, err := tls.Dial("tcp", at, c)
		if err != nil {
			return err
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(10 * time.Second))
		_, err = says(conn, "hello")
		return err
	}
	with := func(l *authority.Leaf) *tls.Config {
		pair, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM))
		require.NoError(t, err)
		return &tls.Config{Certificates: []tls.Certificate{pair}}
	}
	require.NoError(t, try(with(w.leaf("web"))))
	require.Error(t, try(&tls.Config{}), "no certificate")
	require.Error(t, try(with(other.leaf("web"))), "another authority of the same name")
	foreign.ca = w.ca
	require.Error(t, try(with(foreign.leaf("web"))), "another trust domain")

	east := newWorld(t, "eeeeeeee-2222-3333-4444-555555555555.consul")
	require.Error(t, try(with(east.leaf("web"))), "the service is not exported to the peer")
	next := *api
	next.Peers = map[string]*catalog.Trust{"east": {Peer: "east", Datacenter: "dc1", Domain: east.domain,
		Roots: []string{east.root.RootCert}}}
	next.Access.Peers = []string{"east"}
	next.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "db", Peer: "east", Action: "deny"}}}
	require.NoError(t, proxy.Set(&next))
	require.NoError(t, try(with(east.leaf("web"))))
	require.NoError(t, try(with(w.leaf("db"))), "the intention is about another cluster")
	require.Error(t, try(with(east.leaf("db"))))
	for what, change := range map[string]func(*state.Proxy){
		"the service is not exported any more": func(s *state.Proxy) { s.Access.Peers = nil },
		"the peering is gone":                  func(s *state.Proxy) { s.Access.Peers, s.Peers = nil, nil },
		"another cluster has the peer's name": func(s *state.Proxy) {
			s.Peers = map[string]*catalog.Trust{"east": {Peer: "east", Domain: "ffffffff-2222-3333-4444-555555555555.consul",
				Roots: []string{east.root.RootCert}}}
		},
	} {
		c := with(east.leaf("web"))
		c.InsecureSkipVerify = true
		standing, err := tls.Dial("tcp", at, c)
		require.NoError(t, err)
		defer standing.Close()
		standing.SetDeadline(time.Now().Add(20 * time.Second))
		_, err = says(standing, "hello")
		require.NoError(t, err)
		without := next
		change(&without)
		require.NoError(t, proxy.Set(&without))
		_, err = says(standing, "hello")
		require.Error(t, err, what)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, what)
		require.NoError(t, proxy.Set(&next))
	}
	east.domain = w.domain
	require.Error(t, try(with(east.leaf("web"))), "a peer cannot speak for this cluster")

	web := w.sidecar("web", echo(t), "tcp")
	_, local := calls(w, web, "tcp", "db", api)
	w.run(web)
	require.True(t, refused(local), "the instance says that it is api, and db was wanted")

	query := &state.Upstream{Upstream: catalog.Upstream{DestinationType: "prepared_query", DestinationName: "q",
		LocalBindPort: freePort(t)}, Endpoints: map[string][]state.Endpoint{"": endpoints(api)}}
	for _, c := range []struct {
		found string
		works bool
	}{{"api", true}, {"db", false}} {
		again := *web
		again.Registration.Port = freePort(t)
		q := *query
		q.Identities = []string{w.leaf(c.found).ServiceURI}
		again.Upstreams = []*state.Upstream{&q}
		p := w.run(&again)
		require.Equal(t, !c.works, refused(fmt.Sprintf("127.0.0.1:%d", q.LocalBindPort)), c.found)
		p.Stop(0)
	}
}

// Instances that cannot be reached cost the clients nothing, and a failover target serves when no instance is left.
func TestFailover(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api, spare := w.sidecar("api", echo(t), "tcp"), w.sidecar("spare", echo(t), "tcp")
	gone := w.sidecar("api", echo(t), "tcp")
	w.run(spare)
	p := w.run(api)
	web := w.sidecar("web", echo(t), "tcp")
	chain, err := entry.Compile(entries{{"service-resolver", "api"}: &entry.ServiceResolver{
		Failover: map[string]entry.Failover{"*": {Service: "spare"}}}}, "api",
		entry.ChainOptions{Datacenter: "dc1", TrustDomain: domain})
	require.NoError(t, err)
	u, at := calls(w, web, "tcp", "api")
	u.Chain = chain
	u.Endpoints = map[string][]state.Endpoint{"api.default.default.dc1": endpoints(gone, api, gone),
		"spare.default.default.dc1": endpoints(spare)}
	w.run(web)
	for range 5 {
		_, err := says(dialTest(t, at), "hello")
		require.NoError(t, err)
	}
	p.Stop(0)
	for range 3 {
		_, err := says(dialTest(t, at), "hello")
		require.NoError(t, err, "spare serves")
	}
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"http", "http2", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, domain)
			api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				w.Header().Set("Trailer", "Grpc-Status")
				fmt.Fprintf(w, "%s %s %s %s %s", r.Method, r.URL.Path, r.Proto, body, r.Header.Get("X-Forwarded-Client-Cert"))
				w.Header().Set("Grpc-Status", "0")
			}), protocol)
			callee := w.run(api)
			web := w.sidecar("web", echo(t), protocol)
			_, at := calls(w, web, protocol, "api", api)
			w.run(web)
			post := func(path string) (*http.Response, string) {
				req, err := http.NewRequest(http.MethodPost, "http://"+at+path, strings.NewReader("body"))
				require.NoError(t, err)
				req.Header.Set("X-Forwarded-Client-Cert", "URI=forged")
				res, err := client(protocol).Do(req)
				require.NoError(t, err)
				defer res.Body.Close()
				text, err := io.ReadAll(res.Body)
				require.NoError(t, err)
				return res, string(text)
			}
			res, text := post("/public")
			require.Equal(t, http.StatusOK, res.StatusCode)
			require.Equal(t, "0", res.Trailer.Get("Grpc-Status"))
			version := "HTTP/2.0"
			if protocol == "http" {
				version = "HTTP/1.1"
			}
			require.Contains(t, text, "POST /public "+version+" body By=spiffe://"+domain+"/ns/default/dc/dc1/svc/api;Hash=")
			require.True(t, strings.HasSuffix(text, ";URI=spiffe://"+domain+"/ns/default/dc/dc1/svc/web"), text)
			require.NotContains(t, text, "forged", "only proxies say who calls")

			guarded := *api
			guarded.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Precedence: 9,
				Permissions: []*entry.Permission{
					{Action: "deny", HTTP: &entry.HTTPPermission{PathPrefix: "/admin"}}}}}}
			require.NoError(t, callee.Set(&guarded))
			res, _ = post("/public")
			require.Equal(t, http.StatusOK, res.StatusCode)
			res, _ = post("/public/../%61dmin/x")
			require.Equal(t, http.StatusForbidden, res.StatusCode)
			res, _ = post("/public/..%2fadmin")
			require.Equal(t, http.StatusForbidden, res.StatusCode, "some services take that for /admin")

			guarded.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Action: "deny", Precedence: 9}}}
			require.NoError(t, callee.Set(&guarded))
			res, _ = post("/public")
			require.Equal(t, http.StatusForbidden, res.StatusCode, "the caller hears why")
		})
	}
}

// server is a service that speaks HTTP of both versions.
func server(t testing.TB, f http.HandlerFunc) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	s := &http.Server{Handler: f, Protocols: protocols}
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return l.Addr().String()
}

// client speaks a protocol as services do that have no TLS of their own.
func client(protocol string) *http.Client {
	return &http.Client{Timeout: 20 * time.Second, Transport: transport(protocol, dial)}
}

// A permissive service takes callers without TLS. They cannot claim a certificate, and have to go when it gets strict.
func TestPermissive(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "cert=%s\n", r.Header.Get("X-Forwarded-Client-Cert"))
	}), "http")
	api.Registration.Config.MutualTLSMode = entry.Permissive
	proxy := w.run(api)
	c := dialTest(t, fmt.Sprintf("127.0.0.1:%d", api.Registration.Port))
	_, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: api\r\nX-Forwarded-Client-Cert: URI=forged\r\n\r\n")
	require.NoError(t, err)
	answer := bufio.NewReader(c)
	res, err := http.ReadResponse(answer, nil)
	require.NoError(t, err)
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, "cert=\n", string(text))

	strict := *api
	strict.Registration.Config.MutualTLSMode = "strict"
	require.NoError(t, proxy.Set(&strict))
	_, err = answer.ReadByte()
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}
