package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func TestRangesNeedAllServers(t *testing.T) {
	t.Parallel()
	wanted := catalog.VirtualRanges{IPv4: "198.18.0.0/16"}
	c := newClusterOf(t, 3, 0, func(cfg *Config) {
		if cfg.VirtualRanges = wanted; cfg.Name == "n2" {
			cfg.VirtualRanges.IPv4 = "198.19.0.0/16"
		}
	})
	stored := func() string {
		resp := c.hosts[0].ask(&wire.Request{Read: &wire.Read{Query: &catalog.VirtualRangesQuery{}}})
		require.Equal(t, wire.OK, resp.Code)
		return resp.Answer.Value.([]string)[0]
	}
	c.pass(time.Minute)
	require.Empty(t, stored())
	require.True(t, c.boss().said("server: the virtual IP ranges stay unchanged until all servers have the "+
		"same connect.virtual_ip_cidr_v4 and connect.virtual_ip_cidr_v6"))
	c.hosts[2].crash()
	c.hosts[2].cfg.VirtualRanges = wanted
	c.hosts[2].restart()
	c.pass(time.Minute)
	require.Equal(t, wanted.IPv4, stored())
}

func TestAFamilyWithoutASettingKeepsItsRange(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.VirtualRanges.IPv6 = "fd12::/96" })
	restored := &catalog.SetVirtualRanges{Ranges: catalog.VirtualRanges{IPv4: "10.99.0.0/16"}}
	require.Equal(t, wire.OK, c.hosts[0].ask(&wire.Request{Command: wire.AppendCommand(nil, restored)}).Code)
	c.pass(time.Minute)
	resp := c.hosts[0].ask(&wire.Request{Read: &wire.Read{Query: &catalog.VirtualRangesQuery{}}})
	require.Equal(t, []string{"10.99.0.0/16", "fd12::/96"}, resp.Answer.Value)
}
