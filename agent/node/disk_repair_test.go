package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
)

func (s *states) Spare() (store.Store, error) {
	if s.spare == nil {
		return nil, nil
	}
	return memstore.Open(s.spare), nil
}

// withShortLogs starts three servers that have the key "old" only in their states. The first one leads.
func withShortLogs(t *testing.T, configure func(*Config)) (c *cluster, leader, second, third *host) {
	c = newClusterOf(t, 3, 0, func(cfg *Config) {
		cfg.FlushBytes, cfg.TrailingLogs = 512, 8
		configure(cfg)
	})
	leader = c.boss()
	old := leader.put("old").Result.Index
	for i := range 40 {
		require.True(t, leader.put(fmt.Sprint("filler", i)).Result.OK)
	}
	c.pass(3 * checkupInterval)
	for _, h := range c.hosts {
		require.Greater(t, h.log.State().FirstIndex, old)
	}
	others := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == leader })
	return c, leader, others[0], others[1]
}

func (h *host) damageState() {
	damaged := h.state.current
	h.server.repair.StateDamage = func() error {
		if h.state.current == damaged {
			return store.ErrDamaged
		}
		return nil
	}
}

// restartWithoutState returns the state that it takes away.
func (h *host) restartWithoutState() *memstore.Disk {
	h.crash()
	for h.c.event() { // none of this life may reach the next
	}
	lost := h.state.current
	h.state = &states{current: memstore.NewDisk()}
	h.restart()
	return lost
}

func (h *host) readStaleKey(key string) *wire.Response {
	return h.ask(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}, Consistency: wire.Stale}})
}

// awaitRepairs waits until each running server has the keys in a whole state of its own.
func (c *cluster) awaitRepairs(keys ...string) {
	c.t.Helper()
	for _, h := range c.hosts {
		if h.down {
			continue
		}
		c.until(h.cfg.Name+" is repaired", func() bool { return !h.server.repair.IsNeeded() && h.Ready(true) == nil })
		for _, key := range keys {
			a, _, err := h.machine.Read(&catalog.KVGetQuery{Key: key})
			require.NoError(c.t, err)
			require.NotNil(c.t, a.Value, key)
		}
	}
	require.True(c.t, c.boss().put("afterwards").Result.OK)
}

func TestDamagedLeaderIsRepairedBesideADeadServer(t *testing.T) {
	t.Parallel()
	c, damaged, whole, dead := withShortLogs(t, func(*Config) {})
	dead.crash()
	c.intercept = isSnapshot
	damaged.damageState()
	c.until("it waits for a state", func() bool { return damaged.server.repair.IsStateless() })
	require.Same(t, whole, c.boss())
	require.True(t, damaged.put("meanwhile").Result.OK)
	require.NotNil(t, damaged.readStaleKey("meanwhile").Answer.Value)
	require.ErrorContains(t, damaged.Ready(true), "damaged state")
	c.intercept = nil
	c.awaitRepairs("old", "meanwhile")
	require.False(t, whole.said("has lost its raft log"))
}

func TestDamagedServersGoOnIfNoneIsWhole(t *testing.T) {
	t.Parallel()
	c, leader, _, _ := withShortLogs(t, func(*Config) {})
	c.intercept = isSnapshot // a damaged state cannot be read to its end
	for _, h := range c.hosts {
		h.damageState()
	}
	c.pass(10 * time.Second)
	term := leader.server.term
	c.pass(time.Minute)
	for _, h := range c.hosts {
		require.True(t, h.put("new").Result.OK)
		require.NoError(t, h.Ready(true))
		require.Equal(t, term, h.server.term)
	}
}

func TestServerWithoutAStatePassesOnTheOnlyCopyOfAWrite(t *testing.T) {
	t.Parallel()
	c, lost, stateless, behind := withShortLogs(t, func(*Config) {})
	behind.crash()
	require.True(t, lost.put("last").Result.OK)
	lost.crash()
	stateless.restartWithoutState()
	require.NotEqual(t, wire.OK, stateless.readStaleKey("old").Code)
	require.Equal(t, StateMissing, stateless.Blocker().Kind)
	behind.restart()
	c.awaitRepairs("old", "last")
	require.True(t, stateless.said("only to pass the log on"))
}

func TestStateOfAServerWithoutALogRepairsTheOthers(t *testing.T) {
	t.Parallel()
	c, first, second, third := withShortLogs(t, func(*Config) {})
	require.True(t, first.put("last").Result.OK)
	third.crash()
	first.restartWithoutState()
	second.restartWithoutState()
	third.logs, third.cfg.Expect = vfs.NewMem(), 0
	spare := third.restartWithoutState()
	third.state.spare = spare
	c.awaitRepairs("old", "last")
}

func TestServersWithoutAStateWaitForOneOfTheirCluster(t *testing.T) {
	t.Parallel()
	c, first, second, third := withShortLogs(t, func(*Config) {})
	config := first.server.config
	own := first.restartWithoutState()
	config.Cluster = "another"
	require.NoError(t, second.machine.ReplaceConfig(config))
	foreign := second.restartWithoutState()
	second.state.spare = foreign
	third.restartWithoutState()
	c.pass(time.Minute)
	for _, h := range c.hosts {
		require.Empty(t, h.LeaderAddr())
		require.Equal(t, StateMissing, h.Blocker().Kind)
		require.NotEqual(t, wire.OK, h.readStaleKey("old").Code)
	}
	first.state.spare = own
	c.awaitRepairs("old")
}

func TestDamagedServerFetchesNoStateWithoutRoomForIt(t *testing.T) {
	t.Parallel()
	c, _, damaged, _ := withShortLogs(t, func(*Config) {})
	damaged.measure(someRoom, testDisk)
	damaged.damageState()
	c.pass(3 * checkupInterval)
	require.False(t, damaged.said("fetching the leader's state"))
	require.NoError(t, damaged.Ready(true))

	c.intercept = isSnapshot
	damaged.measure(someRoom, someRoom)
	c.until("it waits for a state", func() bool { return damaged.server.repair.IsStateless() })
	damaged.measure(someRoom/2, someRoom)
	c.pass(checkupInterval)
	require.True(t, damaged.server.repair.IsStateless(), "the copy itself has taken that room")
	c.intercept = nil
	c.awaitRepairs("old")
}

// withFullServer floods a leader whose quorum needs a stateless server, which gets no snapshot so far.
func withFullServer(t *testing.T) (c *cluster, leader, full, dead *host) {
	const bound, size = 32 << 10, 4 << 10
	c, leader, full, dead = withShortLogs(t, func(cfg *Config) { cfg.Bounds.CommittedBytes = bound })
	c.intercept = isSnapshot
	full.restartWithoutState()
	c.pass(time.Second)
	dead.crash()
	for i := range 3 * bound / size {
		leader.begin(setKey(fmt.Sprint("flood", i), string(make([]byte, size))))
		c.pass(50 * time.Millisecond)
	}
	c.pass(3 * checkupInterval)
	require.InDelta(t, bound, bytesOf(full.server.raft.Unapplied()), 2*size)
	return c, leader, full, dead
}

func TestStatelessServerBoundsItsEntriesWithoutADeadlock(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(c *cluster, leader, full, dead *host){
		"reads go on": func(c *cluster, leader, _, _ *host) {
			read := &wire.Read{Query: &catalog.KVGetQuery{Key: "flood0"}, Consistency: wire.Consistent}
			require.NotNil(c.t, leader.ask(&wire.Request{Read: read}).Answer.Value)
		},
		"a new leader commits": func(c *cluster, leader, _, _ *host) {
			leader.crash()
			leader.restart()
			c.until("it is ready", func() bool { return leader.server.raft.Status().Ready })
		},
		"it passes its log on": func(_ *cluster, leader, full, dead *host) {
			leader.crash()
			full.restartWithoutState()
			dead.restart()
		},
		"a damaged leader changes the members": func(c *cluster, leader, _, dead *host) {
			leader.damageState()
			index, _, err := leader.server.raft.ProposeChange(leader.now,
				raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: dead.cfg.Raft.ID}})
			require.NoError(c.t, err)
			c.until("that is committed", func() bool { return leader.server.applied >= index })
			leader.server.repair.StateDamage = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, leader, full, dead := withFullServer(t)
			meanwhile(c, leader, full, dead)
			c.intercept = nil
			c.awaitRepairs("old", "flood0")
		})
	}
}
