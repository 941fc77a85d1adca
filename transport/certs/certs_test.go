package certs

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/transport"
)

// authority signs certificates into files of a folder.
type authority struct {
	t   *testing.T
	dir string
	*ca.Authority
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t, dir: t.TempDir()}
	own, p, err := ca.New(ca.Root{Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	a.Authority = own
	a.write("ca.pem", p.Cert)
	return a
}

func (a *authority) write(name string, text []byte) string {
	path := filepath.Join(a.dir, name)
	require.NoError(a.t, os.WriteFile(path, text, 0o600))
	return path
}

// settings are those of an agent whose certificate has a name.
func (a *authority) settings(name string) Settings {
	p, err := a.Issue(ca.Leaf{DNS: []string{name}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(a.t, err)
	return Settings{CAFile: filepath.Join(a.dir, "ca.pem"), CertFile: a.write(name, p.Cert), KeyFile: a.write(name+".key",
		p.Key)}
}

func open(t *testing.T, rpc Settings) *Store {
	s, err := Open(Config{Datacenter: "dc1", Domain: "consul.", RPC: rpc, HTTPS: rpc})
	require.NoError(t, err)
	return s
}

// shake makes a handshake, and returns the error of each side. The server has to say a byte after it, because with TLS
// 1.3 a client knows only then that it was accepted.
func shake(t *testing.T, server, client *tls.Config) (seen tls.ConnectionState, atServer, atClient error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	far, err := l.Accept()
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		s := tls.Server(far, server)
		err := s.Handshake()
		if err == nil {
			seen = s.ConnectionState()
			_, err = s.Write([]byte("x"))
		}
		far.Close()
		done <- err
	}()
	c := tls.Client(near, client)
	_, atClient = c.Read(make([]byte, 1))
	near.Close()
	atServer = <-done
	return seen, atServer, atClient
}

func TestWhoMayConnect(t *testing.T) {
	t.Parallel()
	a, b := newAuthority(t), newAuthority(t)
	verify := func(s Settings) Settings { s.VerifyIncoming, s.VerifyOutgoing = true, true; return s }
	named := func(s Settings) Settings { s.VerifyServerHostname = true; return verify(s) }
	without := func(s Settings) Settings { s.CertFile, s.KeyFile, s.VerifyIncoming = "", "", false; return s }
	server, client := a.settings("server.dc1.consul"), a.settings("client.dc1.consul")
	foreign := verify(b.settings("x"))
	foreign.CAFile = server.CAFile
	for _, c := range []struct {
		name               string
		server, client     Settings
		dc                 string
		atServer, atClient string
	}{
		{"both are verified", verify(server), verify(client), "", "", ""},
		{"nobody looks at names", verify(client), verify(client), "", "", ""},
		{"of a server", named(server), named(client), "", "", ""},
		{"not of a server", named(client), named(client), "", "bad certificate", "not server.dc1.consul"},
		{"of another datacenter", named(server), named(client), "dc2", "bad certificate", "not server.dc2.consul"},
		{"no certificate", verify(server), without(verify(client)), "", "didn't provide a certificate",
			"certificate required"},
		{"none needed", server, without(verify(client)), "", "", ""},
		{"a server of another authority", verify(server), verify(b.settings("x")), "", "bad certificate",
			"unknown authority"},
		{"a client of another authority", verify(server), foreign, "", "unknown authority", "unknown certificate authority"},
	} {
		incoming, _ := open(t, c.server).Incoming()
		_, atServer, atClient := shake(t, incoming, open(t, c.client).Outgoing(c.dc))
		for _, side := range []struct {
			want string
			err  error
		}{{c.atServer, atServer}, {c.atClient, atClient}} {
			if side.want == "" {
				require.NoError(t, side.err, c.name)
			} else {
				require.ErrorContains(t, side.err, side.want, c.name)
			}
		}
	}
	require.Nil(t, open(t, server).Outgoing("")) // a certificate alone changes no connections
	_, required := open(t, server).Incoming()
	require.False(t, required)
	_, required = open(t, verify(server)).Incoming()
	require.True(t, required)
}

// With verify_server_hostname only servers may send Raft messages, whether or not all need a certificate.
func TestOnlyServersSendRaft(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	for _, all := range []bool{true, false} {
		own := a.settings("server.dc1.consul")
		own.VerifyServerHostname, own.VerifyIncoming = true, all
		s := open(t, own)
		incoming, _ := s.Incoming()
		for name, allowed := range map[string]bool{"server.dc1.consul": true, "client.dc1.consul": false,
			"server.dc2.consul": false} {
			peer := a.settings(name)
			peer.VerifyOutgoing = true
			seen, _, _ := shake(t, incoming, open(t, peer).Outgoing(""))
			who, err := s.Identify(transport.RPC, seen)
			require.NoError(t, err)
			require.Equal(t, transport.Identity{Client: !allowed, Remote: name == "server.dc2.consul"}, who, name)
			if _, err := s.Identify(transport.Raft, seen); allowed {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, errNotServer, name)
			}
		}
	}
}

// A reload is for new connections. One that fails changes nothing.
func TestReload(t *testing.T) {
	t.Parallel()
	a, b := newAuthority(t), newAuthority(t)
	s := open(t, a.settings("a"))
	require.WithinDuration(t, time.Now().Add(ca.Day), s.Expiry(), time.Minute)
	web, err := s.HTTPS()
	require.NoError(t, err)
	trust := func(a *authority) *tls.Config {
		s, err := load(Settings{CAFile: filepath.Join(a.dir, "ca.pem")}, &Enrolled{}, false)
		require.NoError(t, err)
		return &tls.Config{RootCAs: s.roots, ServerName: "a"}
	}
	_, _, err = shake(t, web, trust(a))
	require.NoError(t, err)
	require.Error(t, s.Reload(Config{HTTPS: Settings{CertFile: "none", KeyFile: "none"}}))
	_, _, err = shake(t, web, trust(a))
	require.NoError(t, err)
	changes := 0
	s.Changed = func() { changes++ }
	require.NoError(t, s.Reload(s.cfg))
	require.Zero(t, changes)
	require.NoError(t, s.Reload(Config{HTTPS: b.settings("a")}))
	require.Equal(t, 1, changes) // RPC has no certificate any more
	_, _, err = shake(t, web, trust(a))
	require.ErrorContains(t, err, "unknown authority")
	_, _, err = shake(t, web, trust(b))
	require.NoError(t, err)
}

// A peer can refuse a certificate without its intermediate, so a repair of the chain is a change like any other.
func TestChainIsAChange(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	own := a.settings("a")
	s, changes := open(t, own), 0
	s.Changed = func() { changes++ }
	leaf, err := os.ReadFile(own.CertFile)
	require.NoError(t, err)
	signer, err := os.ReadFile(own.CAFile)
	require.NoError(t, err)
	a.write("a", append(leaf, signer...))
	require.NoError(t, s.Reload(s.cfg))
	require.Equal(t, 1, changes)
}

// Kubernetes mounts a folder whose files are links, and has links to folders beside them.
func TestMountedAuthorities(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	text, err := os.ReadFile(a.settings("a").CAFile)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "..v1"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "..v1", "ca.pem"), text, 0o600))
	require.NoError(t, os.Symlink("..v1", filepath.Join(dir, "..data")))
	require.NoError(t, os.Symlink("..data/ca.pem", filepath.Join(dir, "ca.pem")))
	_, err = Open(Config{RPC: Settings{CAPath: dir, VerifyOutgoing: true}})
	require.NoError(t, err)
}

func TestSettingsThatCannotWork(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	good := a.settings("a")
	empty := a.write("empty", nil)
	for _, c := range []struct {
		s    Settings
		want string
	}{
		{Settings{VerifyIncoming: true}, "VerifyIncoming set but no CA certificates were provided"},
		{Settings{VerifyIncoming: true, CAFile: good.CAFile}, ErrIncomingCert.Error()},
		{Settings{VerifyOutgoing: true}, "VerifyOutgoing set but no CA certificates were provided"},
		{Settings{VerifyServerHostname: true}, "VerifyOutgoing set but no CA certificates were provided"},
		{Settings{CAFile: "/none.pem"}, "Error loading from /none.pem: open /none.pem: no such file or directory"},
		{Settings{CAPath: "/none"}, "Error loading from /none: lstat /none: no such file or directory"},
		{Settings{CAFile: empty}, "failed to parse PEM " + empty + ": it has no certificate"},
		{Settings{CertFile: good.CertFile}, ErrHalf.Error()},
		{Settings{CertFile: good.CertFile, KeyFile: empty}, "Failed to load cert/key pair: tls: failed to find any PEM " +
			"data in key input (in " + good.CertFile + " or " + empty + ")"},
		{Settings{CertFile: "/none.pem", KeyFile: "/none.key"},
			"Failed to load cert/key pair: open /none.pem: no such file or directory"},
	} {
		for _, cfg := range []Config{{RPC: c.s}, {HTTPS: c.s}} {
			_, err := Open(cfg)
			require.EqualError(t, err, c.want)
		}
	}
	s, err := Open(Config{})
	require.NoError(t, err)
	_, err = s.HTTPS()
	require.ErrorIs(t, err, ErrNoCert)
	require.Nil(t, s.Check("", false))
}

// Checks show the agent's certificate, and believe services that one of its authorities has signed for their name.
func TestCertificatesOfChecks(t *testing.T) {
	t.Parallel()
	a, b := newAuthority(t), newAuthority(t)
	service := a.settings("web")
	service.VerifyIncoming = true
	incoming, _ := open(t, service).Incoming()
	s, err := Open(Config{RPC: a.settings("node"), ServerName: "node", Checks: true})
	require.NoError(t, err)
	for _, c := range []struct {
		host, name, own string
		believe         bool
		want            string
	}{
		{"db", "web", "node", false, ""}, {"web", "", "node", false, ""}, {"db", "", "web", false, ""},
		{"db", "", "node", true, ""},
		{"db", "", "node", false, "not db"}, {"web", "db", "web", false, "not db"},
		{"192.0.2.1", "", "node", false, "192.0.2.1"},
	} {
		require.NoError(t, s.Reload(Config{RPC: a.settings("node"), Checks: true, ServerName: c.own}))
		_, _, err := shake(t, incoming, s.CheckHost(c.host, c.name, c.believe))
		if c.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
	check := s.Check("web", false)
	require.NoError(t, s.Reload(Config{RPC: b.settings("node"), Checks: true}))
	_, _, err = shake(t, incoming, check)
	require.ErrorContains(t, err, "unknown authority")
}

// A client agent without a certificate may visit a server that gives them. The authority of the cluster signs for such
// agents, and for no server, whatever names are in its certificates.
func TestGuests(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	own := a.settings("server.dc1.consul")
	own.VerifyIncoming, own.VerifyServerHostname = true, true
	server, err := Open(Config{Datacenter: "dc1", Domain: "consul", RPC: own, Enrolls: true})
	require.NoError(t, err)
	_, err = Open(Config{Enroll: true})
	require.ErrorIs(t, err, ErrEnrollCA)
	agent, err := Open(Config{Datacenter: "dc1", Domain: "consul", Enroll: true,
		RPC: Settings{CAFile: own.CAFile, VerifyIncoming: true}})
	require.NoError(t, err)

	incoming, _ := server.Incoming()
	_, atServer, _ := shake(t, incoming, agent.Outgoing(""))
	require.ErrorContains(t, atServer, "didn't provide a certificate")
	seen, _, atClient := shake(t, incoming, agent.Visit())
	require.NoError(t, atClient)
	require.True(t, server.IsGuest(seen))
	closed, _ := open(t, own).Incoming()
	_, _, atClient = shake(t, closed, agent.Visit())
	require.ErrorIs(t, atClient, ErrNoEnrolling)

	cluster := newAuthority(t)
	p, err := cluster.Issue(ca.Leaf{DNS: []string{"server.dc1.consul"}, Client: true, Valid: ca.Day,
		URIs: []*url.URL{AgentURI("x.consul", "dc1", "client")}}, time.Now())
	require.NoError(t, err)
	cert, err := tls.X509KeyPair(p.Cert, p.Key)
	require.NoError(t, err)
	authorities, hostname := server.ServerAuthorities()
	require.NoError(t, agent.Use(Enrolled{Cert: &cert, Servers: authorities, VerifyServerHostname: hostname}))
	_, atServer, _ = shake(t, incoming, agent.Outgoing(""))
	require.ErrorContains(t, atServer, "unknown authority")
	root, err := os.ReadFile(filepath.Join(cluster.dir, "ca.pem"))
	require.NoError(t, err)
	require.NoError(t, server.TrustClients(root))
	alone, err := Open(Config{RPC: Settings{CertFile: own.CertFile, KeyFile: own.KeyFile}, Enrolls: true})
	require.NoError(t, err)
	require.NoError(t, alone.TrustClients(root)) // also without an authority for servers
	incoming, _ = server.Incoming()
	seen, _, atClient = shake(t, incoming, agent.Outgoing(""))
	require.NoError(t, atClient)
	require.False(t, server.IsGuest(seen))
	who, err := server.Identify(transport.RPC, seen)
	require.NoError(t, err)
	require.Equal(t, transport.Identity{Client: true, Node: "client.dc1"}, who)
	for _, s := range []*Store{server, alone} { // alone does not look for the names of servers
		_, err = s.Identify(transport.Raft, seen)
		require.ErrorIs(t, err, errNotServer)
	}
	// The same authority signs for services, which have no business here.
	for path, allowed := range map[string]bool{"/ns/default/dc/dc1/svc/web": false, "/gateway/mesh/dc/dc1": false,
		"/agent/server/dc/dc1": true} {
		seen.PeerCertificates = []*x509.Certificate{{URIs: []*url.URL{{Scheme: "spiffe", Host: "x.consul", Path: path}}}}
		_, err := alone.Identify(transport.RPC, seen)
		require.Equal(t, allowed, err == nil, path)
	}
	// The agent keeps its certificate when it reads its files again.
	require.NoError(t, agent.Reload(agent.cfg))
	_, _, atClient = shake(t, incoming, agent.Outgoing(""))
	require.NoError(t, atClient)
}
