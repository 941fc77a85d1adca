package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

func dropLANGossip(_, _ *host, e transport.Envelope) bool {
	return e.Class == transport.Gossip || e.Class == transport.GossipStream
}

// Gossip tells of a departure only for a moment. If the other of two servers misses that, it must still remove the one
// that leaves, because it needs that one's vote to do so.
func TestOneOfTwoLeavesWhileTheOtherRestarts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 0)
	stays, leaver, left := c.boss(), c.hosts[0], false
	if leaver == stays {
		leaver = c.hosts[1]
	}
	leaver.Leave(func() { left = true })
	stays.crash()
	leaver.Drain()
	c.until("gossip has ended", leaver.gossipLeft)
	c.intercept = dropLANGossip
	stays.restart()
	c.until("it has left", func() bool { return left })
	leaver.crash()
	require.Len(t, stays.server.config.Servers, 1)
	require.True(t, stays.put("a").Result.OK)
}

func TestOneOfTwoStaysIfOnlyItsGossipFails(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 0)
	c.intercept = dropLANGossip
	c.boss().restart()
	c.pass(30 * time.Second)
	require.Equal(t, 2, c.boss().server.config.Voters())
}
