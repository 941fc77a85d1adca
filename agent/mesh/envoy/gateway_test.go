package envoy

import (
	"strings"
	"testing"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/envoy/envoytest"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// Envoy drains the connections of a filter chain that changes in any way.
func TestPeersChangeNoOtherFilterChain(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/mesh-gateway.json")
	g, at := p.MeshGateway, []state.Endpoint{{Address: "192.0.2.9", Port: 443, Healthy: true}}
	g.Imported = map[string][]state.Endpoint{}
	exports := func(service string, peers ...string) func() {
		return func() { g.Exported = append(g.Exported, &catalog.Exported{Service: service, Peers: peers}) }
	}
	imports := func(name string) func() { return func() { g.Imported[name] = at } }
	var before map[string]*listener.FilterChain
	for i, change := range []func(){
		func() {},
		exports("api", "west"),
		func() { g.Exported[0].Peers = []string{"north", "west"} },
		exports("web", "west"),
		exports("WEB", "north", "west"),
		imports("db.default.default.dc1.external.east.consul"),
		imports("bank.default.default.dc1.external.east.consul"),
		imports("db.default.default.dc1.external.north.consul"),
		imports("v2.db.default.e.internal.east.consul"),
	} {
		change()
		all, problems := Build(p)
		require.Empty(t, problems)
		now := map[string]*listener.FilterChain{}
		for _, c := range all[TypeURL(&listener.Listener{})]["default:127.0.0.1:8446"].(*listener.Listener).FilterChains {
			for _, name := range c.FilterChainMatch.ServerNames {
				require.Nil(t, now[name], "step %d: Envoy refuses two filter chains for %s", i, name)
				now[name] = c
			}
		}
		for name, c := range before {
			require.True(t, proto.Equal(c, now[name]), "step %d changes the filter chain for %s", i, name)
		}
		before = now
	}
	require.Len(t, before, 8)
}

// Below its panic threshold, Envoy would also dial the instances that are known to be unhealthy.
func TestGatewaysUseOnlyHealthyInstances(t *testing.T) {
	t.Parallel()
	at := []state.Endpoint{{Address: "192.0.2.9", Port: 443}}
	ways := func(name string) map[string][]state.Endpoint { return map[string][]state.Endpoint{name: at} }
	for _, kind := range []string{"mesh", "terminating", "ingress", "api"} {
		p := load(t, "testdata/states/"+kind+"-gateway.json")
		if g := p.MeshGateway; g != nil {
			g.Datacenters, g.Servers, g.Exposed = ways("dc2"), at, ways("s1.server.dc1.consul")
			g.Imported, g.PeerServers = ways("db.default.default.dc1.external.e.consul"), ways("server.e.peering.e.consul")
		}
		if g := p.Terminating; g != nil {
			g.Services[0].Defaults = &entry.ServiceDefaults{Destination: &entry.Destination{Port: 443,
				Addresses: []string{"example.org"}}}
		}
		all, problems := Build(p)
		require.Empty(t, problems)
		require.NotEmpty(t, all[TypeURL(&cluster.Cluster{})])
		for name, c := range all[TypeURL(&cluster.Cluster{})] {
			require.True(t, proto.Equal(noPanic(), c.(*cluster.Cluster).CommonLbConfig), "%s gateway: %s", kind, name)
		}
	}
}

// The list of known differences excuses whole clusters.
func TestClustersOfGatewaysAreOtherwiseAsRecorded(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"mesh-gateway.json", "terminating-gateway.json"} {
		s, err := envoytest.Load(recorded + "xds/" + file)
		require.NoError(t, err)
		all, _ := Build(load(t, "testdata/states/"+file))
		now, err := envoytest.Sent(all)
		require.NoError(t, err)
		list, _ := envoytest.Compare(s.Dump.Resources(), now)
		for _, d := range list {
			for _, line := range d.Lines {
				require.True(t, d.Type != "Cluster" || strings.HasPrefix(line, ".common_lb_config:"), "%s: %s", d.Name, line)
			}
		}
	}
}
