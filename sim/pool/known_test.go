package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/known"
)

// Behind a new firewall, a member hears of a suspicion only from those that it pings. In this seed it pings one member
// before its guard's verdict, and gossip has missed just that one. A change of swim or of the trial may end the seed's
// failure without fixing the bug: then search for another seed, with `sim gossip -seeds`.
func TestFirewallWhileGossipMissesAMember(t *testing.T) {
	t.Parallel()
	r := Run(373061649000031, nil)
	known.Bug(t, "firewall-fails-member", "n00004 takes n00008 for dead, which is well", func(t require.TestingT) {
		require.NoError(t, r.Err())
	})
}
