package raft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

func (s *server) hasLease() bool {
	_, _, index := s.n.Lease(s.now)
	return index != 0
}

func TestReadAtAFollowerFailsWithItsLeader(t *testing.T) {
	t.Parallel()
	failed := []raft.ReadState{{ID: 7, Err: raft.ErrNoLeader}}
	s := start(t)
	s.do(func() { s.n.ReadIndex(s.now, 7) })
	require.Equal(t, failed, s.reads, "it has no leader")
	for name, x := range map[string]struct {
		then raft.Message
		want []raft.ReadState
	}{
		"a refusal":       {raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: 7, Reject: true}, failed},
		"a new leader":    {raft.Message{Type: raft.MsgAppend, From: "c", Term: 3}, failed},
		"another history": {raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 1}, failed},
		"an earlier read": {raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: 6, Index: 1}, nil},
		"another server":  {raft.Message{Type: raft.MsgReadIndexReply, From: "c", Term: 2, ReadID: 7, Index: 1}, nil},
	} {
		s := following(t)
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, Commit: 2})
		s.n.ReadIndex(s.now, 7)
		s.step(x.then)
		require.Equal(t, x.want, s.reads, name)
	}
}

func TestFormerLeaderRefusesTheReadsOfFollowers(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.step(raft.Message{Type: raft.MsgReadIndex, From: "c", Term: 2, ReadID: 7})
	for _, m := range []raft.Message{
		{Type: raft.MsgAppend, From: "b", Term: 3}, {Type: raft.MsgReadIndex, From: "c", Term: 3, ReadID: 8},
	} {
		require.True(t, one(t, s.step(m), raft.MsgReadIndexReply).Reject)
	}
}

func TestRoundThatHasNotBegunConfirmsNoRead(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Round: 1})
	s.do(func() { s.n.ReadIndex(s.now, 7) })
	require.Empty(t, s.reads)
}

func TestReadWithIDZeroIsNoAdmission(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.n.ReadIndex(s.now, 0)
	s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, Index: 2})
	require.Equal(t, []raft.ReadState{{Index: 2}}, s.reads)
}

func TestLeaderVouchesForNoCommitIndexBeforeItsFirstCommit(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, SentAt: s.now})
	require.Zero(t, one(t, s.tick(), raft.MsgAppend).Sure)
	require.Equal(t, s.now, one(t, s.ack("b"), raft.MsgAppend).Sure)
}

func TestStateIsFreshOnlyOnceAVouchedIndexIsApplied(t *testing.T) {
	t.Parallel()
	s := following(t)
	m := raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, SentAt: 20, Sure: 20, Clock: s.now + 1}
	s.step(m)
	require.Zero(t, s.n.Fresh(), "it echoes the clock of an earlier process")
	m.Clock, m.Sure = s.now, 0
	s.step(m)
	require.Zero(t, s.n.Fresh(), "the leader is not sure")
	m.Sure, m.Commit = 20, 3
	s.step(m)
	require.Zero(t, s.n.Fresh(), "entry 3 is missing")
	m.Entries = []raft.Entry{entry(3, 2)}
	s.step(m)
	require.Equal(t, s.now, s.n.Fresh())
}

func TestClockOfAFormerLeaderMakesNothingFresh(t *testing.T) {
	t.Parallel()
	for _, heartbeatFirst := range []bool{false, true} {
		s := following(t)
		then := s.now
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, SentAt: 20, Sure: 20, Clock: then})
		s.now += time.Second
		m := raft.Message{Type: raft.MsgAppend, From: "c", Term: 3, SentAt: time.Hour, Sure: time.Hour}
		if heartbeatFirst {
			s.step(m)
		}
		m.Clock = then
		s.step(m)
		require.Equal(t, then, s.n.Fresh())
	}
}

func TestLateResponseTakesNoConfirmationOfAReadBack(t *testing.T) {
	t.Parallel()
	s := startAmong(t, "abcde")
	s.tick()
	for _, kind := range []raft.MessageType{raft.MsgPreVoteReply, raft.MsgVoteReply} {
		s.step(raft.Message{Type: kind, From: "b", Term: 2})
		s.step(raft.Message{Type: kind, From: "c", Term: 2})
	}
	s.ack("b")
	s.ack("c")
	round := one(t, s.do(func() { s.n.ReadIndex(s.now, 7) }), raft.MsgAppend).Round
	confirm := func(from raft.ID, round uint64) {
		s.step(raft.Message{Type: raft.MsgAppendReply, From: from, Term: 2, Match: 2, Round: round, SentAt: s.now})
	}
	confirm("b", round)
	confirm("b", round-1)
	require.Empty(t, s.reads)
	confirm("c", round)
	require.Equal(t, []raft.ReadState{{ID: 7, Index: 2}}, s.reads)
}

// A heartbeat that overtakes a new leader's first entry would depose a leader with another history, since it proves nothing.
func TestASoleVoterSendsNothingForARead(t *testing.T) {
	t.Parallel()
	in := rafttest.NewInterpreter()
	out := in.Exec("cluster a nonvoters=b\nsettle\nread a 1")
	require.NotContains(t, out, "error")
	require.Equal(t, []raft.ReadState{{ID: 1, Index: 2}}, in.Cluster().Server("a").Reads)
	require.Empty(t, in.Cluster().Network)
}
