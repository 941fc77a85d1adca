package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// restingCluster is a cluster at rest, with the default timing.
func restingCluster(t *testing.T, servers, clients int) *cluster {
	c := newClusterOf(t, servers, clients, func(cfg *Config) { cfg.Raft = RaftTiming(DefaultRaftMultiplier) })
	c.until("all servers vote", func() bool { return c.boss().server.config.Voters() == servers })
	c.pass(5 * time.Second)
	return c
}

// pause stops some hosts for a while, and then lets the cluster run for a second.
func (c *cluster) pause(d time.Duration, hosts ...*host) {
	for _, h := range hosts {
		h.paused = true
	}
	if len(hosts) == len(c.hosts) {
		c.now += d
	} else {
		c.pass(d)
	}
	for _, h := range hosts {
		h.resume()
	}
	c.pass(time.Second)
}

// failover pauses the leader for good, and returns the time until a follower has written.
func (c *cluster) failover() time.Duration {
	follower, began := c.follower(), c.now
	c.boss().paused = true
	require.Equal(c.t, wire.OK, follower.put("k").Code)
	return c.now - began
}

func TestVanishedLeaderIsReplacedEarly(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{3, 5} {
		c := restingCluster(t, servers, 0)
		for range 3 {
			old := c.boss()
			require.Less(t, c.failover(), 2*time.Second)
			old.resume()
			c.pass(time.Second)
		}
	}
}

// Each of these ends before an election timeout, and causes no election.
func TestSilencesThatCauseNoElection(t *testing.T) {
	t.Parallel()
	const long = 2400 * time.Millisecond
	lose := func(c *cluster, lost func(from, to *host, e transport.Envelope) bool) {
		c.intercept = lost
		c.pass(long)
	}
	for name, trouble := range map[string]func(*cluster, *host){
		"a short pause": func(c *cluster, leader *host) { c.pause(1400*time.Millisecond, leader) },
		"a starved leader": func(c *cluster, leader *host) {
			c.pause(800*time.Millisecond, leader)
			c.pass(20 * time.Second)
			c.pause(long, leader)
		},
		"all pause": func(c *cluster, _ *host) { c.pause(long, c.hosts...) },
		"connections stall": func(c *cluster, _ *host) {
			lose(c, func(_, _ *host, e transport.Envelope) bool { return !e.Class.Datagram() })
		},
		"only a client agent reaches the leader": func(c *cluster, leader *host) {
			lose(c, func(from, to *host, _ transport.Envelope) bool {
				return from == leader && to.cfg.Server || to == leader && from.cfg.Server
			})
		},
		"the network is down": func(c *cluster, _ *host) {
			lose(c, func(_, _ *host, _ transport.Envelope) bool { return true })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := restingCluster(t, 3, 1)
			leader := c.boss()
			term := leader.server.term
			trouble(c, leader)
			require.False(t, slices.ContainsFunc(c.hosts[:3], func(h *host) bool { return h.server.role == raft.PreCandidate }))
			c.intercept = nil
			c.pass(5 * time.Second)
			require.Equal(t, term, c.boss().server.term)
		})
	}
}

func TestToleranceForASlowLeaderEnds(t *testing.T) {
	t.Parallel()
	c := restingCluster(t, 3, 0)
	c.pause(500*time.Millisecond, c.boss())
	c.pass(3 * time.Minute)
	require.Less(t, c.failover(), 2*time.Second)
}
