package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A service trusts a peer only while the chain of an exported service leads that peer to it.
func TestTargetsOfExportedChainsTrustPeers(t *testing.T) {
	t.Parallel()
	m, i := newMachine(), uint64(0)
	apply := func(c Command) {
		i++
		r, _ := m.apply(t, i, c)
		require.Empty(t, r.Err)
	}
	apply(&WritePeering{Peering{ID: idA, Name: "west", State: PeeringActive, PeerServerAddresses: []string{"lb:443"}}})
	apply(&WriteTrust{idA, Trust{Peer: "west", Domain: "west.consul", Roots: []string{"PEM"}}})
	apply(written(kindExported, "default", `"Services":[{"Name":"api","Consumers":[{"Peer":"west"}]}]`))
	ask := func(service string) Answer { return m.run(t, &TrustQuery{Service: service, Datacenter: "dc1"}) }
	before := ask("next")
	require.Empty(t, before.Value)

	apply(written("service-resolver", "api", `"Redirect":{"Service":"alias"}`))
	apply(written("service-resolver", "alias", `"Redirect":{"Service":"next"}`))
	apply(written("service-resolver", "next", `"Failover":{"*":{"Targets":[{"Service":"spare","Datacenter":"dc1"},
		{"Service":"far","Datacenter":"dc2"},{"Service":"foreign","Peer":"north"}]}}`))
	apply(written("service-resolver", "private", `"Redirect":{"Service":"db"}`))
	require.Greater(t, ask("next").Index, before.Index)
	for service, peers := range map[string]int{"api": 1, "NEXT": 1, "spare": 1, "alias": 0, "far": 0, "foreign": 0, "db": 0} {
		require.Len(t, ask(service).Value, peers, service)
	}
	apply(&DeleteConfigEntry{Kind: "service-resolver", Name: "api"})
	require.Empty(t, ask("next").Value)

	accepted := m.run(t, &PeeringsQuery{}).Value.([]*Peering)[0]
	require.Equal(t, []string{"PEM"}, accepted.PeerCAPems)
	require.Empty(t, accepted.PeerServerAddresses, "they are those of this cluster")
}
