package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/disks"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

const (
	testDisk    = 16 << 20
	testReserve = 2 << 20
	someRoom    = 10 << 20
	noRoom      = -1
)

// measure tells a server that its disk has some room for new data, beside a state of some size.
func (h *host) measure(room, state int64) {
	h.OnDone(&Measured{State: state, Space: wire.Space{Applied: h.server.applied, Total: testDisk, Reserve: testReserve,
		Free: room + testReserve + wire.Margin(testDisk)}})
	h.Drain()
}

// leaveRoom measures some servers until the others have drawn their conclusions.
func (c *cluster) leaveRoom(room int64, servers ...*host) {
	for range 10 {
		for _, h := range servers {
			h.measure(room, 0)
		}
		c.pass(time.Second)
	}
}

func (h *host) give(cmd catalog.Command) *wire.Response {
	return h.ask(&wire.Request{Command: wire.AppendCommand(nil, cmd)})
}

func requireDisksFull(t *testing.T, resp *wire.Response) {
	t.Helper()
	require.Equal(t, wire.Overloaded, resp.Code, resp.Err)
	require.Contains(t, resp.Err, disks.SpaceRemedy)
}

func TestFullDisksRefuseOnlyGrowth(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		c := newClusterOf(t, n, 1, func(cfg *Config) { cfg.HistoryByDefault = true })
		servers, agent := c.hosts[:n], c.hosts[n]
		first := agent.ask(keyed(setKey("once", "value"), 1, 1))
		require.Equal(t, wire.OK, agent.ask(setKey("old", "12")).Code)
		c.leaveRoom(noRoom, servers...)
		require.True(t, c.boss().said("server: the servers' disks are full, so writes that add data are refused"))

		requireDisksFull(t, agent.ask(setKey("new", "refused")))
		require.Zero(t, c.boss().entriesWith("refused"))
		require.Equal(t, wire.OK, agent.ask(setKey("old", "34")).Code)
		require.Equal(t, wire.OK, agent.give(&catalog.KVWrite{Op: catalog.KVDelete, Key: "once"}).Code)
		require.Equal(t, first.Result.Index, agent.ask(keyed(setKey("once", "value"), 1, 1)).Result.Index, "a retry")
		requireDisksFull(t, agent.give(&catalog.RevertKeys{Scope: catalog.KeyScope{Key: "once"},
			At: catalog.Moment{Index: first.Result.Index}}))
		restore := func(step wire.RestoreStep) *wire.Response {
			return agent.ask(&wire.Request{Command: wire.AppendRestore(nil, &wire.Restore{Step: step, ID: "r", Checked: true})})
		}
		require.Equal(t, wire.OK, restore(wire.RestoreBegin).Code)
		requireDisksFull(t, restore(wire.RestoreChunk))
		require.Equal(t, wire.OK, restore(wire.RestoreAbort).Code)
		c.start(false, func(*Config) {})
		c.until("a new agent is registered", func() bool { return len(c.passing()) == n+2 })

		c.leaveRoom(testReserve/8, servers...)
		requireDisksFull(t, agent.ask(setKey("new", "a little room does not end it")))
		c.leaveRoom(testReserve/2, servers...)
		require.Equal(t, wire.OK, agent.put("new").Code)
	}
}

func TestOnlyTheDisksOfAQuorumCount(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	full := c.boss()
	c.leaveRoom(-1<<20, full)
	require.NotSame(t, full, c.boss(), "it has handed over")
	c.leaveRoom(someRoom, c.boss())
	require.Equal(t, wire.OK, full.put("a").Code, "the third server reports nothing, like an earlier release")
	for _, h := range c.hosts {
		if h != full && h != c.boss() {
			h.crash()
		}
	}
	c.leaveRoom(someRoom, c.boss())
	requireDisksFull(t, full.put("b"))
}

func TestANewLeaderGoesOnRefusing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	c.leaveRoom(noRoom, c.hosts...)
	c.leaveRoom(testReserve/8, c.hosts...)
	other := c.follower()
	c.boss().crash()
	requireDisksFull(t, other.put("a"))
}

func TestWritesBetweenMeasurementsCount(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	c.leaveRoom(1<<20, c.hosts...)
	leader, value := c.boss(), strings.Repeat("x", 100_000)
	var writes []uint64
	for i := range 20 {
		writes = append(writes, leader.submit(setKey(fmt.Sprint(i), value)))
	}
	c.pass(time.Second)
	require.Equal(t, 5, leader.entriesWith(value), "each takes room in the log and in the state")
	for _, h := range c.hosts {
		h.measure(512<<10, 0)
	}
	for _, w := range writes[7:] {
		requireDisksFull(t, leader.await(w))
	}
	require.Equal(t, 7, leader.entriesWith(value), "two have waited for the room of the log")
}

func TestWritesThatGoOnLeaveRoomForDeletions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.boss()
	register := func(name string) *wire.Response {
		return h.give(&catalog.Register{Node: h.cfg.Name, SkipNodeUpdate: true,
			Service: &catalog.NodeService{ID: name, Service: name}})
	}
	h.ask(setKey("old", "1"))
	c.leaveRoom(noRoom, h)
	require.Equal(t, wire.OK, register("a").Code)
	h.measure(-1280<<10, 1280<<10)
	requireDisksFull(t, register("b"))
	require.Equal(t, wire.OK, h.ask(setKey("old", "2")).Code)
	h.measure(-1536<<10, 1536<<10)
	requireDisksFull(t, h.ask(setKey("old", "3")))
	require.Equal(t, wire.OK, h.give(&catalog.KVWrite{Op: catalog.KVDelete, Key: "old"}).Code)
}

func TestPermissionsComeBeforeFullDisks(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true, InitialManagement: loginRoot} })
	for _, room := range []int64{noRoom, -3 << 20} {
		c.leaveRoom(room, c.hosts...)
		require.Equal(t, wire.Denied, c.boss().put("a").Code)
		req := setKey("a", "b")
		req.Token = catalog.Fingerprint(loginRoot)
		requireDisksFull(t, c.boss().ask(req))
	}
}

func TestTheHistoryYieldsToADeletion(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.HistoryByDefault = true })
	h := c.boss()
	for i := range 8 {
		h.ask(setKey(fmt.Sprint("tree/", i), strings.Repeat("x", 500_000)))
	}
	usual := h.server.history.keyBytes
	c.leaveRoom(1<<20, h)
	require.Equal(t, h.server.applied+1, h.server.raft.Status().FirstIndex, "the log has no trailing entries")
	require.Equal(t, usual, h.server.history.keyBytes)

	resp := h.give(&catalog.KVWrite{Op: catalog.KVDeleteTree, Key: "tree/"})
	require.Equal(t, &catalog.TreeDeletion{Keys: 8}, resp.Result.Tree)
	c.pass(disks.SpaceRetry)
	c.leaveRoom(1<<30, h)
	require.Equal(t, usual, h.server.history.keyBytes)
}

func TestAStuckFollowerDoesNotFillTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	c.follower().stuck = true
	index := leader.ask(setKey("a", strings.Repeat("x", 500_000))).Result.Index
	leader.measure(1<<20, 0)
	c.pass(disks.SpaceRetry / 2)
	require.LessOrEqual(t, leader.server.raft.Status().FirstIndex, index, "it may only be slow")
	c.leaveRoom(1<<20, leader)
	require.Greater(t, leader.server.raft.Status().FirstIndex, index)
}

func TestAServerThatWaitsForSpaceIsCalledFull(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	h := c.besides(c.boss())[0]
	h.stuck = true
	c.leaveRoom(noRoom, h)
	require.Contains(t, c.healthOf(h).Reason, "in time", "it still has its reserve")
	c.leaveRoom(-testReserve-wire.Margin(testDisk), h)
	require.EqualValues(t, diskFull, c.healthOf(h).Reason)
}

func TestReplayUsesUpNoRoomOfTheWritesThatGoOn(t *testing.T) {
	c, _ := idleAfterWrite(t)
	c.losePower(0)
	for _, h := range c.hosts {
		h.restart()
		h.measure(noRoom, 0)
	}
	c.pass(time.Minute)
	for _, h := range c.hosts {
		h.measure(noRoom, testDisk/2)
	}
	c.pass(2 * checkupInterval)
	require.Empty(t, c.boss().put("a").Err)
}

// The full follower's own checkups show a quorum without it, because the third server responds and has all commits.
func TestAFullFollowerTakesTheEntriesThatTheLeaderNeedsItFor(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]func(m *raft.Message, third raft.ID) bool{
		"the third server's responses are lost": func(m *raft.Message, third raft.ID) bool { return m.From == third },
		"the third server gets no entries":      func(m *raft.Message, third raft.ID) bool { return m.To == third && len(m.Entries) > 0 },
	} {
		c := newCluster(t, 3, 0)
		leader := c.boss()
		full, third := c.besides(leader)[0], c.besides(leader)[1]
		c.leaveRoom(someRoom, c.hosts...)
		full.measure(-wire.Margin(testDisk)-testReserve/2-1, 0)
		index := leader.put("a").Result.Index
		require.Less(t, full.server.raft.Status().LastIndex, index, "the other servers commit without it")

		c.onRaftMessage(func(_ *host, m *raft.Message, _ func()) bool { return lost(m, third.cfg.Raft.ID) })
		begun := c.now
		require.Equal(t, wire.OK, leader.put("b").Code, name)
		require.Less(t, c.now-begun, disks.SpaceRetry, name)
	}
}
