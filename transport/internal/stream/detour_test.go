package stream

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
	"concord/internal/test/freeport"
	"concord/transport"
	"concord/transport/certs"
	"concord/transport/network"
)

// oneDetour leads everywhere in the same way. A gateway passes all bytes on, so the server itself can stand for one.
type oneDetour struct {
	Detour
	silent chan string
}

func (d oneDetour) To(context.Context, string, transport.Addr) (Detour, error) { return d.Detour, nil }
func (d oneDetour) Silent(gateway string)                                      { d.silent <- gateway }

func TestWhoGetsThroughAGateway(t *testing.T) {
	t.Parallel()
	own := issuer(t)
	named := func(s *certs.Settings) { s.VerifyIncoming, s.VerifyServerHostname = true, true }
	port, err := freeport.Find()
	require.NoError(t, err)
	closed, name := fmt.Sprint("127.0.0.1:", port), certs.AtGateways("A", "dc1")
	for _, c := range []struct {
		server, client, name string
		class                transport.Class
		refusal              string // in the log of the client; empty: the message arrives
	}{
		{"server", "server", name, transport.RPC, ""},
		{"server", "server", name, transport.WANGossipStream, ""},
		{"server", "server", name, transport.Raft, "from servers only"},
		{"server", "client", name, transport.RPC, "from servers only"},
		{"server", "client", "plain", transport.WANGossipStream, "from servers only"},
		{"client", "server", name, transport.RPC, "not server.dc1.consul"},
		{"server", "server", certs.AtGateways("b", "dc1"), transport.RPC, "a different server responds"},
	} {
		_, got, addr := open(t, Config{TLS: own(c.server, named), Names: []transport.Addr{transport.Addr(name), "plain"}})
		log, way := &lines{}, oneDetour{Detour{[]string{closed, string(addr)}, c.name}, make(chan string, 8)}
		tr, events, _ := open(t, Config{TLS: own(c.client, named), Detours: way, Log: logged(log)})
		tr.Send(transport.Envelope{To: transport.Addr(closed), Datacenter: "dc1", Class: c.class, Payload: []byte("x")})
		require.Equal(t, closed, <-way.silent)
		if c.refusal == "" {
			require.Equal(t, "x", string(got.next(t).Payload))
			continue
		}
		require.Equal(t, transport.Unreachable, events.event(t).Type, "a gateway that refuses is no dead server")
		log.has(t, c.refusal)
		require.Empty(t, got.got)
	}
}

// TLS ends at the server, so a refused certificate shows through a gateway. A gateway that is down is no such refusal.
func TestInspectThroughAGateway(t *testing.T) {
	t.Parallel()
	own, name := issuer(t), certs.AtGateways("A", "dc1")
	named := func(s *certs.Settings) { s.VerifyIncoming, s.VerifyServerHostname = true, true }
	port, err := freeport.Find()
	require.NoError(t, err)
	closed := fmt.Sprint("127.0.0.1:", port)
	inspect := func(gateways ...string) error {
		tr, _, _ := open(t, Config{TLS: own("server", named), Detours: oneDetour{Detour{gateways, name}, make(chan string, 8)}})
		_, err := tr.Inspect(transport.Addr(closed), "dc1", transport.RPC)
		return err
	}
	server := func(c Config) string {
		c.Names = []transport.Addr{transport.Addr(name)}
		_, _, addr := open(t, c)
		return string(addr)
	}
	require.NoError(t, inspect(closed, server(Config{TLS: own("server", named)})))
	require.ErrorIs(t, inspect(closed, server(Config{TLS: issuer(t)("server", named)})), ErrCertificate)
	require.ErrorIs(t, inspect(closed, server(Config{TLS: own("client", named)})), ErrCertificate)
	err = inspect(closed)
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrCertificate)
}

// hanging is a gateway that takes all bytes, and passes them on until it hangs.
type hanging struct {
	io.Writer
	hangs *atomic.Bool
}

func (h hanging) Write(p []byte) (int, error) {
	if h.hangs.Load() {
		return len(p), nil
	}
	return h.Writer.Write(p)
}

// In virtual time the gateway is never left before it hangs, however slow the machine is.
func TestGatewayHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, gatewayHangs)
}

func gatewayHangs(t *testing.T) {
	host := memnet.New(1).Host(netip.MustParseAddr("10.0.0.1"))
	own, name := issuer(t), certs.AtGateways("A", "dc1")
	named := func(s *certs.Settings) { s.VerifyIncoming, s.VerifyServerHostname = true, true }
	_, got, addr := open(t, Config{Network: host, Listen: "10.0.0.1:1", TLS: own("server", named),
		Names: []transport.Addr{transport.Addr(name)}})
	gateway, err := host.Listen("10.0.0.1:2", network.Options{})
	require.NoError(t, err)
	defer gateway.Close()
	var hangs atomic.Bool
	go func() {
		for in, err := gateway.Accept(); err == nil; in, err = gateway.Accept() {
			if out, err := host.Dial(t.Context(), "tcp", string(addr), network.Options{}); err == nil {
				go func() { io.Copy(hanging{in, &hangs}, out) }()
				go func() { io.Copy(hanging{out, &hangs}, in); in.Close(); out.Close() }()
			}
		}
	}()
	way := oneDetour{Detour{[]string{gateway.Addr().String(), string(addr)}, name}, make(chan string, 64)}
	tr, events, _ := open(t, Config{Network: host, Listen: "10.0.0.1:3", TLS: own("server", named), Detours: way,
		HelloTimeout: time.Second})
	send := func(text string) {
		tr.Send(transport.Envelope{To: addr, Datacenter: "dc1", Class: transport.RPC, Payload: []byte(text)})
	}
	send("before")
	require.Equal(t, "before", string(got.next(t).Payload))
	require.Empty(t, way.silent)
	hangs.Store(true)
	send("lost")
	require.Equal(t, transport.Unreachable, events.event(t).Type)
	require.Equal(t, gateway.Addr().String(), <-way.silent)
	send("after")
	require.Equal(t, "after", string(got.next(t).Payload))
}
