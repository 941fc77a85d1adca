package raftspec

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// batches judges the server "a" of three voters, which starts in term 1 with one entry, and shows one state for each batch.
type batches struct {
	t     *testing.T
	judge *Judge
}

func logOfTerms(terms ...uint64) Log {
	log := Log{Configs: []Config{{Index: 1, Voters: []string{"a", "b", "c"}}}}
	for i, term := range terms {
		log.Runs = append(log.Runs, Point{uint64(i + 1), term})
	}
	return log
}

func stateIn(role Role, term uint64, vote string, logTerms ...uint64) *State {
	return &State{Role: role, Term: term, Vote: vote, Log: logOfTerms(logTerms...)}
}

func startBatches(t *testing.T) batches {
	b := batches{t, NewJudge("a")}
	require.Nil(t, b.judge.JudgeRecorded(&Recorded{Step: Step{Started: &Disk{Term: 1, Log: logOfTerms(1)},
		Settings: &Settings{PreVote: true}, State: stateIn(Follower, 1, "", 1)}}))
	return b
}

// take requires that a batch breaks no rule.
func (b batches) take(inputs []*Message, after *State, sent ...Message) {
	b.t.Helper()
	require.Empty(b.t, b.brokenRule(inputs, after, sent...))
}

// brokenRule judges the inputs of one batch, where nil is a timeout. The last input sends the messages.
func (b batches) brokenRule(inputs []*Message, after *State, sent ...Message) string {
	for i, m := range inputs {
		r := &Recorded{Step: Step{Now: time.Second, Received: m, State: new(*after)}, Early: i < len(inputs)-1}
		if !r.Early {
			r.Sent = sent
		}
		if wrong := b.judge.JudgeRecorded(r); wrong != nil {
			return wrong.Rule
		}
	}
	return ""
}

func fromB(kind Type, term uint64, sentAt time.Duration) *Message {
	return &Message{Type: kind, From: "b", To: "a", Term: term, SentAt: sentAt, Log: Log{Base: Point{1, 1}}}
}

func orderedVote(sentAt time.Duration) Message {
	return Message{Type: Vote, From: "a", To: "c", Term: 2, Log: Log{Base: Point{1, 1}}, Transfer: true, SentAt: sentAt}
}

func TestTransfersAmidABatch(t *testing.T) {
	t.Parallel()
	timeout, candidate := []*Message{nil}, stateIn(Candidate, 2, "a", 1)
	t.Run("an order, and then a heartbeat", func(t *testing.T) {
		startBatches(t).take([]*Message{fromB(TimeoutNow, 1, 5), fromB(Append, 1, 6)}, candidate, orderedVote(5))
	})
	t.Run("a pre-candidate obeys only the second order", func(t *testing.T) {
		b := startBatches(t)
		b.take(timeout, stateIn(PreCandidate, 1, "", 1))
		b.take([]*Message{fromB(TimeoutNow, 1, 5), fromB(Append, 1, 6), fromB(TimeoutNow, 1, 7), fromB(Append, 1, 8)},
			candidate, orderedVote(7))
	})
	t.Run("a pre-candidate drops a pre-vote, and obeys an order", func(t *testing.T) {
		b := startBatches(t)
		b.take(timeout, stateIn(PreCandidate, 1, "", 1))
		b.take([]*Message{fromB(PreVoteReply, 2, 0), fromB(Append, 1, 6), fromB(TimeoutNow, 1, 7)}, candidate, orderedVote(7))
	})
	t.Run("an order from an earlier batch", func(t *testing.T) {
		b := startBatches(t)
		b.take([]*Message{fromB(TimeoutNow, 1, 5), fromB(Append, 1, 6)}, stateIn(Follower, 1, "", 1))
		require.Equal(t, "pre-vote-quorum", b.brokenRule(timeout, candidate, orderedVote(5)))
	})
}

func TestElectionsAmidABatch(t *testing.T) {
	t.Parallel()
	preCandidate := func(t *testing.T) batches {
		b := startBatches(t)
		b.take([]*Message{nil}, stateIn(PreCandidate, 1, "", 1))
		return b
	}
	preVote, heartbeat, vote := fromB(PreVoteReply, 2, 0), fromB(Append, 1, 6), fromB(VoteReply, 2, 0)
	candidate, deposed := stateIn(Candidate, 2, "a", 1), stateIn(Follower, 3, "", 1, 2)
	t.Run("a quorum of pre-votes, and then heartbeats of the old term", func(t *testing.T) {
		preCandidate(t).take([]*Message{preVote, heartbeat}, candidate)
		preCandidate(t).take([]*Message{preVote, heartbeat, heartbeat}, candidate)
	})
	t.Run("a pre-vote that comes after the heartbeat", func(t *testing.T) {
		require.Equal(t, "pre-vote-quorum", preCandidate(t).brokenRule([]*Message{heartbeat, preVote}, candidate))
	})
	t.Run("the pre-votes of an earlier batch", func(t *testing.T) {
		b := preCandidate(t)
		b.take([]*Message{preVote, heartbeat}, stateIn(Follower, 1, "", 1))
		require.Equal(t, "pre-vote-quorum", b.brokenRule([]*Message{nil}, candidate))
	})
	t.Run("a heartbeat that the server has accepted", func(t *testing.T) {
		b := preCandidate(t)
		for _, step := range []Step{{Received: preVote}, {Received: heartbeat}, {Received: heartbeat, Response: Accepted}} {
			step.State = new(*candidate)
			require.Nil(t, b.judge.JudgeRecorded(&Recorded{Step: step, Early: true}))
		}
		require.Equal(t, "pre-vote-quorum", b.brokenRule([]*Message{nil}, candidate))
	})
	t.Run("a victory, and then a higher term", func(t *testing.T) {
		b := preCandidate(t)
		b.take([]*Message{preVote}, candidate)
		b.take([]*Message{vote, fromB(Vote, 3, 0)}, deposed)
	})
	t.Run("an entry without a victory", func(t *testing.T) {
		b := preCandidate(t)
		b.take([]*Message{preVote}, candidate)
		require.Equal(t, "log-as-predicted", b.brokenRule([]*Message{fromB(Vote, 3, 0), vote}, deposed))
	})
}
