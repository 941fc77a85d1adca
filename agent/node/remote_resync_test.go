package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
	"concord/transport"
)

// The new server has the name, ID, address and incarnation of the old one, so all digests of the WAN pool are equal.
func TestDatacenterRebuiltWithItsNodeIDs(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	start := func(dc string, like *host) *host {
		return c.apart(true, func(cfg *Config) {
			if like != nil {
				cfg.Name, cfg.ID, cfg.Address = like.cfg.Name, like.cfg.ID, like.cfg.Address
				cfg.RPCAddr, cfg.LAN.Swim.Addr = like.cfg.RPCAddr, like.cfg.LAN.Swim.Addr
			}
			cfg.Datacenter, cfg.Bootstrap = dc, true
			cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
		})
	}
	join := func(from, to *host) {
		require.NoError(t, from.JoinWAN([]netip.AddrPort{to.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
		from.Drain()
		c.pass(time.Second)
	}
	old, asker := start("dc1", nil), start("dc2", nil)
	c.pass(5 * time.Second)
	join(asker, old)
	c.pass(time.Minute)

	old.crash()
	asker.down = true // paused
	rebuilt, third := start("dc1", old), start("dc3", nil)
	old.cfg.RPCAddr, old.cfg.LAN.Swim.Addr, old.cfg.WAN.Swim.Addr = "", netip.AddrPort{}, netip.AddrPort{}
	c.pass(5 * time.Second)
	join(third, rebuilt)
	c.intercept = func(from, to *host, _ transport.Envelope) bool {
		return from == asker && to == rebuilt || from == rebuilt && to == asker
	}
	asker.down = false
	join(third, asker)
	c.intercept = nil
	c.pass(5 * time.Minute)
	require.Equal(t, old.Cluster(), asker.federation.remote["dc1"].id, "gossip alone does not find the difference")

	write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
	require.Equal(t, wire.OK, asker.ask(&wire.Request{Datacenter: "dc1", Command: wire.AppendCommand(nil, write)}).Code)
	require.True(t, rebuilt.hasKey("k"))
}
