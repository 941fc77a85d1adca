package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// A server refuses the requests that its driver has marked, except entries for a nonvoter.
func TestRequestForAnotherMachine(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		request       raft.Message
		refused, lost bool
	}{
		"pre-vote":      {raft.Message{Type: raft.MsgPreVote, LastIndex: 1, LastTerm: 1}, true, false},
		"vote":          {raft.Message{Type: raft.MsgVote, LastIndex: 1, LastTerm: 1}, true, false},
		"to a voter":    {raft.Message{Type: raft.MsgAppend, PrevIndex: 1, PrevTerm: 1, Voter: true}, true, true},
		"to a nonvoter": {raft.Message{Type: raft.MsgAppend, PrevIndex: 1, PrevTerm: 1}, false, false},
	} {
		for _, marked := range []bool{false, true} {
			m := x.request
			m.From, m.Term, m.Lost = "b", 2, marked
			out := start(t).step(m)
			require.Len(t, out, 1, name)
			require.Equal(t, marked && x.refused, out[0].Reject, name)
			require.Equal(t, marked && x.lost, out[0].Lost, name)
		}
	}
}

func TestFollowerWithoutItsLogUpholdsNoLease(t *testing.T) {
	t.Parallel()
	s := leading(t)
	require.True(t, s.hasLease())
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Reject: true, Lost: true})
	require.False(t, s.hasLease())
}

func TestEmptyServerNeedsAnAdmissionAsANonvoter(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		reject, voter bool
		entries       uint64
	}{"admitted": {entries: 1}, "refused": {reject: true}, "still a voter": {voter: true}} {
		s := startFrom(t, raft.Config{}, 0, raft.InitialState{})
		id := one(t, s.step(firstEntry(2)), raft.MsgReadIndex).ReadID
		s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: id, Index: 5, Reject: x.reject, Voter: x.voter})
		s.step(firstEntry(2))
		require.Equal(t, x.entries, s.status().LastIndex, name)
	}
}

// firstEntry is the message with which b sends the beginning of the log.
func firstEntry(term uint64) raft.Message {
	return raft.Message{Type: raft.MsgAppend, From: "b", Term: term,
		Entries: []raft.Entry{{Index: 1, Term: 1, Type: raft.EntryConfig, Config: new(voters("abc"))}}}
}

func TestAdmissionRejectsNoProbeOfAnEarlierTerm(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, raft.InitialState{})
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 5, PrevTerm: 2})
	id := one(t, s.step(firstEntry(3)), raft.MsgReadIndex).ReadID
	require.Empty(t, s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 3, ReadID: id, Index: 6}))
}

func TestAdmissionBindsUntilTheLogHasReachedIt(t *testing.T) {
	t.Parallel()
	st := applied(5, 1)
	st.HardState.Admission = raft.Position{Index: 10, Term: 1}
	s := startFrom(t, raft.Config{}, 0, st)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 1, PrevIndex: 5, PrevTerm: 1, Entries: []raft.Entry{entry(6, 1)}})
	require.Empty(t, s.tick())
	require.Empty(t, s.status().Leader, "it sends no clients to a silent leader")
	require.False(t, s.grants(raft.MsgVote, "c", 2), "the candidate lacks entry 10")
}

// A snapshot may end before entries that the server had acknowledged when it lost its disk.
func TestAdmissionBindsAServerThatBeginsWithASnapshot(t *testing.T) {
	t.Parallel()
	for admittedAt, caughtUp := range map[uint64]bool{9: true, 10: false} {
		s := startFrom(t, raft.Config{}, 0, raft.InitialState{})
		id := one(t, s.step(lastChunk(0)), raft.MsgReadIndex).ReadID
		s.step(raft.Message{Type: raft.MsgReadIndexReply, From: "b", Term: 2, ReadID: id, Index: admittedAt})
		s.step(lastChunk(0))
		require.EqualValues(t, 9, s.status().LastIndex)

		require.Equal(t, caughtUp, len(s.tick()) > 0, "it campaigns, admitted at %d", admittedAt)
		out := s.step(raft.Message{Type: raft.MsgVote, From: "c", Term: 3, LastIndex: 9, LastTerm: 2})
		require.Equal(t, caughtUp, !one(t, out, raft.MsgVoteReply).Reject, "it votes, admitted at %d", admittedAt)
	}
}

// A crash has come between the write of an admission and that of the first entry. Then the server forms a new cluster.
func TestFounderIsNotBoundByAnEarlierAdmission(t *testing.T) {
	t.Parallel()
	s := startFrom(t, raft.Config{}, 0, raft.InitialState{
		HardState: raft.HardState{Term: 1, Admission: raft.Position{Index: 10, Term: 1}}})
	s.n.MayForm(s.now, true)
	require.True(t, s.grants(raft.MsgVote, "b", 2))
	s.step(firstEntry(2))
	one(t, s.tick(), raft.MsgPreVote)
}

func TestShorterLogOfALaterTermHasReachedAnAdmission(t *testing.T) {
	t.Parallel()
	require.False(t, raft.Position{Index: 1, Term: 3}.Before(raft.Position{Index: 9, Term: 2}))
}

func TestLostEndBecomesTheAdmission(t *testing.T) {
	t.Parallel()
	lost := raft.Position{Index: 10, Term: 1}
	self, other := raft.Server{ID: "a", Suffrage: raft.Voter}, raft.Server{ID: "b", Suffrage: raft.Voter}
	for name, x := range map[string]struct {
		servers        []raft.Server
		admitted, want uint64
	}{
		"a voter":                   {[]raft.Server{self, other}, 0, 10},
		"with a later admission":    {[]raft.Server{self, other}, 12, 12},
		"beside a nonvoter":         {[]raft.Server{self, {ID: "b", Suffrage: raft.Nonvoter}}, 0, 10},
		"before its own addition":   {[]raft.Server{other}, 0, 10},
		"a founder that catches up": {[]raft.Server{self}, 8, 10},
		"a cluster's only server":   {[]raft.Server{self}, 0, 0},
	} {
		st := applied(5, 1)
		st.Config.Servers, st.Lost, st.HardState.Admission = x.servers, lost, raft.Position{Index: x.admitted, Term: 1}
		n, err := raft.New(raft.Config{ID: "a"}, st, nil, 0)
		require.NoError(t, err, name)
		require.Equal(t, x.want, n.Status().CatchUpTo, name)
		if x.want == lost.Index {
			require.Equal(t, lost, n.Ready().HardState.Admission, name)
		}
	}
}
