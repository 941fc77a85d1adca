package raft_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// One test for each rule of the paper, on a single Node that is fed by hand. Each quotes its rule.

// "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to follower" (figure 2, all
// servers).
func TestHigherTermMakesFollower(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "c", Term: 9, Reject: true})
	require.Equal(t, raft.Follower, s.status().Role)
	require.Equal(t, uint64(9), s.status().Term)
}

// "Reply false if term < currentTerm" (figure 2, both RPCs).
func TestLowerTermIsRefused(t *testing.T) {
	t.Parallel()
	s := start(t, 5)
	r := one(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 4}), raft.MsgAppendReply)
	require.True(t, r.Reject)
	require.Equal(t, uint64(5), r.Term)
	r = one(t, s.step(raft.Message{Type: raft.MsgVote, From: "b", Term: 4, LastIndex: 9, LastTerm: 3}), raft.MsgVoteReply)
	require.True(t, r.Reject)
}

// "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis" (section 5.2).
func TestOneVotePerTerm(t *testing.T) {
	t.Parallel()
	s := start(t)
	vote := raft.Message{Type: raft.MsgVote, From: "b", Term: 2, LastIndex: 1, LastTerm: 1}
	require.False(t, one(t, s.step(vote), raft.MsgVoteReply).Reject)
	other := vote
	other.From = "c"
	require.True(t, one(t, s.step(other), raft.MsgVoteReply).Reject)
	require.False(t, one(t, s.step(vote), raft.MsgVoteReply).Reject, "the same candidate may ask again")
}

// "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's log, grant vote"
// (figure 2; section 5.4.1).
func TestVoteOnlyForUpToDateLogs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		index, term uint64
		granted     bool
	}{{3, 3, true}, {4, 3, true}, {2, 4, true}, {2, 3, false}, {9, 2, false}} {
		s := start(t, 2, 3)
		r := one(t, s.step(raft.Message{Type: raft.MsgVote, From: "b", Term: 9, LastIndex: c.index, LastTerm: c.term}), raft.MsgVoteReply)
		require.Equal(t, c.granted, !r.Reject, "log ends with %d/%d", c.index, c.term)
	}
}

// "Updated on stable storage before responding to RPCs" (figure 2, persistent state).
func TestVoteWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.noDisk = true
	require.Empty(t, s.step(raft.Message{Type: raft.MsgVote, From: "b", Term: 2, LastIndex: 1, LastTerm: 1}))
	require.Equal(t, &raft.HardState{Term: 2, VotedFor: "b"}, s.stuck[0].HardState)
	s.persist(s.stuck[0])
	require.False(t, one(t, s.sent, raft.MsgVoteReply).Reject)
}

// The same for entries: an acknowledgement means that they are on disk. The server answers a heartbeat meanwhile, but
// acknowledges less.
func TestAcknowledgementWaitsForTheDisk(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1})
	s.noDisk = true
	require.Empty(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, Entries: []raft.Entry{entry(2, 2)}}))
	r := one(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2}), raft.MsgAppendReply)
	require.Equal(t, uint64(1), r.Match)
	s.sent = nil
	s.persist(s.stuck[0])
	require.Equal(t, uint64(2), one(t, s.sent, raft.MsgAppendReply).Match)
}

// "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm" (figure 2,
// AppendEntries 2).
func TestConsistencyCheck(t *testing.T) {
	t.Parallel()
	s := start(t, 2)
	r := one(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 2, PrevTerm: 3, Entries: []raft.Entry{entry(3, 3)}}), raft.MsgAppendReply)
	require.True(t, r.Reject)
	r = one(t, s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 5, PrevTerm: 3}), raft.MsgAppendReply)
	require.True(t, r.Reject)
	require.Equal(t, uint64(2), r.HintIndex)
	require.Equal(t, uint64(2), s.status().LastIndex)
}

// "If a log entry is committed in a given term, then that entry will be present in the logs of the leaders for all
// higher-numbered terms" (figure 3, Leader Completeness). A leader without it is another cluster's.
func TestAnotherHistoryIsNotTaken(t *testing.T) {
	t.Parallel()
	snapshot := &raft.SnapshotMeta{Index: 3, Term: 4, Config: start(t).status().Config, ConfigIndex: 1}
	for name, m := range map[string]raft.Message{
		"before":      {Type: raft.MsgAppend, PrevIndex: 2, PrevTerm: 4, Entries: []raft.Entry{entry(3, 4)}},
		"at the end":  {Type: raft.MsgAppend, PrevIndex: 3, PrevTerm: 4, Entries: []raft.Entry{entry(4, 4)}},
		"among them":  {Type: raft.MsgAppend, PrevIndex: 2, PrevTerm: 2, Entries: []raft.Entry{entry(3, 4), entry(4, 4)}},
		"a heartbeat": {Type: raft.MsgAppend, PrevIndex: 3, PrevTerm: 1},
		"a snapshot":  {Type: raft.MsgSnapshot, Snapshot: snapshot, Done: true},
	} {
		s := start(t, 2, 2, 2)
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 3, PrevTerm: 2, Commit: 3})
		require.EqualValues(t, 3, s.status().CommitIndex)
		m.From, m.To, m.Term = "c", "a", 5
		s.n.Step(s.now, m)
		require.Equal(t, raft.ID("c"), s.n.Ready().Contradicted, name)
		require.False(t, s.n.HasReady(), "it is told once")
		require.EqualValues(t, 4, s.status().LastIndex, name)
		require.EqualValues(t, 2, s.status().LastTerm, name)
	}
}

// "If an existing entry conflicts with a new one (same index but different terms), delete the existing entry and all
// that follow it" (figure 2, AppendEntries 3) - and only then: a delayed message must not shorten the log.
func TestOnlyConflictsTruncate(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, Entries: []raft.Entry{entry(2, 2)}})
	require.Equal(t, uint64(4), s.status().LastIndex)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 2, PrevTerm: 2, Entries: []raft.Entry{entry(3, 3)}})
	require.Equal(t, uint64(3), s.status().LastIndex)
	require.Equal(t, uint64(3), s.status().LastTerm)
}

// "If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry)" (figure 2,
// AppendEntries 5).
func TestFollowerCommitsNoFurtherThanItMatches(t *testing.T) {
	t.Parallel()
	s := start(t, 2, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3, PrevIndex: 2, PrevTerm: 2, Commit: 9})
	require.Equal(t, uint64(2), s.status().CommitIndex, "entry 3 is not known to be the leader's")
}

// "Raft never commits log entries from previous terms by counting replicas" (section 5.4.2).
func TestOnlyOwnTermIsCommittedByCounting(t *testing.T) {
	t.Parallel()
	s := start(t, 2)
	s.lead()
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 3, Match: 2, HintIndex: 2})
	require.Zero(t, s.status().CommitIndex)
	s.ack("b")
	require.Equal(t, uint64(3), s.status().CommitIndex)
	require.Len(t, s.applied, 3, "those before are committed indirectly")
}

// A leader's own disk counts like any other: "a majority" means durable (section 5.3; thesis section 10.2.1).
func TestLeaderCountsItselfOnlyOnceDurable(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.ack("b")
	s.noDisk = true
	s.sent = nil
	_, _, err := s.n.Propose(s.now, []byte("x"))
	require.NoError(t, err)
	s.pump()
	require.NotEmpty(t, one(t, s.sent, raft.MsgAppend).Entries, "but it replicates in parallel with its own disk")
	s.ack("b")
	require.Equal(t, uint64(2), s.status().CommitIndex)
	s.persist(s.stuck[0])
	require.Equal(t, uint64(3), s.status().CommitIndex)
}

// "A leader never overwrites or deletes entries in its log; it only appends" (figure 3, Leader Append-Only).
func TestLeaderTakesEntriesFromNobody(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, Entries: []raft.Entry{entry(2, 2)}})
	require.Equal(t, raft.Leader, s.status().Role)
	require.Equal(t, uint64(1), s.status().Garbage)
}

// "While waiting for votes, a candidate may receive an AppendEntries from another server claiming to be leader. If
// the leader's term is at least as large as the candidate's current term, then the candidate returns to follower
// state" (section 5.2).
func TestCandidateRecognizesTheWinner(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.now = s.n.NextDeadline()
	s.n.Tick(s.now)
	s.step(raft.Message{Type: raft.MsgPreVoteReply, From: "b", Term: 2})
	require.Equal(t, raft.Candidate, s.status().Role)
	s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 2, PrevIndex: 1, PrevTerm: 1})
	require.Equal(t, raft.Follower, s.status().Role)
	require.Equal(t, raft.ID("c"), s.status().Leader)
}

// "Election timeouts are chosen randomly from a fixed interval" (section 5.2): here [T, 2T).
func TestElectionTimeoutsAreSpread(t *testing.T) {
	t.Parallel()
	s := start(t)
	var shortest, longest time.Duration = time.Hour, 0
	for range 300 {
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 1})
		d := s.n.NextDeadline() - s.now
		shortest, longest = min(shortest, d), max(longest, d)
	}
	require.GreaterOrEqual(t, shortest, 600*time.Millisecond)
	require.Less(t, longest, 1200*time.Millisecond)
	require.Greater(t, longest-shortest, 500*time.Millisecond)
}

// The leader gives no read index before its first commit (thesis section 6.4, step 1), nor before a majority has
// answered a round (step 3).
func TestReadIndexNeedsCommitAndRound(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.n.ReadIndex(s.now, 7)
	s.pump()
	require.Empty(t, s.reads)
	beat := one(t, s.ack("b"), raft.MsgAppend)
	require.Empty(t, s.reads)
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Match: 2, HintIndex: 2, Round: beat.Round - 1})
	require.Empty(t, s.reads, "an answer to an older round")
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "b", Term: 2, Match: 2, HintIndex: 2, Round: beat.Round})
	require.Equal(t, []raft.ReadState{{ID: 7, Index: 2}}, s.reads)
}

// Every ReadIndex is answered, with an error when the leader is lost.
func TestReadsFailWithTheLeader(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.n.ReadIndex(s.now, 1, false)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1})
	s.n.ReadIndex(s.now, 2, false)
	s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 3, PrevIndex: 1, PrevTerm: 1})
	s.n.ReadIndex(s.now, 3, false)
	s.now += 1200 * time.Millisecond
	s.n.Tick(s.now) // nothing more was heard of the leader
	s.pump()
	require.Equal(t, []raft.ReadState{{ID: 1, Err: raft.ErrNoLeader}, {ID: 2, Err: raft.ErrNoLeader}, {ID: 3, Err: raft.ErrNoLeader}}, s.reads)
}

// "A leader must not append a new configuration until it has committed an entry from its term" (erratum to thesis
// section 4.1).
func TestChangeWaitsForFirstCommit(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	_, _, err := s.n.ProposeChange(s.now, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: "c"}})
	require.ErrorIs(t, err, raft.ErrNotReady)
	s.ack("b")
	_, _, err = s.n.ProposeChange(s.now, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: "c"}})
	require.NoError(t, err)
	_, _, err = s.n.ProposeChange(s.now, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: "b"}})
	require.ErrorIs(t, err, raft.ErrChangePending)
}

// A server that is not in its latest configuration still campaigns until that is committed (thesis section 4.2.2).
func TestRemovedServerCampaignsUntilCommitted(t *testing.T) {
	t.Parallel()
	s := start(t)
	cfg := &raft.Configuration{Servers: []raft.Server{{ID: "c", Suffrage: raft.Voter}}}
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, Entries: []raft.Entry{{Index: 2, Term: 2, Type: raft.EntryConfig, Config: cfg}}})
	s.now = s.n.NextDeadline()
	s.n.Tick(s.now)
	require.Equal(t, raft.PreCandidate, s.status().Role)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, Commit: 2})
	s.now = s.n.NextDeadline()
	s.n.Tick(s.now)
	require.Equal(t, raft.Follower, s.status().Role)
}

// A leader gives up its lease while it hands over leadership. Promises from before or during that do not bring it back
// (thesis section 6.4.1; DESIGN.md).
func TestLeaseAfterAbortedTransfer(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	s.ack("b")
	_, ok := s.n.LeaseRead(s.now)
	require.True(t, ok)
	require.NoError(t, s.n.TransferLeadership(s.now, "c"))
	_, ok = s.n.LeaseRead(s.now)
	require.False(t, ok)
	s.now += 599 * time.Millisecond
	s.n.Tick(s.now)
	s.pump()
	s.ack("b") // confirmed, but with Transfer set, so it promises nothing
	s.now += time.Millisecond
	s.n.Tick(s.now)
	s.pump()
	require.Empty(t, s.status().TransferTo)
	_, ok = s.n.LeaseRead(s.now)
	require.False(t, ok)
	s.now += time.Millisecond
	s.ack("b")
	_, ok = s.n.LeaseRead(s.now)
	require.True(t, ok)
}

// A vote that the leader asked for is granted during its lease, unless the leader has asked for a lease since.
func TestTransferOverridesOnlyOlderLeases(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		later    raft.Message // after the MsgTimeoutNow at 100 ms
		released bool
	}{
		{"nothing since", raft.Message{}, true},
		{"heartbeat of the transfer", raft.Message{SentAt: 150 * time.Millisecond, Transfer: true}, true},
		{"the transfer was aborted", raft.Message{SentAt: 150 * time.Millisecond}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, SentAt: 50 * time.Millisecond})
			if c.later.SentAt > 0 {
				c.later.Type, c.later.From, c.later.Term, c.later.PrevIndex, c.later.PrevTerm = raft.MsgAppend, "b", 2, 1, 1
				s.step(c.later)
			}
			out := s.step(raft.Message{Type: raft.MsgVote, From: "c", Term: 3, LastIndex: 1, LastTerm: 1, Transfer: true, SentAt: 100 * time.Millisecond})
			require.Equal(t, c.released, len(out) == 1 && !out[0].Reject)
			require.Equal(t, c.released, s.status().Term == 3, "otherwise not even the term is taken over")
		})
	}
}

// A hint never lets a server campaign before its promise to the leader is over.
func TestConnectionLostKeepsThePromise(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1})
	s.n.LeaderConnectionLost(s.now + 10*time.Millisecond)
	wait := s.n.NextDeadline() - s.now
	require.GreaterOrEqual(t, wait, 300*time.Millisecond)
	require.Less(t, wait, 338*time.Millisecond)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1})
	require.GreaterOrEqual(t, s.n.NextDeadline()-s.now, 600*time.Millisecond, "a wrong hint is forgotten")
}

// A process that was paused finds old messages of the leader. They say nothing about the time at which it reads them.
func TestOldNews(t *testing.T) {
	t.Parallel()
	s := start(t)
	const ahead, trip, beat = 5 * time.Second, 2 * time.Millisecond, 50 * time.Millisecond // ahead is this clock
	var clock time.Duration
	hears := func(sent time.Duration) time.Duration {
		out := s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1, SentAt: sent - ahead,
			Clock: clock})
		clock = out[0].Clock
		return s.status().LastContact
	}
	for range 20 {
		s.now += beat
		contact := hears(s.now - trip)
		require.LessOrEqual(t, contact, s.now)
		require.GreaterOrEqual(t, contact, s.now-beat)
	}
	paused, known := s.now, clock
	s.now += 10 * time.Second
	for sent := paused; sent < paused+time.Second; sent += beat { // what the connection could hold
		clock = known // the leader had heard nothing new
		require.LessOrEqual(t, hears(sent), sent)
	}
	require.GreaterOrEqual(t, hears(s.now-trip), s.now-2*beat)
}

// A state is as old as the last moment at which it had everything. To hear from the leader does not make it younger.
func TestHowFreshAStateIs(t *testing.T) {
	t.Parallel()
	s := start(t)
	hears := func(term, commit uint64, sure, clock time.Duration) {
		s.now += 50 * time.Millisecond
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: term, PrevIndex: 1, PrevTerm: 1, SentAt: s.now, Commit: commit,
			Sure: sure, Clock: clock})
	}
	hears(2, 1, s.now, 0)
	require.Zero(t, s.n.Fresh(), "the message may have waited on its way")
	at := s.now + 50*time.Millisecond
	hears(2, 1, at, at)
	require.Equal(t, at, s.n.Fresh())
	for range 10 {
		hears(2, 5, s.now+50*time.Millisecond, s.now+50*time.Millisecond) // four entries are on their way
		hears(2, 1, 0, s.now+50*time.Millisecond)                         // a heartbeat does not tell of them
		require.Equal(t, at, s.n.Fresh())
	}
	require.Equal(t, s.now, s.n.LastContact())
	hears(3, 1, s.now, 0)
	require.Equal(t, at, s.n.Fresh(), "the clock of another leader")

	l := start(t)
	l.lead()
	l.ack("b")
	answered := l.now
	require.Equal(t, answered, l.n.Fresh())
	l.now += 300 * time.Millisecond // a pause, in which others may have elected a leader
	l.n.Tick(l.now)
	require.Equal(t, answered, l.n.Fresh())
	l.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 9, PrevIndex: 99, PrevTerm: 9, Commit: 99, SentAt: l.now})
	require.Equal(t, answered, l.n.Fresh())
}

func TestProposeErrors(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, _, err := s.n.Propose(s.now, nil)
	require.ErrorIs(t, err, raft.ErrNotLeader)
	require.ErrorIs(t, s.n.TransferLeadership(s.now, "b"), raft.ErrNotLeader)
	s.lead()
	require.ErrorIs(t, s.n.TransferLeadership(s.now, "x"), raft.ErrNotVoter)
	require.NoError(t, s.n.TransferLeadership(s.now, ""))
	_, _, err = s.n.Propose(s.now, nil)
	require.ErrorIs(t, err, raft.ErrTransferring)
}

func TestConfigValidateReportsEverything(t *testing.T) {
	t.Parallel()
	require.NoError(t, raft.Config{ID: "a"}.WithDefaults().Validate())
	err := raft.Config{LeaseTimeout: -1, MaxInflight: -1}.WithDefaults().Validate()
	require.ErrorContains(t, err, "ID must be set")
	require.ErrorContains(t, err, "LeaseTimeout")
	require.ErrorContains(t, err, "MaxInflight")
}

func TestChangesOfConfigurations(t *testing.T) {
	t.Parallel()
	a, b := raft.Server{ID: "a", Suffrage: raft.Voter}, raft.Server{ID: "b", Suffrage: raft.Nonvoter}
	cfg := raft.Configuration{Servers: []raft.Server{a, b}}
	for _, c := range []struct {
		kind raft.ChangeType
		s    raft.Server
		want string
		err  error
	}{
		{raft.AddNonvoter, raft.Server{ID: "c"}, "a(voter) b(nonvoter) c(nonvoter)", nil},
		{raft.AddVoter, raft.Server{ID: "b"}, "a(voter) b(voter)", nil},
		{raft.AddVoter, raft.Server{ID: "0"}, "0(voter) a(voter) b(nonvoter)", nil},
		{raft.AddNonvoter, raft.Server{ID: "a", Address: "x:1"}, "a(voter) b(nonvoter)", nil},
		{raft.RemoveServer, raft.Server{ID: "b"}, "a(voter)", nil},
		{raft.AddNonvoter, b, "", raft.ErrNoChange},
		{raft.DemoteVoter, b, "", raft.ErrNoChange},
		{raft.DemoteVoter, a, "", raft.ErrNoVoters},
		{raft.RemoveServer, a, "", raft.ErrNoVoters},
		{raft.RemoveServer, raft.Server{ID: "z"}, "", raft.ErrUnknownServer},
		{raft.AddVoter, raft.Server{}, "", raft.ErrBadChange},
		{0, a, "", raft.ErrBadChange},
	} {
		next, err := cfg.With(raft.Change{Type: c.kind, Server: c.s})
		require.Truef(t, errors.Is(err, c.err), "%v %v: %v", c.kind, c.s, err)
		if c.err == nil {
			require.Equal(t, c.want, next.String())
			require.NoError(t, next.Validate())
		}
		require.Equal(t, "a(voter) b(nonvoter)", cfg.String(), "the old one stays")
	}
}
