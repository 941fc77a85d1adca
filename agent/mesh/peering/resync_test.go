package peering

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine/machinetest"
	"concord/catalog"
)

func (c *cluster) archive() *machinetest.Archive {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, err := machinetest.Save(c.m)
	require.NoError(c.t, err)
	return a
}

func (c *cluster) restore(a *machinetest.Archive) {
	for _, step := range a.Commands(uuid.NewString()) {
		require.Empty(c.t, c.applyText(step).Err)
	}
}

// peered returns two clusters that see a service of each other. West dials.
func peered(t *testing.T, beat time.Duration) (east, west *cluster) {
	east, west = newCluster(t, "east"), newCluster(t, "west")
	for _, c := range []*cluster{east, west} {
		c.stop()
		c.beat = beat
		c.start()
	}
	east.register("e1", "web")
	west.register("w1", "db")
	east.exports("west", "web")
	west.exports("east", "db")
	require.Empty(t, west.establish("east", east.token("west")))
	west.sees("east", "web", "e1")
	east.sees("west", "db", "w1")
	west.trusts("east", "east-id.consul", 1)
	east.trusts("west", "west-id.consul", 1)
	return east, west
}

// Archives have no imported services. Heartbeats are so rare here that no comparison or timeout brings them back.
func TestBothSidesAreRestored(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	first, second := east.archive(), west.archive()
	east.register("e2", "web")
	east.addRoot()
	west.sees("east", "web", "e1", "e2")
	west.trusts("east", "east-id.consul", 2)

	west.restore(second)
	west.sees("east", "web", "e1", "e2")
	west.trusts("east", "east-id.consul", 2)
	east.restore(first)
	east.sees("west", "db", "w1")
	west.sees("east", "web", "e1")
	west.trusts("east", "east-id.consul", 1)
}

// A server shows a certificate of its authority, until a restore brings another one.
func TestRestoredAcceptorHasAnotherCertificate(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	archive := east.archive()
	east.stop()
	rebuilt := newCluster(t, "east")
	east.mu.Lock()
	east.keeper = rebuilt.now() // at the former address
	east.mu.Unlock()
	require.Eventually(t, func() bool {
		k := rebuilt.now()
		k.signing <- struct{}{}
		defer func() { <-k.signing }()
		return k.cert != nil
	}, 20*time.Second, 5*time.Millisecond, "the peer knocks")

	rebuilt.mu.Lock()
	rebuilt.authority = east.authority
	rebuilt.mu.Unlock()
	rebuilt.restore(archive)
	rebuilt.register("e2", "web")
	west.sees("east", "web", "e1", "e2")
}

// Whatever has changed imported records, the periodic comparison repairs them.
func TestImportsAreRepaired(t *testing.T) {
	t.Parallel()
	instances := func(service string) []*catalog.CheckServiceNode {
		return []*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "wrong", Address: "10.0.0.1"},
			Service: &catalog.NodeService{ID: service, Service: service}}}
	}
	for name, wrong := range map[string]catalog.Imported{
		"lost":    {Peer: "east", Service: "web"},
		"changed": {Peer: "east", Service: "web", Instances: instances("web")},
		"stray":   {Peer: "east", Service: "stray", Instances: instances("stray")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, west := peered(t, 50*time.Millisecond)
			p, err := west.now().peering(t.Context(), "east")
			require.NoError(t, err)
			require.True(t, west.apply(&catalog.WriteImported{PeeringID: p.ID, Imported: wrong}).OK)
			west.sees("east", "web", "e1")
			west.sees("east", "stray")
		})
	}
}

// A comparison finds nothing if the state has what was sent, so the connection stays.
func TestEqualImportsAreLeftAlone(t *testing.T) {
	t.Parallel()
	east, west := peered(t, time.Hour)
	east.apply(&catalog.Register{Node: "e2", Address: "10.0.0.2", NodeMeta: map[string]string{"a": "1", "b": "2"},
		Service: &catalog.NodeService{Service: "web", Tags: []string{}, Meta: map[string]string{"c": "3", "d": "4"}},
		Check:   &catalog.HealthCheck{CheckID: "c", Name: "c", Status: catalog.HealthWarning}})
	list, _, err := read[[]*catalog.CheckServiceNode](t.Context(), east.now(), &catalog.ExportQuery{Service: "web"})
	require.NoError(t, err)
	west.sees("east", "web", "e1", "e2")
	sent, err := decode((&frame{Service: &catalog.Imported{Service: "web", Instances: list}}).encode()[4:])
	require.NoError(t, err)
	l, s := &link{k: west.server(t.Context(), true), name: "east"}, &shown{digests: map[string]string{}}
	s.digests["web"] = sent.Service.Sum()
	require.NoError(t, l.compare(t.Context(), s))
	require.False(t, s.compared.IsZero())
}
