package replica

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// requireStopsAgain restarts servers as a supervisor does. None may serve a read meanwhile.
func (c *cluster) requireStopsAgain(names ...string) {
	c.t.Helper()
	for range 2 {
		c.restartAll(names...)
		for _, name := range names {
			require.ErrorIs(c.t, c.servers[name].Read(c.ctx(), func() {}), ErrDiverged, name)
		}
	}
}

// installVersion gives servers a machine for their next start, whose results have a suffix.
func (c *cluster) installVersion(suffix string, names ...string) {
	for _, name := range names {
		c.counters[name] = &counter{suffix: suffix}
	}
}

// applyLarge applies a command after which each server of startVoters takes a snapshot.
func (c *cluster) applyLarge(at string) {
	_, err := c.servers[at].Apply(c.ctx(), make([]byte, 3*c.options.SnapshotBytes/2))
	require.NoError(c.t, err)
	pass(time.Second / 2)
	require.NotZero(c.t, c.status(at).Counters.Snapshots)
}

func TestRestartComparesAgain(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.differ(map[string]string{"b": "!"})
		c.requireDiverged("b")
		if c.durable {
			c.requireStopsAgain("b")
			return
		}
		c.restartAll("b")
		c.add("b", 2)
		c.requireCount(4, abc...)
	})
}

func TestDurableMachineThatLostItsWrongResultStarts(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.durable = true
		c.onDisk("b").forgetful = true
		c.startVoters("abc")
		c.differ(map[string]string{"b": "!"})
		c.requireDiverged("b")
		c.restartAll("b")
		c.add("b", 2)
		c.requireCount(4, abc...)
	})
}

func TestSnapshotHidesNoDifference(t *testing.T) {
	t.Parallel()
	for role, wrong := range map[string]string{"leader": "a", "follower": "b"} {
		t.Run(role, func(t *testing.T) {
			withBothKinds(t, func(t *testing.T, c *cluster) {
				c.startVoters("abc")
				require.NoError(t, c.servers[wrong].Read(c.ctx(), func() { c.counters[wrong].suffix = "!" }))
				c.applyLarge(wrong)
				require.NoError(t, c.servers[wrong].Read(c.ctx(), func() { c.counters[wrong].suffix = "" }))
				c.add("c", 1)
				pass(time.Second)
				c.requireDiverged(wrong)
				c.requireStopsAgain(wrong)

				c.options.AllowDivergence = true
				c.restartAll(wrong)
				c.applyLarge(wrong)
				c.options.AllowDivergence = false
				c.restartAll(wrong)
				c.add(wrong, 2)
				c.requireCount(5, abc...)
			})
		})
	}
}

func TestFaultyVersionOverrulesNothing(t *testing.T) {
	t.Parallel()
	for name, names := range map[string][]string{"one server": {"a"}, "three servers": abc} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *cluster) {
				c.startVoters("abc"[:len(names)])
				c.add("a", 5)
				c.requireCount(5, names...)
				c.installVersion("!", names...)
				c.requireStopsAgain(names...)
				require.ErrorContains(t, c.servers["a"].Wait(), "AllowDivergence")
				c.installVersion("", names...)
				c.restartAll(names...)
				c.add("a", 2)
				c.requireCount(7, names...)
			})
		})
	}
}

// The machines of the new servers are so slow that they are voters before they meet the first stamp.
func TestNewServersOverruleNoEarlierResults(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("a")
		c.add("a", 2)
		for _, name := range abc[1:] {
			c.hook(name).delay.Store(int64(20 * time.Second))
			c.counters[name].suffix = "!"
			c.start(name, "a")
		}
		c.awaitVoters("a", abc...)
		pass(time.Minute)
		c.requireDiverged("b", "c")
		require.EqualValues(t, 2, c.status("a").Commands)
	})
}

func TestRestartedServersOutvoteALeaderOnNewEntries(t *testing.T) {
	withBothKinds(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.add("a", 2)
		c.restartAll(abc...)
		c.lead("a")
		c.differ(map[string]string{"a": "!"})
		c.requireDiverged("a")
		c.requireCount(4, "b", "c")
	})
}

// Commands arrive after the leader has replayed a wrong result, and before it meets the stamp of that.
func TestFaultyReplayLeavesNoStamp(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		slow := c.hook("a")
		c.startVoters("a")
		c.add("a", 3)
		c.stop("a")
		c.counters["a"].suffix = "!"
		slow.delay.Store(int64(4 * time.Second))
		r := c.start("a")
		pass(7 * time.Second)
		_, err := r.Apply(t.Context(), nil)
		require.ErrorIs(t, err, ErrDiverged)
		c.stop("a")
		c.counters["a"].suffix = ""
		c.start("a")
		c.requireCount(4, "a")
	})
}

func TestEntriesThatReplaceAnOldTailAreNoReplay(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startVoters("abc")
		c.stop("b")
		c.stop("c")
		for range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
			_, err := c.servers["a"].Apply(ctx, []byte("+1"))
			cancel()
			require.Error(t, err)
		}
		c.stop("a")
		c.start("b", abc...)
		require.NoError(t, c.start("c", abc...).Transfer(c.ctx(), "b"))
		c.start("a", abc...)
		pass(2 * time.Second)
		c.differ(map[string]string{"b": "!"})
		pass(2 * doubtTimeouts * time.Second)
		c.requireCount(2, "a", "c")
		c.requireDiverged("b")
	})
}

// A snapshot falls due between a misread command and the stamp that has its checksum. The command is larger than the cache,
// so its index is saved as committed, and the replay pauses behind it until there is a leader.
func TestFaultyReplayLeavesNoSnapshot(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.options.Raft.CacheBytes = 4 << 10
		c.startVoters("a")
		_, err := c.servers["a"].Apply(c.ctx(), make([]byte, 16<<10))
		require.NoError(t, err)
		pass(time.Second)
		c.add("a", 2)
		c.requireCount(3, "a")
		c.options.SnapshotBytes = 1 << 10
		c.installVersion("!", "a")
		c.requireStopsAgain("a")
		c.installVersion("", "a")
		c.restartAll("a")
		c.requireCount(3, "a")
		pass(time.Second)
		require.NotZero(t, c.status("a").Counters.Snapshots, "the snapshot follows the replay")
	})
}
