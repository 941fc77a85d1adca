package agenttest

import (
	"fmt"
	"net/netip"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// An agent advertises an address that only takes responses, as that of a container does. The remedy repairs it.
func TestWrongAdvertisedAddressIsNamed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 1, Clients: 2, ACL: true})
		server, other, x := c.Servers[0], c.Clients[0], c.Clients[1]
		right, wrong, config := x.IP, w.NewIP(), x.Config
		x.Host.SetAddrs(right, wrong)
		x.IP, x.Config = netip.IPv4Unspecified(), append(config[:len(config):len(config)], fmt.Sprintf(`advertise_addr = "%s"`, wrong))
		w.Net.Add(memnet.Rule{Loss: 1, Match: func(p memnet.Packet) bool { return p.To.Addr() == wrong }})
		for _, a := range c.Agents() {
			a.Start()
		}
		address := wrong.String() + ":8301"
		refusal := regexp.MustCompile("Missing check 'serfHealth' registration.*" + x.Name + " at " + address + ".*advertise_addr")
		w.await("a refused session", func() bool { return refusal.MatchString(x.as(RootToken, "PUT /v1/session/create", "{}").Body) })
		server.awaitGauge(1, "members.unconfirmed")
		server.awaitGauge(1, "members.unconfirmed.member", x.Name, address)
		require.Regexp(w, "WARN.*advertise_addr.*"+x.Name+" at "+address, server.Log())
		for _, a := range []*Agent{server, other, x} {
			out, _ := a.CLI("doctor", "-token="+RootToken)
			require.Regexp(w, "(?s)"+x.Name+" is alive in gossip.*"+address+".*set its advertise_addr", out)
		}
		w.await("a session on the agent's own word", func() bool { return x.as(RootToken, "PUT /v1/session/create", "{}").OK() })

		x.Stop()
		x.Config = append(config, fmt.Sprintf(`advertise_addr = "%s"`, right))
		x.Start()
		w.await("a session", func() bool { return x.as(RootToken, "PUT /v1/session/create", "{}").OK() })
		server.awaitGauge(0, "members.unconfirmed")
		out, _ := other.CLI("doctor", "-token="+RootToken)
		require.NotContains(w, out, "member-unconfirmed")
	})
}
