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

// take judges the inputs of one batch, where nil is a timeout. The last input sends the messages.
func (b batches) take(inputs []*Message, after *State, sent ...Message) {
	b.t.Helper()
	for i, m := range inputs {
		r := &Recorded{Step: Step{Now: time.Second, Received: m, State: new(*after)}, Early: i < len(inputs)-1}
		if !r.Early {
			r.Sent = sent
		}
		require.Nil(b.t, b.judge.JudgeRecorded(r), "input %d", i)
	}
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
		b.take([]*Message{fromB(TimeoutNow, 1, 5), fromB(Append, 1, 6), fromB(TimeoutNow, 1, 7)}, candidate, orderedVote(7))
	})
	t.Run("an order from an earlier batch", func(t *testing.T) {
		b := startBatches(t)
		b.take([]*Message{fromB(TimeoutNow, 1, 5), fromB(Append, 1, 6)}, stateIn(Follower, 1, "", 1))
		wrong := b.judge.JudgeRecorded(&Recorded{Step: Step{Now: time.Second, State: candidate, Sent: []Message{orderedVote(5)}}})
		require.NotNil(t, wrong, "the order of an earlier batch explains no campaign")
	})
}
