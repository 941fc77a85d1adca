package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

// standing is what the leader has of the cluster: the servers of Raft, and the nodes of the catalog with their IDs.
func (c *cluster) standing() string {
	st, _ := c.boss().RaftStatus()
	nodes := map[string]string{}
	for name := range c.serfHealth() {
		nodes[name] = c.idOf(name)
	}
	return fmt.Sprint(st.Config, nodes)
}

// stays checks that nothing changes, through the leader's passes over all members and autopilot's patience.
func (c *cluster) stays(want string) {
	c.t.Helper()
	for range 300 {
		c.pass(500 * time.Millisecond)
		require.Equal(c.t, want, c.standing())
	}
}

// The former names of renamed servers do not come back, and take no server with them when they are found dead.
func TestFormerNamesStayAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	before, _ := c.boss().RaftStatus()
	for i, h := range c.hosts[:3] {
		cfg := h.cfg
		cfg.Name = fmt.Sprint("a", i) // sorts before the former one
		h.crash()
		h.boot(cfg)
		c.until("the catalog has the new name", func() bool { return c.boss() != nil && c.serfHealth()[cfg.Name] != "" })
	}
	c.stays(c.standing())
	require.ElementsMatch(t, []string{"a0", "a1", "a2", "n3"}, c.passing())
	require.Len(t, c.serfHealth(), 4)
	after, _ := c.boss().RaftStatus()
	require.Equal(t, before.Config, after.Config)
}

// In an unencrypted pool, a stranger claims that a server has moved or left, under its own name and under others.
func TestForgedMembersChangeNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	leader, victim, want := c.boss(), c.hosts[0].cfg, c.standing()
	if leader == c.hosts[0] {
		victim = c.hosts[1].cfg
	}
	heard := leader.members
	for _, u := range []swim.Update{
		{State: swim.StateAlive, Name: "a-stranger", ID: victim.ID},
		{State: swim.StateAlive, Name: victim.Name, ID: victim.ID},
		{State: swim.StateAlive, Name: victim.Name, ID: leader.cfg.ID},
		{State: swim.StateAlive, Name: "b-stranger", ID: "00000000-0000-4000-8000-000000000000"},
		{State: swim.StateLeft, Name: victim.Name, ID: victim.ID},
	} {
		u.Addr, u.Incarnation, u.From = netip.MustParseAddrPort("10.6.6.6:1"), 100, u.Name
		u.Tags = map[string]string{"role": "consul", "dc": "dc1", "id": victim.ID, "port": "1", "build": "x"}
		p := swim.Packet{Message: swim.Message{Type: swim.MsgGossip, From: u.Name}, Updates: []*swim.Update{&u}}
		leader.OnMessage(transport.Envelope{From: "10.6.6.6:1", Class: transport.Gossip,
			Payload: wire.AppendPacket(nil, &p)})
		leader.Drain()
	}
	c.stays(want)
	require.Greater(t, leader.members, heard, "the leader's gossip heard none of it")
}

// Machines with the ID or the name of a running one end, and leave no trace.
func TestTwinsChangeNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.pass(10 * time.Second)
	want, original := c.standing(), c.hosts[0].cfg
	for _, name := range []string{"n1", "a-copy", original.Name} {
		copied := c.start(true, func(cfg *Config) { cfg.ID, cfg.Name = original.ID, name })
		c.until("the copy named "+name+" ends", func() bool { return copied.down })
	}
	namesake := c.start(false, func(cfg *Config) { cfg.Name = "n3" })
	c.until("the namesake ends", func() bool { return namesake.down })
	c.stays(want)
	require.Len(t, c.passing(), 4)
}

// A running agent that is forced to leave stays in the catalog.
func TestTheLivingAreNotForcedOut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	want := c.standing()
	for range 3 {
		require.NoError(t, c.boss().ForceLeave("n3", false, false))
		c.boss().Drain()
		c.stays(want)
	}
	require.False(t, c.boss().said("deregistering member"))
}
