package peering

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
)

func (c *cluster) resolver(name, fields string) {
	r := c.apply(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "service-resolver", Name: name,
		Text: fmt.Sprintf(`{"Kind":"service-resolver","Name":%q,%s}`, name, fields)}})
	require.Empty(c.t, r.Err)
}

// sidecar registers one at the port that is its version.
func (c *cluster) sidecar(service string, version int, status string) {
	proxy, id := catalog.ProxyConfig{DestinationServiceName: service}, fmt.Sprint(service, version)
	c.apply(&catalog.Register{Node: "n", Address: "10.0.0.1", Service: &catalog.NodeService{Kind: catalog.KindProxy, ID: id,
		Service: service + "-proxy", Port: version, Meta: map[string]string{"version": fmt.Sprint(version)},
		Mesh: catalog.Mesh{Proxy: proxy.Proxy()}}, Checks: []*catalog.HealthCheck{{CheckID: id, ServiceID: id, Status: status}}})
}

// routes waits until calls to api in the east go to these targets, each with the ports of its healthy endpoints.
func (c *cluster) routes(want map[string][]int) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		list, _, err := read[[]*catalog.Imported](c.t.Context(), c.now(), &catalog.RoutingQuery{Peer: "east"})
		require.NoError(t, err)
		got := map[string][]int{}
		for _, i := range list {
			r, err := state.ReadRouting(i)
			require.NoError(t, err)
			for target := range maps.Values(r.Chain.Targets) {
				for _, e := range r.Endpoints[target.ID] {
					if name := target.Service + target.ServiceSubset; e.Healthy {
						got[name] = append(got[name], e.Port)
					}
				}
			}
		}
		require.Equal(t, want, got)
	}, 20*time.Second, 5*time.Millisecond)
}

// A peer follows the entries and the health of an exported name that has no instances of its own.
func TestPeerGetsRouting(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	east.sidecar("next", 1, catalog.HealthPassing)
	east.sidecar("next", 2, catalog.HealthPassing)
	east.exports("west", "api")
	require.Empty(t, west.establish("east", east.token("west")))
	east.resolver("api", `"Redirect":{"Service":"next"}`)
	west.routes(map[string][]int{"next": {1, 2}})
	east.resolver("next", `"DefaultSubset":"a","Failover":{"a":{"ServiceSubset":"b"}},
		"Subsets":{"a":{"Filter":"Service.Meta.version == 1"},"b":{"Filter":"Service.Meta.version == 2"}}`)
	west.routes(map[string][]int{"nexta": {1}, "nextb": {2}})
	east.sidecar("next", 1, catalog.HealthCritical)
	west.routes(map[string][]int{"nextb": {2}})
	east.apply(&catalog.Register{Node: "g", Address: "192.0.2.1",
		Service: &catalog.NodeService{Service: "gateway", Kind: catalog.KindMeshGateway, Port: 443}})
	west.routes(map[string][]int{"nextb": {443}})
	west.sees("east", "next")
	east.apply(&catalog.DeleteConfigEntry{Kind: "service-resolver", Name: "api"})
	west.routes(map[string][]int{})

	east.resolver("api", `"Failover":{"*":{"Datacenters":["dc2"]}}`)
	v, err := east.now().see(t.Context(), "api")
	require.NoError(t, err)
	require.Empty(t, v.routing, "nothing is left for a peer to follow")
	require.Equal(t, "its target api in the datacenter dc2", v.omitted)
}

// A peer learns the protocol of a service from its proxies or gateways, and from its routing.
func TestPeerGetsProtocol(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	east.sidecar("db", 1, catalog.HealthPassing)
	east.resolver("api", `"Redirect":{"Service":"db"}`)
	east.exports("west", "api", "db")
	require.Empty(t, west.establish("east", east.token("west")))
	speaks := func(protocol string, port int) {
		t.Helper()
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			list, _, err := read[instances](t.Context(), west.now(),
				&catalog.PeerQuery{Peer: "east", Query: &catalog.HealthServiceQuery{Service: "db", Mesh: true}})
			require.NoError(c, err)
			require.Len(c, list, 1)
			require.Equal(c, port, list[0].Service.Port)
			require.Equal(c, map[string]any{"protocol": protocol}, list[0].Service.Proxy.Config().Config)
			routed, _, err := read[[]*catalog.Imported](t.Context(), west.now(), &catalog.RoutingQuery{Peer: "east"})
			require.NoError(c, err)
			require.Len(c, routed, 1)
			require.Contains(c, routed[0].Routing, `},"Protocol":"`+protocol+`"}`)
		}, 20*time.Second, 5*time.Millisecond)
	}
	speaks("tcp", 1)
	east.apply(&catalog.Register{Node: "g", Address: "192.0.2.1",
		Service: &catalog.NodeService{Service: "gateway", Kind: catalog.KindMeshGateway, Port: 443}})
	speaks("tcp", 443)
	require.Empty(t, east.apply(&catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "proxy-defaults", Name: "global",
		Text: `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"grpc"}}`}}).Err)
	speaks("grpc", 443)
}
