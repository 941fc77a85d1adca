package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/disks"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/store"
)

func (s *states) Fits(store.Store, int) bool {
	if s.full {
		s.refused++
	}
	return !s.full
}

func (s *states) Discard(store.Store) {}

func verified(cfg *Config) {
	cfg.Verification = func() *wire.Verification { return &wire.Verification{Completed: true} }
}

// leaveBehind stops a server until the others have dropped the entries that it needs, also from their caches.
func (c *cluster) leaveBehind(behind *host) {
	behind.crash()
	c.pass(time.Minute)
	for i := range 40 {
		require.Empty(c.t, c.boss().put(fmt.Sprint("missed", i)).Err)
	}
	for _, h := range c.besides(behind) {
		for h.crash(); c.event(); {
		}
		h.restart()
	}
	c.pass(30 * time.Second)
}

func withFullFollower(t *testing.T, configure func(*Config)) (c *cluster, full, other *host) {
	c, _, full, _ = withShortLogs(t, func(cfg *Config) {
		cfg.Autopilot = autopilot.DefaultConfig()
		cfg.Autopilot.MinQuorum = 3
		verified(cfg)
		configure(cfg)
	})
	c.leaveBehind(full)
	full.state.full = true
	return c, full, slices.DeleteFunc(c.besides(c.boss()), func(h *host) bool { return h == full })[0]
}

func TestFollowerWithoutRoomGivesUpItsStateOnce(t *testing.T) {
	t.Parallel()
	c, full, _ := withFullFollower(t, func(*Config) {})
	full.restart()
	c.until("it stops", func() bool { return full.stopped != nil })
	require.ErrorIs(t, full.stopped, ErrDropState)
	require.True(t, full.server.condition().Damaged, "no other server counts on that state")

	full.restartWithoutState()
	full.stopped, full.state.full = nil, true
	c.pass(4 * disks.RepairRetry)
	require.NoError(t, full.stopped)
	require.InDelta(t, 4, full.state.refused, 1)
	full.state.full = false
	c.awaitRepairs("old", "missed39")
}

func TestFollowerKeepsItsStateWithoutAQuorumOfWholeOnes(t *testing.T) {
	t.Parallel()
	reports := func(v wire.Verification) func(*host) {
		return func(h *host) { h.cfg.Verification = func() *wire.Verification { return &v } }
	}
	for name, fault := range map[string]func(*host){
		"dead":        (*host).crash,
		"unverified":  reports(wire.Verification{}),
		"overdue":     reports(wire.Verification{Completed: true, Overdue: true}),
		"damaged log": reports(wire.Verification{Completed: true, LogDamaged: true}),
		"wants to give up its own": func(h *host) {
			h.measure(someRoom, testDisk)
			h.damageState()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, full, other := withFullFollower(t, func(*Config) {})
			fault(other)
			full.restart()
			c.pass(time.Minute)
			require.Positive(t, full.state.refused)
			require.NoError(t, full.stopped)
			require.NoError(t, other.stopped)
		})
	}
}

func TestAQuorumOfStatesRemainsIfFollowersLackRoomAtOnce(t *testing.T) {
	t.Parallel()
	for lacking, want := range map[int]error{2: ErrDropState, 3: nil} {
		c := newClusterOf(t, 5, 0, verified)
		c.pass(3 * checkupInterval)
		followers := c.besides(c.boss())[:lacking]
		for _, h := range followers {
			h.measure(someRoom, testDisk)
			h.damageState()
		}
		c.pass(3 * checkupInterval)
		for _, h := range followers {
			require.Equal(t, want, h.stopped)
		}
	}
}

func TestFullLeaderKeepsNothingForASnapshotThatHasEnded(t *testing.T) {
	t.Parallel()
	for _, stalls := range []bool{true, false} {
		c, behind, _ := withFullFollower(t, func(*Config) {})
		if behind.state.full = false; stalls {
			c.intercept = isSnapshot // as at an earlier release, whose chunk waits for space
		}
		leader := c.boss()
		leader.cfg.FlushBytes = 1 << 30
		behind.restart()
		c.pass(disks.SpaceRetry)
		index := leader.put("later").Result.Index
		c.leaveRoom(noRoom, leader)
		require.Greater(t, leader.server.raft.Status().FirstIndex, index)
		for at := range index {
			read := raft.ChunkRead{For: behind.cfg.Raft.ID, Meta: raft.SnapshotMeta{Index: at}, Cursor: []byte{1}}
			require.ErrorIs(t, FetchFrom(leader.log, leader.machine, FetchTask{Chunk: &read}).Err, machine.ErrSnapshotGone)
		}
	}
}

func TestAServerThatTakesChunksIsNotStuck(t *testing.T) {
	t.Parallel()
	c, leader, h, _ := withShortLogs(t, func(*Config) {})
	c.intercept = isSnapshot
	h.restartWithoutState()
	leader.put("new")
	c.pass(2 * disks.SpaceRetry)
	require.Greater(t, h.server.condition().ApplyWait, disks.SpaceRetry)
	h.OnDone(&ApplyDone{Task: ApplyTask{Chunk: &raft.ChunkWrite{}}})
	require.Zero(t, h.server.condition().ApplyWait)
}
