package node

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/replica/logwriter"
	"concord/swim"
	"concord/transport"
)

// listener is a world that keeps warnings.
type listener struct {
	world
	warnings []string
}

func (w *listener) Log(level Level, _, message string, args ...any) {
	if level >= Warn {
		w.warnings = append(w.warnings, fmt.Sprint(message, args))
	}
}

// TestWaitingForTheFirstClusterIsTold: a server that waits for others says so again and again, with their number.
func TestWaitingForTheFirstClusterIsTold(t *testing.T) {
	t.Parallel()
	w := &listener{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Expect: 3, Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	for w.now < 2*time.Minute {
		w.now = max(w.now, n.NextDeadline())
		n.OnTick()
		n.Drain()
		if w.now < quorumWarning {
			require.Empty(t, w.warnings, "the others may be starting")
		}
	}
	told := 0
	for _, line := range w.warnings {
		if strings.HasPrefix(line, "no known peers") {
			told++
			require.Contains(t, line, "bootstrap_expect 3 servers 1")
		}
	}
	require.InDelta(t, 4, told, 1, w.warnings)
}

// The leader names a follower that does not answer, once in a while, and says when it answers again.
func TestSilentFollowersAreTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	told := func(line string) (times int) {
		for _, l := range leader.lines {
			if strings.Contains(l, line) {
				times++
			}
		}
		return times
	}
	c.pass(time.Minute)
	require.Zero(t, told("failed to contact server"))
	silent := c.hosts[0]
	if silent == leader {
		silent = c.hosts[1]
	}
	silent.crash()
	c.pass(quorumWarning - time.Second)
	require.Equal(t, 1, told("failed to contact server"))
	require.Zero(t, told("server is reachable again"))
	silent.restart()
	c.pass(quorumWarning)
	require.Equal(t, 1, told("server is reachable again"))
	require.Equal(t, 1, told("failed to contact server"))
}

// Autopilot hears of each server how long it is overdue.
func TestFactsForAutopilot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader, failed := c.boss(), c.hosts[0]
	if failed == leader {
		failed = c.hosts[1]
	}
	c.pass(time.Second)
	facts := func() map[string]autopilot.Facts {
		st, _ := leader.RaftStatus()
		byID := map[string]autopilot.Facts{}
		for _, f := range leader.server.autopilot.facts(st).Facts {
			byID[f.ID] = f
		}
		return byID
	}
	before := facts()
	require.Len(t, before, 3)
	for id, f := range before {
		require.Equal(t, autopilot.Alive, f.Liveness)
		require.Equal(t, id != leader.cfg.ID, f.Answers)
		require.LessOrEqual(t, f.LastContact, time.Duration(0))
	}
	require.EqualValues(t, -1, before[leader.cfg.ID].LastContact)
	require.Zero(t, before[failed.cfg.ID].LastContact)
	pilot := leader.server.autopilot
	require.True(t, pilot.health().Healthy)
	leader.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.Raft,
		Peer: leader.server.addrs[raft.ID(failed.cfg.ID)]})
	require.False(t, pilot.health().Healthy, "a connection that breaks may be the first sign of a restart")
	c.pass(time.Second)
	require.True(t, pilot.health().Healthy)
	failed.crash()
	c.pass(time.Second)
	require.False(t, pilot.health().Healthy, "before autopilot looks the next time")
	c.pass(9 * time.Second)
	after := facts()[failed.cfg.ID]
	require.False(t, after.Answers)
	require.InDelta(t, 10*time.Second, after.LastContact, float64(time.Second))
}

// Only a write that takes as long as an election speaks for a stuck disk, however many others there are.
func TestWhenADiskIsStuck(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	s := c.boss().server
	w := newDiskWatch(s)
	for age, stuck := range map[time.Duration]bool{0: false, w.patience() - 1: false, w.patience(): true} {
		begun := s.n.now - age
		s.log = logwriter.Queue{Pending: []logwriter.Write{{Begun: begun}, {Begun: s.n.now}}}
		w.writing()
		require.Equal(t, begun+w.patience(), w.deadline())
		w.tick()
		require.Equal(t, stuck, w.writes.Stuck())
		if !stuck {
			require.Equal(t, begun+w.patience(), w.deadline(), "it looks again when this write may be stuck")
		}
		s.log.Pending = nil
		w.writing()
		require.Equal(t, never, w.deadline())
	}
}

// Without a leader, a server says whether enough voters answer. Operators have to start those that are silent.
func TestWhatHoldsUpAnElection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	own := c.boss()
	c.until("all servers tell that they have data", func() bool {
		with, without := own.Holders()
		return len(with) == 3 && len(without) == 0
	})
	c.pass(own.cfg.electionTime())
	s := own.server
	require.Zero(t, own.Blocker())
	s.leader, s.quorum.since = "", own.now
	require.Zero(t, own.Blocker(), "an election has just begun")
	s.quorum.since -= own.cfg.electionTime()
	for answer, want := range []string{"although gossip reaches enough voters", "although a quorum of voters responds"} {
		clear(s.quorum.heard)
		for _, h := range c.hosts {
			if h != own && len(s.quorum.heard) < answer {
				s.quorum.heard[h.cfg.Raft.ID] = own.now
			}
		}
		require.Equal(t, NoLeader, own.Blocker().Kind)
		require.Contains(t, own.Blocker().Cause, want, "%d of 2 others answer", answer)
	}
	others := func(change func(*serverInfo)) {
		for id, v := range own.roster.servers {
			if id != own.cfg.ID {
				change(&v)
				own.roster.servers[id] = v
			}
		}
	}
	others(func(v *serverInfo) { v.Cluster, v.since = "", own.now })
	require.Equal(t, NoLeader, own.Blocker().Kind, "new servers have lost nothing")
	others(func(v *serverInfo) { v.since -= own.cfg.electionTime() })
	require.Equal(t, DataLost, own.Blocker().Kind, "though a quorum answers")
	clear(s.quorum.heard)
	others(func(v *serverInfo) { v.State = swim.StateDead })
	require.Equal(t, QuorumLost, own.Blocker().Kind)
}

// A server that leaves has to know whether others can go on without it.
func TestOtherVoters(t *testing.T) {
	t.Parallel()
	voter := func(id raft.ID) raft.Server { return raft.Server{ID: id, Suffrage: raft.Voter} }
	for _, c := range []struct {
		servers []raft.Server
		others  int
		member  bool
	}{
		{nil, 0, false},
		{[]raft.Server{voter("own")}, 0, true},
		{[]raft.Server{voter("a"), {ID: "own", Suffrage: raft.Nonvoter}}, 1, true},
		{[]raft.Server{voter("a"), voter("b"), {ID: "c", Suffrage: raft.Nonvoter}}, 2, false},
	} {
		s := &server{n: &Node{}, config: raft.Configuration{Servers: c.servers}}
		s.n.cfg.Raft.ID = "own"
		require.Equal(t, c.others, s.otherVoters())
		require.Equal(t, c.member, s.inConfiguration())
	}
}

// An empty clone responds in place of a voter, just after another voter has died. A demotion could never commit, and it
// would take the vote of the only server that can still complete the quorum.
func TestEmptyCloneDoesNotCostTheQuorum(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(*cluster){
		"a follower has died": func(c *cluster) {
			c.follower().crash()
			c.pass(3 * c.boss().cfg.Raft.HeartbeatInterval)
		},
		"the leader has died": func(c *cluster) {
			c.boss().crash()
			c.until("a new leader is ready", func() bool { return c.boss() != nil && c.boss().server.raft.Status().Ready })
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, 0)
			kill(c)
			leader := c.boss()
			c.onRaftMessage(func(to *host, m *raft.Message, _ func()) bool {
				if m.Type != raft.MsgAppendReply {
					return false
				}
				m.Reject, m.Lost, m.Match = true, true, 0
				e := transport.Envelope{Class: transport.Raft, Payload: wire.AppendRaft(nil, m)}
				to.later(func() { to.OnMessage(e) })
				return true
			})
			c.until("the clone responds", func() bool { return leader.said("server has lost its raft log") })
			c.intercept = nil

			c.pass(5 * leader.cfg.Raft.ElectionTimeout)
			require.Equal(t, 3, leader.server.config.Voters())
			c.boss().put("a")
		})
	}
}
