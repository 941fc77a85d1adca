package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// The remedy for lost data is a recovery, which would replace a working cluster.
func TestClosedServerPortIsNoLossOfData(t *testing.T) {
	t.Parallel()
	t.Run("at a new server", func(t *testing.T) {
		c := newCluster(t, 1, 0)
		c.intercept = func(_, _ *host, e transport.Envelope) bool { return e.Class == transport.Raft }
		newcomer := c.start(true, func(*Config) {})
		c.pass(time.Minute)
		require.Contains(t, newcomer.Blocker().Cause, "waits to be added")
		newcomer.cfg.Affiliation.Cluster = c.boss().Cluster()
		require.Equal(t, DataLost, newcomer.Blocker().Kind, "one that remembers the cluster has lost its data")
	})
	t.Run("at the only server that has formed the cluster", func(t *testing.T) {
		c := &cluster{t: t, now: time.Hour}
		c.intercept = func(_, _ *host, e transport.Envelope) bool { return e.Class == transport.Raft }
		for range 3 {
			c.start(true, func(cfg *Config) { cfg.Expect = 3 })
		}
		c.pass(time.Minute)
		for _, h := range c.hosts {
			require.Equal(t, NoLeader, h.Blocker().Kind, h.Blocker().String())
			require.Contains(t, h.Blocker().Remedy, "port")
		}
	})
}

// Two clusters with one ID, as after a data directory was copied, show only in their logs.
func TestConflictingLogMeansTwoClusters(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	follower := c.follower()
	c.onRaftMessage(func(to *host, m *raft.Message, _ func()) bool {
		if to != follower || m.Type != raft.MsgAppend {
			return false
		}
		m.PrevIndex, m.PrevTerm, m.Entries = 1, m.Term, nil // the first entry is from before any election
		e := transport.Envelope{Class: transport.Raft, Payload: wire.AppendRaft(nil, m)}
		to.later(func() { to.OnMessage(e) })
		return true
	})
	c.pass(10 * time.Second)
	require.Equal(t, TwoClusters, follower.Blocker().Kind)
	require.Len(t, slices.DeleteFunc(slices.Clone(follower.lines), func(l string) bool {
		return !strings.Contains(l, "log conflicts")
	}), 1)

	c.intercept = nil
	c.pass(10 * time.Second)
	require.Zero(t, follower.Blocker())
}
