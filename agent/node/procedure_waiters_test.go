package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/swim"
)

// next is what a client gets that has one reply to a procedure, and waits for the next.
func (h *host) next(p wire.Procedure, seen uint64, wait time.Duration) *wire.Reply {
	h.c.t.Helper()
	resp := h.ask(&wire.Request{Procedure: p, Seen: seen, Wait: wait})
	require.Equal(h.c.t, wire.OK, resp.Code, resp.Err)
	return resp.Reply
}

// Clients that follow the servers hear of another leader from the servers that remain, wherever they ask.
func TestFollowTheLeader(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"a server", "a client agent"} {
		c := newCluster(t, 3, 1)
		h, old := c.hosts[3], c.boss()
		if at == "a server" {
			h = c.hosts[0]
			if h == old {
				h = c.hosts[1]
			}
		}
		leader := func(r *wire.Reply) string {
			for _, s := range r.Servers {
				if s.Leader {
					return s.Address
				}
			}
			return ""
		}
		now := h.next(&wire.Peers{}, 0, 0)
		require.Equal(t, string(old.cfg.RPCAddr), leader(now), at)
		began := c.now
		require.Equal(t, now, h.next(&wire.Peers{}, now.Version, time.Minute), at)
		require.GreaterOrEqual(t, c.now, began+time.Minute, "%s answers, though nothing has changed", at)
		health := h.next(&wire.AutopilotHealth{}, 0, 0)
		old.crash()
		for now = h.next(&wire.Peers{}, now.Version, time.Hour); leader(now) == ""; {
			now = h.next(&wire.Peers{}, now.Version, time.Hour)
		}
		require.Equal(t, string(c.boss().cfg.RPCAddr), leader(now), at)
		for range health.Health.Servers { // one change may come after the other
			if health = h.next(&wire.AutopilotHealth{}, health.Version, time.Hour); !health.Health.Healthy {
				break
			}
		}
		require.False(t, health.Health.Healthy, at)
	}
}

// A caller that is gone, and one whose time is over, leave nothing behind.
func TestOnlookersGo(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.hosts[0]
	version := h.next(&wire.Peers{}, 0, 0).Version
	h.OnRequest(77, &wire.Request{Procedure: &wire.Peers{}, Seen: version, Wait: time.Hour})
	h.Drain()
	require.Len(t, h.server.replyWaiters.waiting, 1)
	h.OnCancel(77)
	require.Empty(t, h.server.replyWaiters.waiting)
	h.next(&wire.Peers{}, version, time.Second)
	require.Empty(t, h.server.replyWaiters.waiting)
	c.pass(time.Minute)
	require.Equal(t, never, h.server.replyWaiters.at, "the server looks, though nobody waits")
}

// An agent tells those who follow the members when one becomes suspect, long before it counts as failed.
func TestSuspicionIsAChange(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.pass(time.Minute)
	c.hosts[3].crash()
	state := func() swim.State {
		m, _ := c.hosts[0].Member("n3")
		return m.State
	}
	told := c.hosts[0].members
	c.until("it is suspect", func() bool { return state() == swim.StateSuspect })
	require.Greater(t, c.hosts[0].members, told)
	told = c.hosts[0].members
	c.until("it has failed", func() bool { return state() == swim.StateDead })
	require.Greater(t, c.hosts[0].members, told)
}
