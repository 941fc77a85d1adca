package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/swim"
	"concord/transport"
)

// A new agent at the address of a failed member must not adopt the cluster of those that look for that member.
func TestNewAgentAtAFailedMembersAddressStaysFree(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	client.crash()
	c.pass(2 * time.Minute)
	stranger := c.apart(false, func(cfg *Config) { cfg.LAN.Swim.Addr = client.cfg.LAN.Swim.Addr })
	c.pass(2 * time.Minute)
	require.Empty(t, stranger.identity.Pool)

	server.crash()
	server.rejoins()
	c.pass(2 * time.Minute)
	require.Empty(t, stranger.identity.Pool)
	require.Len(t, server.Members(), 1)
}

// An agent was away for so long that nobody remembers it, and other agents of its cluster have the saved addresses.
func TestRejoinThroughASuccessorInTheSameCluster(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	client.crash()
	server.crash()
	server.rebootApart()
	client.files[SavedPeers] = swim.FormatPeers([]swim.Peer{{Name: "retired", ID: "old", Addr: server.cfg.LAN.Swim.Addr}})
	client.rejoins()
	c.pass(time.Second)
	require.Len(t, server.Members(), 2)
}

// rejoins starts a node that has crashed, with its saved members and no seeds.
func (h *host) rejoins() {
	h.cfg.LAN.Swim.Peers = swim.ParsePeers(h.files[SavedPeers])
	h.rebootApart()
	h.Rejoin()
	h.Drain()
}

// While two datacenters are apart, the servers of one are replaced. Gossip tries to reach only the failed members, by
// name, so their successors are found only through the seed.
func TestWANSeedIsAskedWhenItsDatacenterHasFailed(t *testing.T) {
	t.Parallel()
	withWAN := func(cfg *Config) { cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302) }
	c := newClusterOf(t, 1, 0, withWAN)
	near := c.hosts[0]
	old := c.start(true, func(cfg *Config) { withWAN(cfg); cfg.Datacenter, cfg.Expect = "dc2", 1 })
	require.NoError(t, near.JoinWAN([]netip.AddrPort{old.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
	near.Drain()
	sees := func(h *host) bool {
		m, known := near.wan.Member(wanName(h.cfg.Name, "dc2"))
		return known && m.State.IsLive()
	}
	c.until("the datacenters meet", func() bool { return sees(old) && old.Cluster() != "" })

	c.intercept = func(from, to *host, _ transport.Envelope) bool { return from == near || to == near }
	successor := c.start(true, func(cfg *Config) { withWAN(cfg); cfg.Datacenter = "dc2" })
	c.until("the successor votes", func() bool { return successor.server.config.HasVoter(successor.cfg.Raft.ID) })
	old.leaves()
	successor.crash()
	cfg := successor.cfg
	cfg.WAN.Swim.Addr = old.cfg.WAN.Swim.Addr
	successor.boot(cfg)
	c.until("the old server has failed", func() bool { return !sees(old) })

	c.intercept = nil
	c.until("the datacenters meet again", func() bool { return sees(successor) })
}
