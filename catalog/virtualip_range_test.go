package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
	"concord/catalog/level"
)

func TestVirtualRanges(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(10)
	do := func(c Command) {
		index++
		result, _ := m.apply(t, index, c)
		require.Empty(t, result.Err)
	}
	addresses := func(service string) []string {
		chain, err := m.run(t, &ChainQuery{Service: service}).Value.(*CompiledChain).Unfold()
		require.NoError(t, err)
		return append([]string{chain.AutoVirtualIPs[0], chain.InIPv6(chain.AutoVirtualIPs[0])}, chain.ManualVirtualIPs...)
	}
	native := withService("n", "web")
	native.Service.Connect.Native = true
	do(native)
	do(written("service-resolver", "db", `"ConnectTimeout":"1s"`))
	do(&AssignAddresses{Service: "db", Addresses: []string{"10.0.0.1"}})
	require.Equal(t, []string{"240.0.0.1", "fd63:6f6e:636f::f000:1"}, addresses("web"))

	do(&SetVirtualRanges{VirtualRanges{"10.0.0.0/30", "fd12::/64"}})
	require.Equal(t, []string{"10.0.0.0/30", "fd12::/64"}, m.run(t, &VirtualRangesQuery{}).Value)
	require.Equal(t, []string{"10.0.0.2", "fd12::a00:2", "10.0.0.1"}, addresses("db"))
	require.Equal(t, []string{"10.0.0.3", "fd12::a00:3"}, addresses("web"))
	web := m.run(t, &HealthServiceQuery{Service: "web"}).Value.([]*CheckServiceNode)[0].Service
	require.Equal(t, "10.0.0.3", web.TaggedAddresses[VirtualAddress].Address)
	require.Equal(t, index, web.ModifyIndex)
	do(written("service-resolver", "late", `"ConnectTimeout":"1s"`))
	require.Equal(t, "240.0.0.1", addresses("late")[0], "the range is full")

	do(&SetVirtualRanges{VirtualRanges{IPv4: "10.0.0.0/8"}})
	require.Equal(t, "10.0.0.3", addresses("web")[0], "it is in the new range, too")
	require.Equal(t, "10.0.0.4", addresses("late")[0])

	for _, bad := range []VirtualRanges{{IPv4: "x"}, {IPv4: "10.0.0.1/8"}, {IPv4: "10.0.0.0/32"}, {IPv4: "fd12::/16"},
		{IPv4: "127.1.0.0/16"}, {IPv6: "10.0.0.0/8"}, {IPv6: "fd12::/127"}, {IPv6: "::ffff:0:0/96"}} {
		require.ErrorContains(t, bad.Validate(), "connect.virtual_ip_cidr_v", bad)
	}
}

// A restore may number the addresses from 240.0.0.0, before the leader sets the configured range.
func TestANewRangeKeepsTheDistances(t *testing.T) {
	t.Parallel()
	for format, want := range map[uint8][]string{
		level.Concord7: {"10.99.0.3", "10.99.0.2", "10.99.0.1"},
		level.Concord8: {"10.99.0.1", "10.99.0.2", "10.99.0.3"},
	} {
		m, names := newMachine(), []string{"web", "db", "api"}
		for i, name := range names {
			m.applyAt(t, format, uint64(10+i), written("service-defaults", name, `"Protocol":"tcp"`))
		}
		m.applyAt(t, format, 20, &SetVirtualRanges{VirtualRanges{IPv4: "10.99.0.0/16"}})
		for i, name := range names {
			chain, err := m.run(t, &ChainQuery{Service: name}).Value.(*CompiledChain).Unfold()
			require.NoError(t, err)
			require.Equal(t, want[i:i+1], chain.AutoVirtualIPs)
		}
	}
}

func TestTwins(t *testing.T) {
	t.Parallel()
	inherited := &AddressPlan{InheritedIPv6: "fd12::ffff:0:0"}
	for _, c := range []struct {
		plan       *AddressPlan
		ipv4, twin string
	}{
		{&AddressPlan{}, "240.0.1.2", "fd63:6f6e:636f::f000:102"},
		{&AddressPlan{VirtualRanges: VirtualRanges{"10.1.0.0/16", "fd12::/96"}}, "10.1.1.2", "fd12::a01:102"},
		{&AddressPlan{VirtualRanges: VirtualRanges{"10.1.0.0/16", "fd12::/112"}}, "10.1.1.2", "fd12::102"},
		{inherited, "240.0.1.2", "fd12::ffff:0:102"},
		{inherited.with(VirtualRanges{"10.1.0.0/16", "fd12::/112"}), "10.1.1.2", "fd12::ffff:0:102"},
		{inherited.with(VirtualRanges{IPv6: "fd13::/64"}), "240.0.1.2", "fd13::f000:102"},
	} {
		var chain entry.Chain
		c.plan.addTwins(&chain)
		require.Equal(t, c.twin, chain.InIPv6(c.ipv4))
	}
}
