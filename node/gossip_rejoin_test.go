package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/swim"
	"concord/transport"
)

// The node tries its seeds again, some time after the first attempt.
func TestSeedsAreRemembered(t *testing.T) {
	t.Parallel()
	a, b := netip.MustParseAddrPort("10.1.0.1:8301"), netip.MustParseAddrPort("10.1.0.2:8301")
	s := seeds{at: never}
	s.remember(time.Second, nil)
	require.Equal(t, never, s.at)
	s.remember(time.Second, []netip.AddrPort{a})
	s.remember(time.Minute, []netip.AddrPort{a, b})
	require.Equal(t, time.Second+rejoinInterval, s.at)
	require.Equal(t, []netip.AddrPort{a, b}, s.addrs)
}

// The node asks one seed at a time, and only those that are no members.
func TestSeedsAreAskedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	h := c.hosts[0]
	a, b := netip.MustParseAddrPort("10.9.0.1:8301"), netip.MustParseAddrPort("10.9.0.2:8301")
	h.lan.seeds = seeds{addrs: []netip.AddrPort{a, c.hosts[1].cfg.LAN.Swim.Addr, b}}
	asked := func() (to []netip.AddrPort) {
		h.lan.seeds.at = h.now
		h.rejoinTick(h.lan)
		for _, s := range h.lan.Output().Sends {
			to = append(to, s.To)
		}
		return to
	}
	h.lan.Output()
	require.Equal(t, []netip.AddrPort{a}, asked())
	require.Greater(t, h.lan.seeds.at, h.now)
	require.Equal(t, []netip.AddrPort{b}, asked())
	require.Equal(t, []netip.AddrPort{a}, asked())
	h.lan.seeds.at = h.now + 1
	h.rejoinTick(h.lan)
	require.Equal(t, h.now+1, h.lan.seeds.at, "it is not time yet")
	h.leave.phase = left
	require.Empty(t, asked())
	require.Equal(t, never, h.lan.seeds.at)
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
