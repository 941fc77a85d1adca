package duty

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyHealthyNodesOfAgentsAreProbed(t *testing.T) {
	t.Parallel()
	for names, probed := range map[string]int{"by-agent": 1, "": 0, "by-agent no-id": 0, "by-agent no-check": 0,
		"by-agent critical": 0, "by-agent foreign-record": 0} {
		s := newScene(0).with(names)
		s.pass()
		require.Len(t, s.expected, probed, names)
		s.Reconciler.Follow()
		require.Empty(t, s.expected, "a later term gathers its own evidence")
	}
}

func TestOnlyAddressesOfPossibleMembersAreProbed(t *testing.T) {
	t.Parallel()
	probed := func(address string, change func(*Config)) bool {
		s := newScene(0).with("by-agent")
		s.nodes[0].Address = address
		change(&s.Config)
		s.pass()
		return len(s.expected) > 0
	}
	for _, address := range []string{"db.example", "127.0.0.2", "::ffff:127.0.0.2", "169.254.0.9", "224.0.0.1", "::"} {
		require.False(t, probed(address, func(*Config) {}), address)
	}
	require.True(t, probed("127.0.0.2", func(c *Config) { c.Host = netip.MustParseAddr("127.0.0.1") }))
	narrow := func(c *Config) { c.AllowedLAN = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")} }
	require.True(t, probed("10.1.0.2", narrow))
	require.False(t, probed("10.2.0.2", narrow))
}
