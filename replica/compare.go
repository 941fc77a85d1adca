package replica

import (
	"errors"
	"fmt"
	"time"

	"concord/raft"
	"concord/replica/internal/divergence"
	"concord/store/raftlog/wal"
)

// This file drives package divergence, which compares this server's results with those of the others.

// doubtTimeouts is for how many election timeouts a server in doubt waits for voters that are silent or stuck. That
// leaves time for a restart and an election.
const doubtTimeouts = 10

const resultsDisputed = "the results of this server's state machine differ from another's, and it waits for a " +
	"majority to decide: do all voters run?"

const replayAdvice = ". Results that were replayed after a restart do not count. If the program has changed, go back to " +
	"the earlier version; if this server's results are right, start it with Options.AllowDivergence"

var errDisputed = errors.New(resultsDisputed)

func diverged(c divergence.Checksum) error {
	return fmt.Errorf("entries %d to %d: %w", c.From+1, c.To, ErrDiverged)
}

// newDivergence returns the core for a server that starts from this folder.
func (f *folder) newDivergence() *divergence.Core {
	return divergence.New(divergence.Config{Self: f.self.ID, ElectionTimeout: f.cfg.Raft.ElectionTimeout,
		HeartbeatInterval: f.cfg.Raft.HeartbeatInterval, Patience: doubtTimeouts * f.cfg.Raft.ElectionTimeout,
		AllowDivergence: f.cfg.AllowDivergence}, f.self.Verdicts, f.log.State().LastIndex)
}

// forComparison returns what package divergence has to know of a run.
func forComparison(run []outcome) []divergence.Result {
	results := make([]divergence.Result, len(run))
	for i := range run {
		o := &run[i]
		results[i] = divergence.Result{Index: o.entry.Index, Receipt: o.receipt,
			Stamp: divergence.Checksum{Term: o.entry.Term, From: o.stamp.from, To: o.stamp.to, Sum: o.stamp.sum}}
	}
	return results
}

// nextStamp covers the results that no stamp has covered yet. Its sum is 0 if there are none.
func (s *server) nextStamp() stamp {
	c := s.divergence.NextStamp(s.view.Term, s.applied.Meta.Term)
	return stamp{tick: s.now - s.stampedAt, from: c.From, to: c.To, sum: c.Sum}
}

// onRun follows each job that has applied entries.
func (s *server) onRun() {
	run, joined := s.applier.outcomes, uint64(0)
	member := s.hasJoined(s.applied.Meta.Config, nil)
	for i := 0; i < len(run) && !member; i++ {
		e := &run[i].entry
		joined, member = e.Index, e.Type == raft.EntryConfig && s.hasJoined(*e.Config, nil)
	}
	s.carryOutComparison(s.divergence.Applied(s.now, forComparison(run), joined), nil)
}

// onComparison takes a poll, a vote, or verdicts alone.
func (s *server) onComparison(c *control) {
	if c.Cluster != "" && c.Cluster == s.cluster() {
		m := divergence.Message{From: c.From, Poll: c.Type == pollControl, Vote: c.Vote, Verdicts: c.Verdicts}
		s.carryOutComparison(s.divergence.Receive(s.now, m, s.applier.steps.Load()), c)
	}
}

// settleDifferences does what is due about results that differ, and returns when to do so again.
func (s *server) settleDifferences() time.Duration {
	view := divergence.View{Term: s.view.Term, Leader: s.view.Leader, Leads: s.leads(), Members: s.members().Servers}
	if s.divergence.NeedsVoters() {
		st := s.raft.Status()
		view.Newest = st.Config
		for _, f := range st.Followers {
			if f.Voter && s.responds(&f) {
				view.Responding = append(view.Responding, f.ID)
			}
		}
	}
	out := s.divergence.Tick(s.now, view)
	s.carryOutComparison(out.Effects, nil)
	if out.Disputed != s.stalls.disputed {
		if s.stalls.disputed = out.Disputed; out.Disputed {
			s.counters.Stalls++
		}
		s.explainAll(s.whyCallsWait())
	}
	return out.Next
}

// carryOutComparison carries out the effects of one input of the core. received is nil unless that input was a message.
func (s *server) carryOutComparison(effects []divergence.Effect, received *control) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case divergence.Release:
			s.onApplied()
		case divergence.Doubt:
			s.env.Log.Warn("replica: the results differ from another server's, so this one asks the voters for theirs",
				"server", s.env.Self, "first", e.Against.From+1, "last", e.Against.To)
		case divergence.Tolerate:
			s.warn("the results differ from the leader's", "error", diverged(e.Against))
		case divergence.Poll:
			s.sendControl(s.directory.of(e.To), control{Type: pollControl, To: e.To, Vote: &e.Vote})
		case divergence.Respond:
			s.sendControl(received.sender, control{Type: voteControl, To: received.From, Vote: &e.Vote, Verdicts: e.Verdicts})
		case divergence.Save:
			s.env.Log.Error("replica: a majority of the voters has overruled a leader's results: has a state machine "+
				"failed, or is it not deterministic?", "server", s.env.Self, "term", e.Verdict.Term,
				"first", e.Verdict.From+1, "last", e.Verdict.To)
			s.self.Verdicts = e.All
			s.writes.Add(s.now, s, wal.Task{Promise: s.self.encode()}, s.divergence.Saved)
		case divergence.Announce:
			s.sendControl(s.directory.of(e.To), control{Type: verdictControl, To: e.To, Verdicts: e.Verdicts})
		case divergence.Depose:
			order := control{Type: transferControl, To: e.Leader, Term: e.Term, Server: s.self.ID}
			s.sendControl(s.directory.of(e.Leader), order)
		case divergence.HandOver:
			if st := s.raft.Status(); s.handOver(&st, "") {
				s.divergence.HandedOver()
			}
		case divergence.Stop:
			if e.Outvoted {
				s.stop(fmt.Errorf("a majority of the voters agrees on other results for %w", diverged(e.Against)))
			} else {
				s.stop(fmt.Errorf("no majority of the voters is known to agree on %w"+replayAdvice, diverged(e.Against)))
			}
		}
	}
}

// supports tells whether a leader can count on a follower's vote in Raft. A follower with other results responds, but may
// soon stop.
func (s *server) supports(f *raft.FollowerStatus) bool {
	return f.Voter && !s.divergence.Dissents(f.ID) && s.responds(f)
}

// doubtsSnapshot tells whether the snapshot that a follower would get has entries whose results are in doubt.
func (s *server) doubtsSnapshot() bool {
	against, inDoubt := s.divergence.Doubted()
	marks := s.snapshots.marks
	return inDoubt && max(marks[len(marks)-1].Index, s.transfers.exported) > against.From
}
