package node

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/swim"
)

// Only servers get into the WAN pool. There, their names end in their datacenter.
func TestWhoGetsIntoTheWANPool(t *testing.T) {
	t.Parallel()
	n := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.Datacenter = "here" }).hosts[0]
	for name, c := range map[string]struct {
		role, member string
		ok           bool
	}{
		"a server":            {roleServer, "a.dc1", true},
		"a client":            {roleClient, "a.dc1", false},
		"without a name":      {roleServer, ".dc1", false},
		"another datacenter":  {roleServer, "a.dc2", false},
		"without datacenter":  {roleServer, "a", false},
		"a name with a point": {roleServer, "a.b.dc1", true},
	} {
		u := swim.Update{Name: c.member, Tags: map[string]string{tagRole: c.role, tagDatacenter: "dc1"}}
		require.Equal(t, c.ok, n.refuseFromWAN(&u) == nil, name)
	}
}

// Agents of another datacenter or cluster stay out of the LAN pool.
func TestWhoGetsIntoTheLANPool(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	server, client := c.hosts[0], c.hosts[1]
	own := server.server.config.Cluster
	require.NotEmpty(t, own)
	c.until("the client knows the cluster", func() bool { return string(client.Cluster()) == own })
	for _, m := range []struct {
		datacenter, cluster string
		server, client      bool
	}{{"dc1", own, true, true}, {"dc1", "", true, true}, {"dc1", "other", false, false}, {"dc2", own, false, false}} {
		u := swim.Update{Name: "n9", Tags: map[string]string{tagDatacenter: m.datacenter, TagCluster: m.cluster}}
		require.Equal(t, m.server, server.refuseFromLAN(&u) == nil, "%+v", m)
		require.Equal(t, m.client, client.refuseFromLAN(&u) == nil, "%+v", m)
	}
}

// With allowed networks, members elsewhere stay out.
func TestAllowedNetworks(t *testing.T) {
	t.Parallel()
	near := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00::/8")}
	n := newClusterOf(t, 1, 0, func(cfg *Config) {
		cfg.AllowedLAN, cfg.AllowedWAN, cfg.WAN.Swim.Addr = near, near, netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
	}).hosts[0]
	for addr, ok := range map[string]bool{"10.1.2.3": true, "fd00::1": true, "192.0.2.1": false} {
		u := swim.Update{Name: "a.dc1", Addr: netip.AddrPortFrom(netip.MustParseAddr(addr), 1),
			Tags: map[string]string{tagRole: roleServer, tagDatacenter: "dc1", TagCluster: string(n.Cluster())}}
		require.Equal(t, ok, n.refuseFromLAN(&u) == nil, addr)
		require.Equal(t, ok, n.refuseFromWAN(&u) == nil, addr)
	}
}

// Servers bring each other into the WAN pool, and ask those again that did not come.
func TestServersFloodTheWANPool(t *testing.T) {
	t.Parallel()
	wan := func(cfg *Config) {
		if cfg.Server {
			cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
		}
	}
	c := newClusterOf(t, 3, 1, wan)
	require.Nil(t, c.hosts[3].WANMembers())
	c.until("all servers are in it", func() bool {
		for _, h := range c.hosts[:3] {
			if len(h.WANMembers()) != 3 || len(h.flood.missing()) != 0 {
				return false
			}
		}
		return true
	})
	h := c.hosts[0]
	late := c.start(true, func(cfg *Config) {}) // without a WAN pool
	late.cfg.WAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.5:8302")
	c.until("it is known", func() bool { _, known := h.Member("n4"); return known })
	require.Empty(t, h.flood.missing())
	require.NoError(t, late.lan.SetTags(late.now, late.cfg.tags()))
	late.Drain()
	c.until("it is missed", func() bool { return len(h.flood.missing()) == 1 })
	require.Equal(t, []netip.AddrPort{late.cfg.WAN.Swim.Addr}, h.flood.missing())
	c.until("it was asked", func() bool { return h.flood.asked[late.cfg.WAN.Swim.Addr] })
	require.InDelta(t, h.now+floodInterval, h.flood.at, float64(floodInterval))
}

// Two datacenters derive their node IDs from the same host names.
func TestNodeIDsRepeatInAnotherDatacenter(t *testing.T) {
	t.Parallel()
	wan := func(cfg *Config) { cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302) }
	c := newClusterOf(t, 1, 0, wan)
	here := c.hosts[0]
	there := c.start(true, func(cfg *Config) {
		cfg.ID, cfg.Name, cfg.Datacenter, cfg.Expect = here.cfg.ID, here.cfg.Name, "dc2", 1
		wan(cfg)
	})
	var results []error
	there.JoinWAN([]netip.AddrPort{here.cfg.WAN.Swim.Addr}, func(r swim.JoinResult) { results = append(results, r.Err) })
	there.Drain()
	c.until("they are federated", func() bool { return len(here.WANMembers()) == 2 && len(there.WANMembers()) == 2 })
	require.Equal(t, []error{nil}, results)

	stranger := swim.Update{Name: "n9.dc1", ID: "shared",
		Tags: map[string]string{tagRole: roleServer, tagDatacenter: "dc1", TagCluster: "other"}}
	require.Error(t, here.refuseFromWAN(&stranger))
	require.True(t, here.federation.isStranger(&swim.Update{Name: "n9.dc1", ID: "shared"}))
	require.False(t, here.federation.isStranger(&swim.Update{Name: "n9.dc2", ID: "shared"}))
}
