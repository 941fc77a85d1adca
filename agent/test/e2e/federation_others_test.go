//go:build system && linux

package e2e

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// replayed reads a connection without answering, and keeps what it has read.
type replayed struct {
	net.Conn
	read *bytes.Buffer
}

func (r replayed) Read(p []byte) (int, error)  { return io.TeeReader(r.Conn, r.read).Read(p) }
func (r replayed) Write(p []byte) (int, error) { return len(p), nil }

// consulGateway registers and plays a gateway at Consul's agent, which forwards only Consul's names for the first server.
// The Consul of the tests is too old for their Envoy.
func (g *gated) consulGateway(at, domain string) {
	server, anyServer := g.servers[0], "server."+g.name+"."+domain
	l, err := net.Listen("tcp", at)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { l.Close() })
	forward := func(in net.Conn) {
		defer in.Close()
		var name string
		var hello bytes.Buffer
		tls.Server(replayed{in, &hello}, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			name = h.ServerName
			return nil, errors.ErrUnsupported
		}}).Handshake()
		if name != anyServer && !strings.EqualFold(name, server.Name+"."+anyServer) {
			return
		}
		if out, err := net.Dial("tcp", fmt.Sprint(server.Host, ":", server.RPC)); err == nil {
			go func() { io.Copy(out, io.MultiReader(&hello, in)); out.Close() }()
			io.Copy(in, out)
		}
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go forward(in)
		}
	}()
	own := netip.MustParseAddrPort(at)
	server.Must("PUT", "/v1/agent/service/register", map[string]any{"Kind": "mesh-gateway", "Name": "gateway",
		"Address": own.Addr().String(), "Port": own.Port(), "Meta": map[string]string{"consul-wan-federation": "1"}})
}

// That is the state between the migration of the servers and that of the client agents.
func TestFederationThroughConsulsGateways(t *testing.T) {
	t.Parallel()
	const domain = "example.org"
	ca, door := newAuthority(t), freeAddress(t)
	one := newGated(t, ca, "dc1", 1, unreachable(1, map[string]any{"domain": domain}))
	two := newGated(t, ca, "dc2", 1, unreachable(2, map[string]any{"domain": domain, "primary_gateways": []string{door}}))
	for g, at := range map[*gated]string{one: door, two: freeAddress(t)} {
		g.start()
		g.consulGateway(at, domain)
	}
	allTalk(t, "by Consul's names", one, two)
}

// All servers advertise the same address and server port to the WAN pool.
func TestFederationWithEqualAddresses(t *testing.T) {
	t.Parallel()
	ca, door, port := newAuthority(t), freeAddress(t), testcluster.FreePort(t)
	var all []*gated
	for n := 1; n <= 3; n++ {
		// Only the server of dc1 listens at that address, so it is local there, and occurs twice among the remote ones.
		config, at := map[string]any{"advertise_addr_wan": "127.0.0.1", "ports": map[string]any{"server": port}}, door
		if n > 1 {
			config["primary_gateways"], at = []string{door}, freeAddress(t)
		}
		g := newGatedAt(t, ca, fmt.Sprint("dc", n), fmt.Sprint("127.0.0.", n), 1, config)
		g.start()
		g.gateway(false, at)
		all = append(all, g)
	}
	allTalk(t, "with equal addresses", all...)
	for _, g := range all {
		all[0].servers[0].Must("PUT", "/v1/kv/own?dc="+g.name, g.name)
	}
	for _, g := range all {
		require.Equal(t, g.name, string(g.servers[0].Must("GET", "/v1/kv/own?raw", nil)))
	}
}
