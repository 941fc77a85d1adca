package replica

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/raft/quorum"
)

// doubtTimeouts is for how many election timeouts a server in doubt waits for voters that are silent or stuck. That
// leaves time for a restart and an election.
const doubtTimeouts = 10

const resultsDisputed = "the results of this server's state machine differ from another's, and it waits for a " +
	"majority to decide: do all voters run?"

const replayAdvice = ". Results that were replayed after a restart do not count. If the program has changed, go back to " +
	"the earlier version; if this server's results are right, start it with Options.AllowDivergence"

var errDisputed = errors.New(resultsDisputed)

// doubt is the state of a server whose results differ from a checksum. It polls the voters for theirs. Meanwhile it
// takes part in Raft, because they may need it to catch up, but its machine rests and nobody sees its state.
type doubt struct {
	against                checksum
	votes                  map[raft.ID]vote // with this server's own
	begun, askAt, deadline time.Duration
	handedOver             bool
}

// vote is a server's own checksum of the entries behind From, up to To. A poll has that of its sender.
type vote struct {
	From, To uint64
	// Known says that the vote counts: the server has the sum, and not from a replay.
	Known bool   `json:",omitempty"`
	Sum   uint64 `json:",omitempty"`
	// Progress is not zero if the server has yet to apply these entries. It grows while its machine works.
	Progress uint64 `json:",omitempty"`
}

func (s *server) beginDoubt(against checksum, own uint64) {
	s.env.Log.Warn("replica: the results differ from another server's, so this one asks the voters for theirs",
		"server", s.env.Self, "first", against.From+1, "last", against.To)
	s.doubt = &doubt{against: against, begun: s.now, deadline: s.doubtDeadline(),
		votes: map[raft.ID]vote{s.self.ID: {From: against.From, To: against.To, Known: s.witnessed(against.From), Sum: own}}}
}

func (s *server) doubtDeadline() time.Duration {
	return s.now + doubtTimeouts*s.cfg.Raft.ElectionTimeout
}

// onComparison takes a poll, a vote, or verdicts alone.
func (s *server) onComparison(c *control) {
	if c.Cluster == "" || c.Cluster != s.cluster() {
		return
	}
	s.learnVerdicts(c.Verdicts)
	if c.Vote == nil {
		return
	}
	if d := s.doubt; d != nil && d.against.From == c.Vote.From && d.against.To == c.Vote.To {
		if c.Vote.Progress > d.votes[c.From].Progress {
			d.deadline = s.doubtDeadline()
		}
		d.votes[c.From] = *c.Vote
	}
	if c.Type == pollControl {
		s.onPoll(c)
	}
}

func (s *server) onPoll(c *control) {
	own := vote{From: c.Vote.From, To: c.Vote.To}
	sum, known := s.sums.between(own.From, own.To)
	own.Sum, own.Known = sum, known && s.witnessed(own.From)
	if s.sums.first <= own.From && s.sums.last() < own.To {
		own.Progress = s.sums.last() + s.applier.steps.Load()
	}
	s.sendControl(c.sender, control{Type: voteControl, To: c.From, Vote: &own, Verdicts: s.self.Verdicts})
	if known && sum != c.Vote.Sum {
		if s.dissent == nil {
			s.dissent = map[raft.ID]time.Duration{}
		}
		s.dissent[c.From] = s.now + 2*s.cfg.Raft.ElectionTimeout
	}
}

// settleDifferences does what is due about results that differ, and returns when to do so again.
func (s *server) settleDifferences() time.Duration {
	for s.doubt != nil && s.unsavedVerdicts == 0 && s.countVotes() {
		s.doubt = nil
		s.compare()
	}
	due := min(s.poll(), s.announceVerdicts())
	if len(s.dissent) > 0 {
		maps.DeleteFunc(s.dissent, func(_ raft.ID, until time.Duration) bool { return until <= s.now })
		due = min(due, s.now+s.cfg.Raft.HeartbeatInterval)
	}
	if disputed := s.doubt != nil || s.dependsOnDissenters(); disputed != s.stalls.disputed {
		if s.stalls.disputed = disputed; disputed {
			s.counters.Stalls++
		}
		s.explainAll(s.whyCallsWait())
	}
	return due
}

// countVotes tells whether the doubt has ended in this server's favour. It stops the server if it never will.
func (s *server) countVotes() (cleared bool) {
	d := s.doubt
	if s.self.Verdicts.overrule(d.against) {
		return true
	}
	config, own := s.raft.Status().Config, d.votes[s.self.ID].Sum
	counts, most, awaited := map[uint64]int{}, 0, false
	for _, member := range config.Servers {
		switch v, voted := d.votes[member.ID]; {
		case member.Suffrage != raft.Voter:
		case v.Known:
			counts[v.Sum]++
			most = max(most, counts[v.Sum])
		case !voted || v.Progress != 0:
			awaited = true
		}
	}
	switch majority := quorum.Size(config.Voters()); {
	case counts[own] >= majority:
		verdict := d.against
		verdict.Sum, verdict.Round = own, verdict.Round+1
		s.saveVerdict(verdict)
	case most >= majority:
		s.stop(fmt.Errorf("a majority of the voters agrees on other results for %w", d.against.diverged()))
	case !awaited || s.now >= d.deadline:
		s.stop(fmt.Errorf("no majority of the voters is known to agree on %w"+replayAdvice, d.against.diverged()))
	}
	return false
}

// poll asks all voters again and again, because one that restarts may change its vote. It returns when it is next due.
func (s *server) poll() time.Duration {
	d := s.doubt
	if d == nil {
		return protocol.Never
	}
	if s.now >= d.askAt {
		d.askAt = s.now + s.cfg.Raft.HeartbeatInterval
		st, own := s.raft.Status(), d.votes[s.self.ID]
		for _, member := range st.Config.Servers {
			if member.Suffrage == raft.Voter && member.ID != s.self.ID {
				s.sendControl(s.directory.of(member.ID), control{Type: pollControl, To: member.ID, Vote: &own})
			}
		}
		if s.leads() && !d.handedOver && s.now-d.begun >= s.cfg.Raft.ElectionTimeout {
			d.handedOver = s.handOver(&st, "") // only once, because the successor may be in doubt too
		}
	}
	return d.askAt
}

// dependsOnDissenters tells whether a leader has a quorum only with voters whose results differ. Their help must not let
// it hand out more results that may be wrong.
func (s *server) dependsOnDissenters() bool {
	if len(s.dissent) == 0 || !s.leads() {
		return false
	}
	st, supporters := s.raft.Status(), 1
	for _, f := range st.Followers {
		if s.supports(&f) {
			supporters++
		}
	}
	return supporters < quorum.Size(st.Config.Voters())
}

// supports tells whether a leader can count on a follower's vote. One with other results responds, but may soon stop.
func (s *server) supports(f *raft.FollowerStatus) bool {
	_, dissents := s.dissent[f.ID]
	return f.Voter && !dissents && s.responds(f)
}

// doubtsSnapshot tells whether the snapshot that a follower would get has entries whose results are in doubt.
func (s *server) doubtsSnapshot() bool {
	marks := s.snapshots.marks
	return s.doubt != nil && max(marks[len(marks)-1].Index, s.transfers.exported) > s.doubt.against.From
}
