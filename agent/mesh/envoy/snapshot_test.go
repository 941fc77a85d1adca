package envoy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/agent/mesh/xds"
	"concord/catalog/entry"
)

func snapshotOf(t *testing.T, p *state.Proxy) xds.Snapshot {
	all, problems := Build(p)
	require.Empty(t, problems)
	return Snapshot(all)
}

// An Envoy that reconnects keeps its cluster and its endpoints while these are unknown. A new Envoy gets both.
func TestUnknownEndpointsAreProvisional(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/tcp-upstream-client.json")
	target := p.Upstreams[0].Chain.Targets["api.default.default.dc1"]
	sent := func(endpoints []state.Endpoint, versions map[string]string) (types []string) {
		p.Upstreams[0].Endpoints[target.ID] = endpoints
		now := snapshotOf(t, p)
		s := xds.New(true)
		s.Update(now)
		for _, url := range []string{xds.Cluster, xds.Endpoint} {
			_, err := s.Receive(&xds.Request{Type: url, Subscribe: []string{target.Name}, Versions: versions})
			require.NoError(t, err)
		}
		for r := s.Next(0); r != nil; r = s.Next(0) {
			require.Len(t, r.Resources, 1)
			types = append(types, r.Type)
		}
		return types
	}
	both, earlier := []string{xds.Cluster, xds.Endpoint}, map[string]string{target.Name: "earlier"}
	require.Empty(t, sent(nil, earlier))
	require.Equal(t, both, sent(nil, nil))
	require.Equal(t, both, sent([]state.Endpoint{}, earlier))
}

func TestAggregateClusterNamesItsParts(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/tcp-upstream-client.json")
	c := p.Upstreams[0].Chain
	r := c.Nodes[c.StartNode].Resolver
	name := c.Targets[r.Target].Name
	c.Targets["next"] = &entry.ChainTarget{ID: "next", Service: "next", Datacenter: "dc1", Name: "next", SNI: "next"}
	r.SetOrder([]string{r.Target, "next"})
	require.Equal(t, []string{"failover-target~0~" + name, "failover-target~1~" + name},
		snapshotOf(t, p)[xds.Cluster][name].Parts)
}
