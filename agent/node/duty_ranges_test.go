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
