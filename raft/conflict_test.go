package raft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

// Heartbeats name no entry, so they must not make a server follow a leader that it knows to be wrong.
func TestContradictingLeaderIsNotFollowed(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
	heartbeat := raft.Message{Type: raft.MsgAppend, From: "c", Term: 5}
	require.NotEmpty(t, s.step(heartbeat))
	require.EqualValues(t, "c", s.status().Leader)

	deadline := s.status().ElectionDeadline
	require.Empty(t, s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 5, PrevIndex: 2, PrevTerm: 5}))
	for ; s.now < deadline; s.now += 75 * time.Millisecond {
		require.Empty(t, s.step(heartbeat))
		require.Empty(t, s.step(raft.Message{Type: raft.MsgVote, From: "c", Term: 6, LastIndex: 9, LastTerm: 5}))
		require.Empty(t, s.status().Leader)
		require.Equal(t, deadline, s.status().ElectionDeadline)
	}
	s.n.Tick(s.now)
	require.Equal(t, raft.PreCandidate, s.status().Role)

	s.now += time.Minute // it has been given the right log meanwhile
	require.NotEmpty(t, s.step(heartbeat))
	require.EqualValues(t, "c", s.status().Leader)
}

// A deposed leader may have other entries than those that its successor has committed.
func TestDeposedLeaderIsNoConflict(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 3)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 3, PrevTerm: 3, Commit: 3})
	out := s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 2, PrevIndex: 3, PrevTerm: 2})
	require.True(t, one(t, out, raft.MsgAppendReply).Reject)
	require.Zero(t, s.status().Garbage)
}

// Server a leads a history of its own, in a higher term, and sends it to the others. They must keep theirs, and a
// leader of their own, also if the contradicted entries have left their memory.
func TestQuorumOutlastsAnotherHistory(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"config", "config cache=1"} {
		in := rafttest.NewInterpreter()
		require.NotRegexp(t, "violated|error", in.Exec(config+"\ncluster a b c\nelect b\npropose b x y z\nsettle\ncrash a"))
		c := in.Cluster()
		for i := range 100 {
			for _, to := range []raft.ID{"b", "c"} {
				m := raft.Message{Type: raft.MsgAppend, From: "a", To: to, Term: 3}
				if i == 1 { // a heartbeat has overtaken the probe
					m.PrevIndex, m.PrevTerm = 2, 3
				}
				c.Network = append(c.Network, m)
			}
			require.NoError(t, c.Run(75*time.Millisecond))
		}
		require.NotNil(t, c.Leader(), config)
		require.EqualValues(t, 4, c.Leader().Role().Term, config)
		require.EqualValues(t, 6, c.Leader().Applied(), config)
	}
}

// Both histories have a leader in term 2. One of an earlier release yields only to a later term.
func TestLeaderOfTheSameTermCausesAnElection(t *testing.T) {
	t.Parallel()
	in := rafttest.NewInterpreter()
	out := in.Exec("cluster a b c\nelect b\ncrash a\nstep b type=Append from=a term=2 prev=1 prev-term=2\nrun 3s")
	require.NotRegexp(t, "violated|error", out)
	require.EqualValues(t, 3, in.Cluster().Leader().Role().Term)
}

// After a restart the server knows no terms before its state, and the probe names an entry from there.
func TestCommitIndexProvesAConflict(t *testing.T) {
	t.Parallel()
	for commit, want := range map[uint64]raft.ID{33: "c", 71: ""} {
		n, err := raft.New(raft.Config{ID: "a"}, raft.InitialState{HardState: raft.HardState{Term: 5}, Applied: 70,
			AppliedTerm: 5, FirstIndex: 1, Config: start(t).status().Config, ConfigIndex: 1}, nil, 0)
		require.NoError(t, err)
		n.Step(0, raft.Message{Type: raft.MsgAppend, From: "c", To: "a", Term: 6, PrevIndex: 32, PrevTerm: 4,
			Commit: commit, Sure: time.Second})
		require.Equal(t, want, n.Ready().Contradicted)
	}
}

// Two servers went back and have elected a leader. Its probes name only an entry that both histories share.
func TestCommitIndexProvesAConflictAfterASharedEntry(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
	require.Empty(t, s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 3, PrevIndex: 2, PrevTerm: 2, LastIndex: 2,
		Commit: 3, Sure: time.Second}))
	require.EqualValues(t, 2, s.status().Term)
}

// The leader's first probe was lost, and it takes no acknowledgement beyond the end of its own log.
func TestUnmatchedHeartbeatsInviteAProbe(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
	var matches []uint64
	for range 5 {
		out := s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 5})
		matches = append(matches, one(t, out, raft.MsgAppendReply).Match)
	}
	require.Equal(t, []uint64{3, 3, 3, 0, 0}, matches)
}

func TestConflictLastsUntilTheLeadersLogAgrees(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
	probe := func(from raft.ID, term, prev, prevTerm uint64) []raft.Message {
		return s.step(raft.Message{Type: raft.MsgAppend, From: from, Term: term, PrevIndex: prev, PrevTerm: prevTerm})
	}
	require.Empty(t, probe("c", 5, 2, 5))
	require.NotEmpty(t, probe("b", 2, 3, 2), "it concerns no other leader")
	require.Empty(t, s.step(raft.Message{Type: raft.MsgPreVote, From: "c", Term: 6, LastIndex: 9, LastTerm: 5}))
	require.Empty(t, probe("c", 5, 4, 5))
	s.step(raft.Message{Type: raft.MsgVoteReply, From: "c", Term: 5, Reject: true})
	require.EqualValues(t, 5, s.status().Term, "its responses still count")
	require.NotEmpty(t, probe("c", 6, 3, 2))
}

func TestHeartbeatsOfALaterTermDoNotProlongAConflict(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, applied(5, 1))
	s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 5, PrevIndex: 5, PrevTerm: 5})
	for _, follows := range []bool{false, true} {
		s.now += defaults.ElectionTimeout / 2
		s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 6})
		require.Equal(t, follows, s.status().Leader == "c")
	}
}

func TestMatchingEntriesDoNotHideAConflictBeforeThem(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
	require.Empty(t, s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 5, PrevIndex: 2, PrevTerm: 1,
		Entries: []raft.Entry{entry(3, 2)}}))
}

func TestProbeIsInvitedUntilThisLeaderHasShownItsLog(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, applied(5, 1))
	s.step(chunk(0))
	match := func(m raft.Message) uint64 { return one(t, s.step(m), raft.MsgAppendReply).Match }
	heartbeat := raft.Message{Type: raft.MsgAppend, From: "b", Term: 3}
	for range 3 {
		s.step(heartbeat)
	}
	require.Zero(t, match(heartbeat), "the snapshot was of an earlier term")
	require.EqualValues(t, 5, match(firstEntry(3)))
	require.EqualValues(t, 5, match(heartbeat))
}

func TestConflictIsReportedAtOnce(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, applied(5, 1))
	s.n.Step(s.now, raft.Message{Type: raft.MsgAppend, From: "c", To: "a", Term: 5, PrevIndex: 5, PrevTerm: 5})
	require.True(t, s.n.HasReady())
	require.EqualValues(t, 1, s.status().Garbage)
}
