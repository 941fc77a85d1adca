package raft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

func stateAt(index uint64) raft.SnapshotMeta {
	return raft.SnapshotMeta{Index: index, Term: 2, Config: voters("abc"), ConfigIndex: 1}
}

// withoutState starts a stateless server whose log has the entries 6 to 8, of term 2.
func withoutState(t *testing.T) *server {
	return startFrom(t, raft.Config{}, time.Minute, raft.InitialState{HardState: raft.HardState{Term: 2},
		Snapshot: stateAt(5), Applied: 5, AppliedTerm: 2, Config: voters("abc"), ConfigIndex: 1, FirstIndex: 6,
		Entries: []raft.Entry{entry(6, 2), entry(7, 2), entry(8, 2)}, Stateless: true})
}

func wholeState(index uint64) raft.Message {
	return raft.Message{Type: raft.MsgSnapshot, From: "b", Term: 2, Snapshot: new(stateAt(index)), Done: true}
}

func ninthEntry() raft.Message {
	return raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 8, PrevTerm: 2, Commit: 9,
		Entries: []raft.Entry{entry(9, 2)}}
}

func sendsAny(sent []raft.Message, kind raft.MessageType) bool {
	return slices.ContainsFunc(sent, func(m raft.Message) bool { return m.Type == kind })
}

func leadingWithoutState(t *testing.T) *server {
	s := withoutState(t)
	s.lead()
	return s
}

func (s *server) askForState(from raft.ID, least uint64) []raft.Message {
	st := s.status()
	return s.step(raft.Message{Type: raft.MsgAppendReply, From: from, Term: st.Term, Match: st.LastIndex, SentAt: s.now,
		Stateless: true, Index: least})
}

func TestStatelessServerVotesAndAcknowledges(t *testing.T) {
	t.Parallel()
	s := withoutState(t)
	vote := s.step(raft.Message{Type: raft.MsgVote, From: "b", Term: 3, LastIndex: 8, LastTerm: 2})
	require.False(t, one(t, vote, raft.MsgVoteReply).Reject)
	s = withoutState(t)
	ack := one(t, s.step(ninthEntry()), raft.MsgAppendReply)
	require.Equal(t, []any{uint64(9), true, uint64(5)}, []any{ack.Match, ack.Stateless, ack.Index})
	require.Empty(t, s.applied)
}

func TestSnapshotOfAStatelessServerKeepsLaterEntries(t *testing.T) {
	t.Parallel()
	for index, want := range map[uint64]struct {
		first, last uint64
		applies     int
	}{4: {6, 9, 0}, 5: {6, 9, 4}, 7: {6, 9, 2}, 9: {6, 9, 0}, 12: {13, 12, 0}} {
		s := withoutState(t)
		s.step(ninthEntry())
		require.True(t, one(t, s.step(wholeState(index)), raft.MsgSnapshotReply).Done)
		st := s.status()
		require.Equal(t, []any{want.first, want.last, index == 4}, []any{st.FirstIndex, st.LastIndex, st.Stateless}, index)
		require.Len(t, s.applied, want.applies, index)
	}
}

func TestEntriesGoOnWhileOnlyTheStateIsReplaced(t *testing.T) {
	t.Parallel()
	s := withoutState(t)
	s.manual = true
	s.step(wholeState(7))
	w := pop(t, &s.chunkWrites)
	require.True(t, w.KeepsLog)
	require.EqualValues(t, 9, one(t, s.step(ninthEntry()), raft.MsgAppendReply).Match)
	s.do(func() { s.n.SetStateless(s.now, false) })
	require.Empty(t, s.applied, "the installation would undo them")
	s.do(func() { s.n.ChunkWritten(s.now, w, nil) })
	require.Equal(t, []raft.Entry{entry(8, 2), entry(9, 2)}, s.applied)
}

func TestLeaderCommitsWithAFollowerThatGetsItsState(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.askForState("b", 3)
	require.Empty(t, s.chunkReads, "its own state is too old")
	s.askForState("b", 2)
	require.Len(t, s.chunkReads, 1)
	sent := s.do(func() {
		_, _, err := s.n.Propose(s.now, []byte("x"))
		require.NoError(t, err)
	})
	require.Len(t, one(t, sent, raft.MsgAppend).Entries, 1)
	s.askForState("b", 2)
	require.EqualValues(t, 3, s.status().CommitIndex)
	require.Len(t, s.chunkReads, 1)
	require.ErrorIs(t, s.n.TransferLeadership(s.now, "b"), raft.ErrStateless)
}

func TestStatelessServerCampaignsSoonIfOnlyItsLogCanWin(t *testing.T) {
	t.Parallel()
	s := withoutState(t)
	s.step(raft.Message{Type: raft.MsgPreVote, From: "b", Term: 3, LastIndex: 7, LastTerm: 2})
	require.True(t, sendsAny(s.tick(), raft.MsgPreVote))
}

func TestStatelessLeaderOnlyPassesItsLogOn(t *testing.T) {
	t.Parallel()
	s := leadingWithoutState(t)
	require.False(t, sendsAny(append(s.askForState("c", 1), s.askForState("c", 1)...), raft.MsgTimeoutNow))
	_, _, err := s.n.Propose(s.now, []byte("x"))
	require.ErrorIs(t, err, raft.ErrStateless)
	require.False(t, s.hasLease())
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 3, Reject: true, PrevIndex: 8, SentAt: s.now})
	require.Empty(t, s.chunkReads)
	require.EqualValues(t, "b", one(t, append(s.ack("b"), s.ack("b")...), raft.MsgTimeoutNow).To)
	require.Empty(t, s.applied)
}

func TestStatelessLeaderGivesOthersATurn(t *testing.T) {
	t.Parallel()
	s := leadingWithoutState(t)
	for end := s.now + 10*defaults.ElectionTimeout; s.now < end; s.tick() {
		require.Equal(t, raft.Leader, s.status().Role)
		s.askForState("b", 1)
	}
	require.Equal(t, raft.Follower, s.status().Role)
	require.Greater(t, s.status().ElectionDeadline, s.now+2*defaults.ElectionTimeout, "the others time out first")
}

func TestInstallOwn(t *testing.T) {
	t.Parallel()
	installs := func(s *server, meta raft.SnapshotMeta) bool {
		s.do(func() { s.n.InstallOwn(s.now, meta) })
		return s.status().AppliedIndex == meta.Index
	}
	later := stateAt(9)
	later.Term = 3
	require.False(t, installs(following(t), stateAt(7)), "it has a state")
	require.False(t, installs(withoutState(t), stateAt(4)), "the log does not reach back")
	require.False(t, installs(withoutState(t), later), "it has not seen that term")
	leader := leadingWithoutState(t)
	require.True(t, installs(leader, stateAt(7)))
	require.Equal(t, raft.Follower, leader.status().Role)

	empty := startFrom(t, raft.Config{}, 0, raft.InitialState{})
	id := one(t, empty.step(firstEntry(2)), raft.MsgReadIndex).ReadID
	require.False(t, installs(empty, stateAt(7)), "it is not admitted")
	empty.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: id, Index: 9})
	require.True(t, installs(empty, stateAt(7)))
	require.EqualValues(t, 9, empty.status().CatchUpTo)
}
