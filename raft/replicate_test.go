package raft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// applied is the state of a voter that has applied entries of term 1 up to an index. Its log on disk begins at first.
func applied(index, first uint64) raft.InitialState {
	return raft.InitialState{HardState: raft.HardState{Term: 1}, Applied: index, AppliedTerm: 1, FirstIndex: first,
		Config: voters("abc"), ConfigIndex: 1}
}

// aheadOfC returns the leader of term 2, which has only entry 6 in memory, and those from first on its disk. It has just
// learned that the log of c ends at index 2.
func aheadOfC(t *testing.T, settings raft.Config, first uint64) *server {
	s := startFrom(t, settings, time.Minute, applied(5, first))
	s.manual = true
	s.lead()
	s.ack("b")
	s.step(s.rejection(5, 2))
	return s
}

// rejection is the response of c if it lacks the entry at prev, and its log ends at last.
func (s *server) rejection(prev, last uint64) raft.Message {
	return raft.Message{Type: raft.MsgAppendReply, From: "c", Term: 2, Reject: true, PrevIndex: prev, HintIndex: last,
		HintTerm: 1, SentAt: s.now}
}

// logRead completes a read of the log with the entries that have these indexes, and returns what is sent.
func (s *server) logRead(r raft.LogRead, err error, indexes ...uint64) []raft.Message {
	var entries []raft.Entry
	for _, i := range indexes {
		entries = append(entries, entry(i, 1))
	}
	return s.do(func() { s.n.LogRead(s.now, r, entries, err) })
}

func TestUnreadableLogIsReplacedByASnapshot(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{}, 1)
	s.logRead(pop(t, &s.logReads), errDisk)
	one(t, s.chunkRead(0, nil), raft.MsgSnapshot)
}

func TestLateReadOfTheLogLeavesASnapshotAlone(t *testing.T) {
	t.Parallel()
	for _, err := range []error{nil, errDisk} {
		s := aheadOfC(t, raft.Config{}, 1)
		s.n.Compacted(s.now, 6)
		s.tick()
		require.Empty(t, s.logRead(pop(t, &s.logReads), err, 2, 3))
		one(t, s.chunkRead(0, nil), raft.MsgSnapshot)
	}
}

func TestUselessReadOfTheLogIsRepeated(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{}, 1)
	for _, other := range []raft.ID{"removed", "b", "c"} {
		require.Empty(t, s.logRead(raft.LogRead{For: other, Lo: 2}, nil, 2, 3), "the leader has not asked for it")
	}
	s.tick()
	require.Len(t, s.logReads, 1, "one read at a time")
	require.Empty(t, s.logRead(pop(t, &s.logReads), nil))
	s.tick()
	require.Empty(t, s.logRead(pop(t, &s.logReads), nil, 2), "that gives only the previous term")
	require.Len(t, one(t, s.logRead(pop(t, &s.logReads), nil, 3, 4), raft.MsgAppend).Entries, 2)
}

func TestEntriesThatNoLongerFitAreNotSent(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]uint64{"the follower has fewer": 1, "the follower has none": 0} {
		s := aheadOfC(t, raft.Config{}, 1)
		s.step(s.rejection(2, last))
		require.Empty(t, s.logRead(pop(t, &s.logReads), nil, 2, 3), name)
		require.EqualValues(t, 1, pop(t, &s.logReads).Lo, name)
	}
}

func TestNothingIsReadForASilentFollower(t *testing.T) {
	t.Parallel()
	for _, err := range []error{nil, errDisk} {
		s := aheadOfC(t, raft.Config{}, 1)
		s.keepLeading(defaults.ElectionTimeout)
		s.logRead(pop(t, &s.logReads), err, 2)
		require.Zero(t, len(s.logReads)+len(s.chunkReads))
		s.keepLeading(2*defaults.HeartbeatInterval, "c")
		require.Equal(t, 1, len(s.logReads)+len(s.chunkReads))
	}
}

func TestLostProbeFromTheDiskIsRepeatedWithoutARead(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{}, 1)
	s.logRead(pop(t, &s.logReads), nil, 2, 3, 4)
	sent := s.keepLeading(defaults.HeartbeatInterval, "c")
	require.True(t, slices.ContainsFunc(sent, func(m raft.Message) bool { return m.To == "c" && m.PrevIndex == 2 }))
	require.Empty(t, s.logReads)
}

// A rejection of what a follower has acknowledged shows a rolled back disk, unless it is the older of the two.
func TestOnlyALaterRejectionShowsLostEntries(t *testing.T) {
	t.Parallel()
	for _, kind := range []raft.MessageType{raft.MsgAppendReply, raft.MsgSnapshotReply} {
		s := sender(t)
		s.chunkRead(0, nil)
		s.now++
		s.step(raft.Message{Type: kind, From: "c", Term: 2, Match: 5, Snapshot: snapshotAt(5, 1), Done: true, SentAt: s.now})
		s.step(s.rejection(5, 2))
		require.Empty(t, s.lost)
		s.now++
		s.step(s.rejection(5, 2))
		require.Equal(t, []raft.ID{"c"}, s.lost)
		require.Zero(t, s.status().Followers[1].Match)
	}
}

func TestAcknowledgementOfARemovedServerIsIgnored(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	require.Empty(t, s.ack("removed"))
	require.Zero(t, s.status().CommitIndex)
}

func TestWriteOfReplacedEntriesMakesNothingDurable(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.noDisk = true
	for _, term := range []uint64{2, 3} {
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: term, PrevIndex: 2, PrevTerm: 2,
			Entries: []raft.Entry{entry(3, term)}})
	}
	s.persist(pop(t, &s.stuck))
	require.EqualValues(t, 2, s.status().StableIndex)
}

// Acknowledgements that wait for one write are merged. That must not swallow other responses, or cross a term.
func TestOnlyAcknowledgementsOfOneTermAreMerged(t *testing.T) {
	t.Parallel()
	after := func(prev, term uint64) raft.Message {
		return raft.Message{Type: raft.MsgAppend, From: "b", To: "a", Term: term, PrevIndex: prev, PrevTerm: 1,
			Entries: []raft.Entry{entry(prev+1, 1)}}
	}
	vote := raft.Message{Type: raft.MsgVote, From: "b", To: "a", Term: 2, LastIndex: 1, LastTerm: 1}
	for name, x := range map[string]struct {
		first, second raft.Message
		responses     int
	}{
		"one term":          {after(1, 2), after(2, 2), 1},
		"two terms":         {after(1, 2), after(2, 3), 2},
		"a rejection first": {after(7, 2), after(1, 2), 2},
		"a rejection last":  {after(1, 2), after(7, 2), 2},
		"a vote first":      {vote, after(1, 2), 2},
	} {
		s := start(t)
		s.n.Step(s.now, x.first)
		require.Len(t, s.step(x.second), x.responses, name)
	}
}

func TestFollowerJustBeforeTheLogGetsASnapshot(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{}, 3)
	require.Len(t, s.chunkReads, 1, "the term of entry 2 is gone")
}

func TestCompactionStopsAtTheAppliedIndex(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.n.Compacted(s.now, 99)
	require.EqualValues(t, 3, s.status().FirstIndex)
}

func TestProposalsAndAppendsKeepToTheirBytes(t *testing.T) {
	t.Parallel()
	s := startWith(t, raft.Config{MaxUncommittedBytes: 1000, MaxAppendBytes: 300}, time.Minute)
	s.lead()
	data := make([]byte, 200)
	_, _, err := s.n.Propose(s.now, data, data, data, data)
	require.ErrorIs(t, err, raft.ErrTooMuchUncommitted)
	s.ack("b")
	out := s.do(func() { _, _, err = s.n.Propose(s.now, data, data) })
	require.NoError(t, err)
	require.Len(t, one(t, out, raft.MsgAppend).Entries, 1)
}

func TestReadyReportsTheLowestDroppedIndex(t *testing.T) {
	t.Parallel()
	s := start(t, 1, 1, 1)
	replace := func(index, term, prevTerm uint64) {
		s.n.Step(s.now, raft.Message{Type: raft.MsgAppend, From: "b", To: "a", Term: term, PrevIndex: index - 1,
			PrevTerm: prevTerm, Entries: []raft.Entry{entry(index, term), entry(index+1, term)}})
	}
	replace(4, 2, 1)
	replace(2, 3, 1)
	replace(3, 4, 3)
	require.EqualValues(t, 2, s.n.Ready().DroppedFrom)
}

// A late read of the log makes the leader forget the term of entry 6, which is in flight and then leaves its memory.
func TestStalledFollowerIsNotProbedWithAForgottenTerm(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{CacheBytes: 1}, time.Minute, applied(5, 1))
	s.manual = true
	s.lead()
	s.step(s.rejection(5, 4))
	s.logRead(pop(t, &s.logReads), nil, 4)
	hasFive := raft.Message{Type: raft.MsgAppendReply, From: "c", Term: 2, Match: 5, SentAt: s.now}
	s.step(hasFive)
	s.step(s.rejection(6, 5))
	s.logRead(pop(t, &s.logReads), nil, 5)
	_, _, err := s.n.Propose(s.now, []byte("x"))
	require.NoError(t, err)
	s.ack("b")
	s.step(hasFive)
	require.EqualValues(t, 7, s.status().Followers[1].Next)
	s.now += defaults.HeartbeatInterval
	hasFive.SentAt = s.now
	require.Empty(t, s.step(hasFive))
	require.EqualValues(t, 6, s.status().Followers[1].Next)
}

func TestRepeatedRejectionDoesNotHideTheNextOne(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{}, 1)
	s.logRead(pop(t, &s.logReads), nil, 2, 3)
	repeated, next := s.rejection(5, 2), s.rejection(2, 1)
	s.now++
	s.step(repeated)
	s.step(next)
	require.EqualValues(t, 1, pop(t, &s.logReads).Lo)
}
