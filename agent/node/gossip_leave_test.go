package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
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

func TestServerThatLeavesStaysUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(stays *host) (heal func()){
		"down":       func(h *host) func() { h.crash(); return h.restart },
		"paused":     func(h *host) func() { h.paused = true; return h.resume },
		"stuck disk": func(h *host) func() { h.stuck = true; return h.mendStorage },
		"cut off": func(h *host) func() {
			h.c.intercept = func(_, _ *host, _ transport.Envelope) bool { return true }
			return func() { h.c.intercept = nil }
		},
	} {
		for _, role := range []string{"leader", "follower", "nonvoter"} {
			if role == "nonvoter" && name != "stuck disk" {
				continue // the only voter does not wait for a silent one
			}
			t.Run(role+" "+name, func(t *testing.T) {
				t.Parallel()
				c, stays := pairWith(t, role)
				leaver, left, heal := c.besides(stays)[0], false, fault(stays)
				if role == "nonvoter" {
					c.pass(5 * time.Second)
				}
				var overdue error
				leaver.Leave(func() { left = true })
				leaver.OnLeaveOverdue(func(err error) { overdue = err })
				c.pass(16 * time.Second)
				require.False(t, left)
				require.ErrorIs(t, overdue, ErrVoteNeeded)
				heal()
				c.until("it has left", func() bool { return left })
				leaver.crash()
				require.True(t, stays.put("a").Result.OK)
			})
		}
	}
}

// pairWith returns a cluster of two servers, and the one that has a role.
func pairWith(t *testing.T, role string) (*cluster, *host) {
	if role == "nonvoter" {
		c := newIdleCluster(t, 1)
		added := c.start(true, defaultTiming)
		c.pass(2 * time.Second)
		return c, added
	}
	c := newIdleCluster(t, 2)
	if role == "leader" {
		return c, c.boss()
	}
	return c, c.besides(c.boss())[0]
}

func TestAllServersLeaveTogether(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{2, 3, 5} {
		for _, gap := range []time.Duration{0, 300 * time.Millisecond, 2 * time.Second} {
			c := newIdleCluster(t, servers)
			running := servers
			for _, h := range c.hosts {
				require.NoError(t, h.MayLeave())
				h.Leave(func() { h.crash(); running-- })
				h.OnLeaveOverdue(func(err error) { t.Error(servers, gap, err) })
				h.Drain()
				c.pass(gap)
			}
			for end := c.now + 15*time.Second; running > 0; c.step() {
				require.Less(t, c.now, end)
			}
		}
	}
}

func TestServerLeavesAClusterThatHasNoQuorumAnyway(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	c.hosts[1].crash()
	c.hosts[2].crash()
	c.pass(truthTime)
	require.NoError(t, c.hosts[0].MayLeave())
	c.hosts[0].leaves()
}

func TestLeaveNoticesAServerThatHasJustFailed(t *testing.T) {
	t.Parallel()
	for _, fail := range []func(*host){(*host).crash, func(h *host) { h.paused = true }} {
		c, follower := shippedCluster(t, func(*Config) {})
		leaver, checked := c.boss(), false
		fail(follower)
		leaver.RecheckServers(func() { checked = true })
		c.until("the servers are checked", func() bool { return checked })
		require.ErrorIs(t, leaver.MayLeave(), ErrVoteNeeded)
	}
}

func TestAFollowerMayLeaveIfOnlyItMissesAnother(t *testing.T) {
	t.Parallel()
	c, leaver := shippedCluster(t, func(*Config) {})
	for _, other := range c.hosts {
		if other != leaver && other != c.boss() {
			c.cutPort(leaver, other)
			c.pass(12 * time.Second)
			require.NoError(t, leaver.MayLeave())
			c.cutPort(other, c.hosts...)
			c.pass(8 * time.Second)
			require.ErrorIs(t, leaver.MayLeave(), ErrVoteNeeded)
		}
	}
}

// The servers that leave skip MayLeave, as if the fault had come just after it.
func TestLeaderKeepsADepartingVoterThatItNeeds(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*host){"crash": (*host).crash, "disk": func(h *host) { h.stuck = true }} {
		for _, servers := range []int{3, 5} {
			t.Run(fmt.Sprint(name, servers), func(t *testing.T) {
				c := newIdleCluster(t, servers)
				leader := c.boss()
				followers := c.besides(leader)
				fail(followers[0])
				for _, h := range followers[1:] {
					h.Leave(h.crash)
					h.Drain()
				}
				c.pass(time.Minute)
				require.Equal(t, wire.OK, leader.put("a").Code)
				if name == "disk" {
					followers[0].mendStorage()
				}
				c.until("they have left", func() bool {
					return !slices.ContainsFunc(followers[1:], func(h *host) bool { return !h.down })
				})
				require.Equal(t, wire.OK, leader.put("b").Code)
			})
		}
	}
}

// An earlier release exits whether it is removed or not, and so does a server after a signal.
func TestRestartBringsTheQuorumBackBesideAHungDisk(t *testing.T) {
	t.Parallel()
	for _, leaves := range []bool{true, false} {
		t.Run(fmt.Sprint("leaves=", leaves), func(t *testing.T) {
			c := newIdleCluster(t, 3)
			leader := c.boss()
			hung, gone := c.besides(leader)[0], c.besides(leader)[1]
			if hung.stuck = true; leaves {
				gone.Leave(func() {})
				gone.Drain()
				c.pass(5 * time.Second)
			}
			gone.crash()
			c.pass(time.Minute)
			gone.restart()
			c.pass(30 * time.Second)
			require.Equal(t, wire.OK, leader.put("a").Code)
		})
	}
}
