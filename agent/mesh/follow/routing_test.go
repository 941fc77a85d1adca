package follow

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// A failover to a peer's service continues with the targets that the peer names. Invalid routing changes nothing,
// and neither do servers that know no routing yet.
func TestFailoverIntoChainOfPeer(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "id", Name: "east", State: catalog.PeeringActive,
		Remote: catalog.PeerPlace{Datacenter: "e"}}})
	a.apply(&catalog.WriteTrust{PeeringID: "id", Trust: catalog.Trust{Peer: "east", Domain: "e.consul", Roots: []string{"PEM"}}})
	a.write(&entry.ServiceResolver{Head: entry.Head{Kind: "service-resolver", Name: "api"},
		Failover: map[string]entry.Failover{"*": {Targets: []entry.FailoverTarget{{Peer: "east"}}}}})
	send := func(routing string) {
		a.apply(&catalog.WriteImported{PeeringID: "id", Imported: catalog.Imported{Peer: "east", Service: "api", Routing: routing}})
	}
	send(`{"Chain":{"Datacenter":"e","StartNode":"r","Nodes":{"r":{"Resolver":{"Target":"t"}}},
		"Targets":{"t":{"Service":"next","ServiceSubset":"v2","Datacenter":"e","SNI":"evil"}}},
		"Endpoints":{"v2.next.default.default.e":[{"Address":"192.0.2.1","Port":443,"Healthy":true,"Virtual":"10.0.0.1"},
		{"SocketPath":"/run/evil"}]}}`)
	a.local("web-1-proxy", calls)
	a.early = true
	v := follow(t, f, Key{ID: "web-1-proxy"})
	failsOverTo := func(service string) (t *entry.ChainTarget, list []state.Endpoint) {
		await(a.t, v, func(s *State) bool {
			if s.Proxy == nil || s.Proxy.Upstreams[0].Chain == nil {
				return false
			}
			u := s.Proxy.Upstreams[0]
			id := u.Chain.Nodes[u.Chain.StartNode].Resolver.Order()[1]
			t, list = u.Chain.Targets[id], u.Endpoints[id]
			return t.Service == service
		})
		return t, list
	}
	failsOverTo("api")
	a.change(func() { a.early = false })
	target, list := failsOverTo("next")
	require.Equal(t, []string{"east", "e", "v2.next.default.e.internal.e.consul"}, []string{target.Peer, target.Datacenter, target.SNI})
	require.Equal(t, []state.Endpoint{{Address: "192.0.2.1", Port: 443, Healthy: true, Weight: 1}}, list)
	require.Zero(t, f.IgnoringPeerRoutes())
	send(`{"Chain":{"StartNode":"missing"}}`)
	target, _ = failsOverTo("api")
	require.Equal(t, "east", target.Peer)

	const chain = `{"Chain":{"Datacenter":"e","Protocol":"http","StartNode":%q,"Targets":{"t":{"Service":"next","Datacenter":"e"}},
		"Nodes":{"s":{"Type":"splitter","Splits":[{"Weight":100,"NextNode":"r"}]},"r":{"Resolver":{"Target":"t"}}}}}`
	send(fmt.Sprintf(chain, "s"))
	require.Eventually(t, func() bool { return f.IgnoringPeerRoutes() == 1 }, time.Minute, time.Millisecond)
	send(fmt.Sprintf(chain, "r"))
	failsOverTo("next")
	require.Zero(t, f.IgnoringPeerRoutes())
}
