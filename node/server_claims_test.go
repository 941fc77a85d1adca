package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/raft"
	"concord/swim"
)

// In a closed cluster a member is a server only if it proves that where it says that it is.
func TestServersProveWhoTheyAre(t *testing.T) {
	t.Parallel()
	closed := func(cfg *Config) { cfg.Closed = true }
	c := newClusterOf(t, 3, 1, closed)
	rogue := c.start(true, closed)
	rogue.bare = true
	c.until("all have met it", func() bool {
		for _, h := range c.hosts[:4] {
			if m, known := h.Member(rogue.cfg.Name); !known || m.State != swim.StateAlive {
				return false
			}
		}
		return c.boss().said("has not authenticated with a server certificate")
	})
	c.pass(time.Minute)
	in := func() bool {
		st, _ := c.boss().RaftStatus()
		_, in := st.Config.Server(raft.ID(rogue.cfg.ID))
		return in
	}
	require.False(t, in())
	require.NotContains(t, c.passing(), rogue.cfg.Name)
	require.Len(t, c.boss().servers(), 3)

	rogue.bare = false // it has got its certificate
	c.until("it is a server", func() bool { return in() && len(c.passing()) == 5 })
}

// Members make up servers without end. Each claim is asked about once in a while, and the memory has a bound.
func TestClaimsOfServersAreBounded(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.Closed = true })
	v := c.boss().server.claims
	for i := range 2 * maxClaims {
		require.Equal(t, unproven, v.of(serverClaim{id: string(rune('a' + i)), addr: "10.9.9.9:8300"}))
	}
	require.Len(t, v.claims, maxClaims)
	c.pass(2 * claimRetry)
	require.Empty(t, v.claims)
}

// In a closed cluster gossip only says whether a node lives at the address that the node itself has registered.
func TestGossipMovesNoNode(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 1, func(cfg *Config) { cfg.Closed = true })
	r := c.boss().server.reconcile
	m, _ := c.boss().Member("n1")
	at := func(id, address string) *catalog.Node { return &catalog.Node{ID: id, Node: "n1", Address: address} }
	for name, x := range map[string]struct {
		node           *catalog.Node
		lives, another bool
	}{
		"the node itself": {at(m.ID, "10.1.0.2"), true, false}, "unknown": {nil, false, false},
		"another address": {at(m.ID, "10.9.9.9"), false, true}, "another node": {at("other", "10.1.0.2"), false, true},
		"a node without agent": {at("", "10.1.0.2"), false, false},
	} {
		reg := newMemberRecords()
		if x.node != nil {
			reg.nodes["n1"] = x.node
		}
		require.Equal(t, x.lives, r.missing(m, reg) != nil, name)
		reg.checks["n1"] = serfCheck("n1", catalog.HealthPassing, "")
		require.Equal(t, x.another, r.evictNamesakes(leadershipOf(c.boss().Node), reg), name)
	}
}
