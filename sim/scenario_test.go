package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// quiet is a cluster of three servers under light load without faults, with a leader.
func quiet(t *testing.T) *World {
	t.Helper()
	o := calm(1)
	o.Servers, o.Agents, o.Clients = 3, 0, 3
	w := newWorld(o, nil)
	t.Cleanup(w.close)
	w.boot()
	w.RunUntil(5 * time.Second)
	for _, c := range clients.make(w) {
		c.start()
	}
	w.RunUntil(8 * time.Second)
	require.NotNil(t, w.leader())
	return w
}

// TestStuckDiskOfTheLeader: the leader hands over, and writes go on while its disk stands still.
func TestStuckDiskOfTheLeader(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	old := w.leader()
	old.disk.stalled = w.Now() + 30*time.Second
	w.RunUntil(w.Now() + 3*time.Second)
	require.NotSame(t, old, w.leader(), "the leader kept its office with a disk that stands still")
	before := w.stats.Writes
	w.RunUntil(w.Now() + 5*time.Second)
	require.Greater(t, w.stats.Writes, before+20, "writes stopped with one disk of three")
	require.Nil(t, w.failure)
}

// TestStuckDiskOfAFollower delays nothing.
func TestStuckDiskOfAFollower(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	leader := w.leader()
	for _, h := range w.hosts {
		if h != leader {
			h.disk.stalled = w.Now() + 10*time.Second
			break
		}
	}
	before := w.stats.Writes
	w.RunUntil(w.Now() + 5*time.Second)
	require.Same(t, leader, w.leader())
	require.Greater(t, w.stats.Writes, before+20)
}

// TestWipedServerIsReadmitted: the server becomes a nonvoter, catches up and votes again.
func TestWipedServerIsReadmitted(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	victim := w.hosts[0]
	if victim == w.leader() {
		victim = w.hosts[1]
	}
	require.True(t, w.mayLoseData(victim))
	victim.crash("wiped")
	w.checks.loses(victim)
	victim.disk = newDisk(victim)
	victim.restart()
	demoted := false
	for range 200 {
		w.RunUntil(w.Now() + 100*time.Millisecond)
		st, _ := w.leader().node.RaftStatus()
		if !st.Config.HasVoter(victim.raftID()) {
			demoted = true
		} else if demoted {
			break
		}
	}
	require.True(t, demoted, "a voter without its log went on voting")
	st, _ := w.leader().node.RaftStatus()
	require.True(t, st.Config.HasVoter(victim.raftID()), "it was not promoted again")
	require.Nil(t, w.failure)
}

// TestAnswersOfALostDiskDoNotCount: a server says that it has removed a key, and then loses its disk. It begins again
// with the operator's keys. The rotation must not end because of its earlier answer.
func TestAnswersOfALostDiskDoNotCount(t *testing.T) {
	t.Parallel()
	o := calm(1)
	o.Servers, o.Agents, o.Clients, o.Encrypted = 3, 0, 0, true
	w := newWorld(o, nil)
	t.Cleanup(w.close)
	w.boot()
	w.RunUntil(5 * time.Second)
	asked, lost := w.hosts[0], w.hosts[1]
	for w.keys.phase != keyRemoved {
		if !w.keys.busy() {
			w.keys.step(asked)
		}
		w.RunUntil(w.Now() + 10*time.Millisecond)
		require.Nil(t, w.failure)
	}
	w.keys.step(asked)
	require.True(t, w.keys.busy())
	require.True(t, w.keys.seesAll(asked))
	lost.crash("wiped")
	lost.disk = newDisk(lost)
	lost.restart()
	require.False(t, w.keys.seesAll(asked), "what a host said in an earlier life counts")
	w.keys.rest()
	require.Nil(t, w.failure)
}

// TestStartWithoutQuorum: a killed server starts again, without a stored commit position. It answers stale reads only
// once it has its whole former state, and then it does.
func TestStartWithoutQuorum(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	first := w.hosts[0]
	ask := func() (resp *wire.Response) {
		first.request(&wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}}, func(r *wire.Response) { resp = r })
		for resp == nil {
			require.Nil(t, w.failure)
			w.RunUntil(w.Now() + 10*time.Millisecond)
		}
		return resp
	}
	require.NotEmpty(t, ask().Answer.Value)
	for _, h := range w.hosts {
		h.crash("crashed")
	}
	require.NoError(t, first.disk.logs.fs.Remove("log/COMMIT"))
	first.restart()
	require.Less(t, first.disk.machine.Index(), first.disk.before, "nothing was lost that has to be replayed")
	began := w.Now()
	require.Equal(t, "No cluster leader", ask().Err, "it waits for a leader")
	require.GreaterOrEqual(t, w.Now()-began, first.node.Config().HoldTimeout)
	began = w.Now()
	require.Equal(t, "No cluster leader", ask().Err, "nobody comes")
	require.Less(t, w.Now()-began, time.Second)
	for _, h := range w.hosts {
		h.restart()
	}
	w.RunUntil(w.Now() + 5*time.Second)
	require.NotEmpty(t, ask().Answer.Value)
	require.Nil(t, w.failure)
}

// TestLostQuorumIsTold: a server without a quorum logs, again and again, which servers do not answer, for how long, and
// what to do. A leader logs a follower that does not answer. ?stale shows the servers.
func TestLostQuorumIsTold(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	var lines []string
	w.Log = func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	told := func(what ...string) (n int) {
		for _, l := range lines {
			found := true
			for _, part := range what {
				found = found && strings.Contains(l, part)
			}
			if found {
				n++
			}
		}
		return n
	}
	leader := w.leader()
	var others []*Host
	for _, h := range w.hosts {
		if h != leader {
			others = append(others, h)
		}
	}
	others[0].crash("crashed")
	w.RunUntil(w.Now() + 5*time.Second)
	require.Equal(t, 1, told(leader.name, "failed to contact server", others[0].name), lines)
	leader.crash("crashed")
	w.RunUntil(w.Now() + 65*time.Second)
	left := others[1].name
	require.Equal(t, 1, told(left, "entering pre-candidate state", "last-leader "+leader.name, "reason"), lines)
	require.GreaterOrEqual(t, told(left, "the quorum is lost", "needed 2", "answer 1", leader.name, others[0].name, "operator raft recover"), 2, lines)
	require.Less(t, told(left, "the quorum is lost", "operator raft recover"), 4, lines)
	require.LessOrEqual(t, told(left, "the quorum is lost, although"), 1, "until gossip gives the leader up")
	var resp *wire.Response
	others[1].request(&wire.Request{Procedure: &wire.RaftConfigurationHere{}}, func(r *wire.Response) { resp = r })
	w.RunUntil(w.Now() + 10*time.Millisecond)
	require.Len(t, resp.Reply.Servers, 3)
	leader.restart()
	w.RunUntil(w.Now() + 10*time.Second)
	lines = nil
	others[0].restart()
	w.RunUntil(w.Now() + 10*time.Second)
	require.Equal(t, 1, told("server is reachable again", others[0].name), lines)
	require.Nil(t, w.failure)
}

// TestNewServerLacksNothing: a server with an empty disk answers no stale read before it has the whole state.
func TestNewServerLacksNothing(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	leader, fresh := w.leader(), w.hosts[0]
	if fresh == leader {
		fresh = w.hosts[1]
	}
	applied := leader.disk.machine.Index()
	fresh.crash("wiped")
	w.checks.loses(fresh)
	fresh.disk = newDisk(fresh)
	fresh.restart()
	answers := 0
	for fresh.disk.machine.Index() < applied {
		require.Nil(t, w.failure)
		at := fresh.disk.machine.Index()
		fresh.request(&wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}}, func(r *wire.Response) {
			answers++
			require.NotEmpty(t, r.Answer.Value, "asked at %d of %d", at, applied)
			require.GreaterOrEqual(t, r.Applied, applied, "asked at %d", at)
		})
		w.RunUntil(w.Now() + 200*time.Microsecond)
	}
	w.RunUntil(w.Now() + time.Second)
	require.Positive(t, answers)
	require.Nil(t, w.failure)
}

// Completions of the disk are inputs, and a node relies on their order.
func TestSlowHostKeepsTheOrderOfInputsOverAPause(t *testing.T) {
	t.Parallel()
	w := quiet(t)
	h := w.hosts[0]
	h.slow = ms
	var order []int
	h.input(func() { order = append(order, 1) })
	h.pause()
	h.input(func() { order = append(order, 2) })
	w.RunUntil(w.Now() + 10*ms)
	h.resume()
	w.RunUntil(w.Now() + second)
	require.Equal(t, []int{1, 2}, order)
}
