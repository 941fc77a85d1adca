package certs

import (
	"cmp"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

// Guests need no certificate, so they must not come from outside.
func TestNoGuestsThroughGateways(t *testing.T) {
	t.Parallel()
	own := newAuthority(t).settings("server.dc1.consul")
	own.VerifyIncoming, own.VerifyOutgoing = true, true
	server, err := Open(Config{Datacenter: "dc1", Domain: "consul.", RPC: own, Enrolls: true})
	require.NoError(t, err)
	incoming, _ := server.Incoming()
	visit := open(t, Settings{CAFile: own.CAFile, VerifyOutgoing: true}).Visit()
	_, err, _ = shake(t, incoming, visit)
	require.NoError(t, err)
	visit.ServerName, visit.VerifyConnection = AtGateways(AnyServer, "DC1"), nil
	_, err, _ = shake(t, incoming, visit)
	require.ErrorContains(t, err, "didn't provide a certificate")
}

// Consul's gateways forward the name that the agents of concord.7 ask for.
func TestConsulsNameNeedsAServerOnceNoAgentSharesIt(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	of := func(name string) Settings {
		s := a.settings(name)
		s.VerifyIncoming, s.VerifyServerHostname = true, true
		return s
	}
	server, err := Open(Config{Datacenter: "dc1", Domain: "consul.", RPC: of("server.dc1.consul"), Enrolls: true})
	require.NoError(t, err)
	incoming, _ := server.Incoming()
	connect := func(c *tls.Config, name string, class transport.Class) error {
		c.ServerName = cmp.Or(name, c.ServerName)
		seen, err, _ := shake(t, incoming, c)
		if err == nil {
			_, err = server.Identify(class, seen)
		}
		return err
	}
	client, guest := open(t, of("client.dc1.consul")), open(t, Settings{CAFile: of("x").CAFile, VerifyOutgoing: true})
	for shares, want := range map[bool]error{true: nil, false: errReserved} {
		server.SharesName = func() bool { return shares }
		require.NoError(t, connect(client.Outgoing(""), "", transport.RPC))
		require.NoError(t, connect(guest.Visit(), "", transport.RPC))
		for _, name := range []string{"server.dc1.consul", "Server.DC1.Consul"} {
			require.ErrorIs(t, connect(client.Outgoing(""), name, transport.RPC), want)
			require.ErrorIs(t, connect(guest.Visit(), name, transport.RPC), want)
			require.NoError(t, connect(server.Outgoing(""), name, transport.Raft))
			require.NoError(t, connect(open(t, of("server.dc2.consul")).Outgoing("dc1"), name, transport.RPC))
		}
	}
}
