package stream

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/transport"
	"concord/transport/certs"
)

// federated makes the certificates of agents in a domain. The roles are such as "server.dc1", and the first one names
// the agent's datacenter.
func federated(t *testing.T, domain string) func(roles ...string) *certs.Store {
	a, root, err := ca.New(ca.Root{Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	write := func(text []byte) string {
		path := filepath.Join(t.TempDir(), "pem")
		require.NoError(t, os.WriteFile(path, text, 0o600))
		return path
	}
	return func(roles ...string) *certs.Store {
		leaf := ca.Leaf{Server: true, Client: true, Valid: ca.Day}
		for _, role := range roles {
			leaf.DNS = append(leaf.DNS, role+"."+strings.Trim(domain, "."))
		}
		p, err := a.Issue(leaf, time.Now())
		require.NoError(t, err)
		_, datacenter, _ := strings.Cut(roles[0], ".")
		store, err := certs.Open(certs.Config{Datacenter: datacenter, Domain: domain, RPC: certs.Settings{
			CAFile: write(root.Cert), CertFile: write(p.Cert), KeyFile: write(p.Key), VerifyIncoming: true,
			VerifyServerHostname: true}})
		require.NoError(t, err)
		return store
	}
}

var serverNames = []transport.Addr{"10.0.0.1:8300", "a.server.dc1.consul", "_any.server.dc1.consul"}

// A gateway's name demands a server's certificate, whether it is in TLS or in the hello, and whatever the other name is.
func TestEachGatewayNameDemandsAServer(t *testing.T) {
	t.Parallel()
	const usual = "server.dc1.example.org"
	issue := federated(t, "Example.org.")
	_, _, addr := open(t, Config{TLS: issue("server.dc1"), Names: serverNames})
	dialer := func(role string) func(sni string, name transport.Addr) error {
		tr, _, _ := open(t, Config{TLS: issue(role)})
		p := &peer{t: tr, key: key{class: transport.RPC, dc: "dc1"}}
		return func(sni string, name transport.Addr) error {
			c, err := p.connectAt(string(addr), sni, string(name), newest)
			if err == nil {
				tr.drop(c)
			}
			return err
		}
	}
	server, client := dialer("server.dc2"), dialer("client.dc1")
	for _, sni := range []string{usual, "a.server.dc1.consul", "_any.server.dc1.consul", "a.server.dc1.example.org",
		"A.Server.DC1.Example.ORG"} {
		for _, name := range serverNames {
			require.NoError(t, server(sni, name), "%s, %s", sni, name)
			if err := client(sni, name); sni == usual && name == serverNames[0] {
				require.NoError(t, err, "that is how the client agents of the datacenter connect")
			} else {
				require.ErrorIs(t, err, errNotServer, "%s, %s", sni, name)
			}
		}
	}
	require.ErrorIs(t, client(usual, usual), errAddress)
}

// knowing stands for a gateway before a server: it closes the connections for all names but one.
type knowing struct {
	*certs.Store
	name string
}

func (k knowing) Incoming() (*tls.Config, bool) {
	c, required := k.Store.Incoming()
	return &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		if h.ServerName != k.name {
			return nil, errors.Join(errors.New("unknown name"), h.Conn.Close())
		}
		return c, nil
	}}, required
}

func TestGatewaysOfBothPrograms(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ domain, node, known string }{
		{"consul.", certs.AnyServer, "_any.server.dc1.consul"},
		{"consul.", certs.AnyServer, "server.dc1.consul"},
		{"Example.org.", certs.AnyServer, "_any.server.dc1.consul"},
		{"Example.org.", certs.AnyServer, "server.dc1.example.org"},
		{"Example.org.", "A", "a.server.dc1.consul"},
		{"Example.org.", "A", "a.server.dc1.example.org"},
	} {
		issue := federated(t, c.domain)
		_, got, addr := open(t, Config{TLS: knowing{issue("server.dc1"), c.known}, Names: serverNames})
		way := oneDetour{Detour{[]string{string(addr)}, certs.AtGateways(c.node, "dc1")}, make(chan string, 8)}
		tr, _, _ := open(t, Config{TLS: issue("server.dc2"), Detours: way})
		for _, class := range []transport.Class{transport.WANGossipStream, transport.RPC} {
			tr.Send(transport.Envelope{To: "a label", Datacenter: "dc1", Class: class, Payload: []byte(c.known)})
			require.Equal(t, c.known, string(got.next(t).Payload))
		}
		require.Empty(t, way.silent)

		tr, _, _ = open(t, Config{TLS: issue("client.dc1"), Detours: way})
		_, err := tr.Inspect("a label", "dc1", transport.RPC)
		require.ErrorIs(t, err, ErrCertificate, c.known)
	}
}

// The address that such a server claims may be that of a server here.
func TestServerBehindAGatewayIsRemote(t *testing.T) {
	t.Parallel()
	issue := federated(t, "consul")
	_, got, addr := open(t, Config{TLS: issue("server.dc1", "server.dc2"), Names: serverNames})
	way := oneDetour{Detour: Detour{[]string{string(addr)}, certs.AtGateways("a", "dc1")}}
	tr, _, _ := open(t, Config{TLS: issue("server.dc2", "server.dc1"), Detours: way})
	tr.Send(transport.Envelope{To: addr, Datacenter: "dc1", Class: transport.RPC, Payload: []byte("x")})
	require.Equal(t, transport.Identity{Client: true, Remote: true}, got.next(t).Sender)
}
