package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// idleAfterWrite is a cluster whose last write was a moment ago, and one of its followers.
func idleAfterWrite(t *testing.T) (c *cluster, follower *host) {
	t.Parallel()
	c = newCluster(t, 3, 0)
	c.pass(20 * time.Second)
	require.Empty(t, c.boss().put("a").Err)
	c.pass(1500 * time.Millisecond)
	if c.hosts[0] == c.boss() {
		return c, c.hosts[1]
	}
	return c, c.hosts[0]
}

func (c *cluster) losePower(d time.Duration) {
	for _, h := range c.hosts {
		h.crash()
	}
	c.events, c.now = nil, c.now+d
}

func (h *host) staleNodes() *wire.Response {
	return h.ask(&wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}})
}

func TestLoneSurvivorServesWithItsTrueAge(t *testing.T) {
	c, _ := idleAfterWrite(t)
	applied := c.boss().server.applied
	c.pass(1500 * time.Millisecond)
	failed := c.now
	for _, h := range append(c.hosts, c.hosts...) { // a second power failure changes nothing
		c.losePower(time.Hour)
		h.restart()
		c.pass(h.cfg.HoldTimeout / 2)
		resp := h.staleNodes()
		require.Empty(t, resp.Err)
		require.GreaterOrEqual(t, resp.Applied, applied)
		require.False(t, resp.KnownLeader)
		require.InDelta(t, c.now-failed+time.Second, resp.LastContact, float64(1500*time.Millisecond))
		require.Equal(t, h.server.stateAge(), h.server.view.Age(c.now))
	}
	c.ahead -= 24 * time.Hour
	require.Equal(t, forward.UnknownAge, c.hosts[2].staleNodes().LastContact, "its clock is before the mark")
}

func TestSurvivorWithoutMarkWaits(t *testing.T) {
	c, h := idleAfterWrite(t)
	c.losePower(time.Hour)
	require.NoError(t, h.logs.Remove("log/COMMIT"))
	h.restart()
	c.pass(time.Minute)
	require.Equal(t, forward.NoLeader().Err, h.staleNodes().Err)
}

func TestSurvivorThatWasBehindWaits(t *testing.T) {
	c, h := idleAfterWrite(t)
	c.intercept = func(_, to *host, e transport.Envelope) bool {
		m, err := wire.DecodeRaft(e.Payload)
		return to == h && e.Class == transport.Raft && err == nil && len(m.Entries) > 0
	}
	require.Empty(t, c.boss().put("b").Err)
	c.pass(2 * forward.MaxAge)
	c.losePower(time.Second)
	h.restart()
	c.pass(time.Minute)
	require.Equal(t, forward.NoLeader().Err, h.staleNodes().Err)
}

// Its whole log is known to be committed, but the others may have revoked a token since.
func TestMarkServesNothingBesideALeader(t *testing.T) {
	c, h := idleAfterWrite(t)
	c.until("all is marked", func() bool { return h.log.Mark().Committed.Index == h.log.State().LastIndex })
	h.crash()
	require.Empty(t, c.boss().put("b").Err)
	applied := c.boss().server.applied
	c.intercept = func(_, to *host, e transport.Envelope) bool { return to == h && e.Class == transport.Raft }
	h.restart()
	for end := c.now + 3*h.cfg.HoldTimeout; c.now < end; c.step() {
		require.False(t, h.server.view.Replayed)
	}
	c.intercept = nil
	c.until("it serves", func() bool { return h.server.view.Replayed })
	require.GreaterOrEqual(t, h.server.applied, applied)

	c.pass(3 * time.Second)
	h.crash()
	h.restart()
	c.pass(3 * time.Second)
	require.True(t, h.server.view.Replayed, "it needs no new entry for that")
}

func TestSurvivorTellsThatItLacksTheEndOfItsLog(t *testing.T) {
	for name, want := range map[string]wire.Reason{"idle": 0, "busy": wire.ReasonIncomplete} {
		t.Run(name, func(t *testing.T) {
			c, h := idleAfterWrite(t)
			c.until("all is marked", func() bool { return h.log.Mark().Committed.Index == h.log.State().LastIndex })
			if name == "busy" {
				c.boss().put("b")
			}
			c.losePower(0)
			h.restart()
			c.pass(time.Minute)
			resp := h.staleNodes()
			require.Empty(t, resp.Err)
			require.Equal(t, want, resp.Reason)
			require.Equal(t, want, h.server.view.Response(&wire.Read{Consistency: wire.Stale}, c.now).Reason)
		})
	}
}
