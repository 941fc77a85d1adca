package replica

import (
	"fmt"
	"time"

	"concord/raft"
)

// checksum says what the results of the entries behind From, up to To, should be. In round 0 it is from a stamp of the
// leader of Term. In a later round it is a verdict, with which a majority has replaced the round before.
type checksum struct {
	Term, From, To, Sum uint64
	Round               uint64 `json:",omitempty"`
}

func (c checksum) diverged() error {
	return fmt.Errorf("entries %d to %d: %w", c.From+1, c.To, ErrDiverged)
}

// stamped is the checksum in an entry's stamp.
func (o *outcome) stamped() checksum {
	return checksum{Term: o.entry.Term, From: o.stamp.from, To: o.stamp.to, Sum: o.stamp.sum}
}

// recollection is what a folder knows of the results that its state holds.
type recollection struct {
	sums sums
	// differences are the stamps inside a durable machine's state that its receipts contradict. There is only the first of
	// each term, because a verdict against that voids the others.
	differences []difference
}

type difference struct {
	against checksum
	own     uint64
}

// add takes a run with saved receipts. It compares at once, because a long log outlasts the sums.
func (r *recollection) add(run []outcome) {
	r.sums.addAll(run)
	for i := range run {
		c, n := run[i].stamped(), len(r.differences)
		own, known := r.sums.between(c.From, c.To)
		if known && own != c.Sum && (n == 0 || r.differences[n-1].against.Term != c.Term) {
			r.differences = append(r.differences, difference{c, own})
		}
	}
}

// comparison is what a server keeps to compare its results with those of the others.
type comparison struct {
	recollection
	// replayed is the last entry that was not new when this server applied it: its folder had the entry at the start, a
	// snapshot has brought it, or it precedes the server's addition.
	replayed uint64
	// checked is up to where there are stamps that no verdict has overruled. This server's next stamp begins there.
	checked uint64
	// uncompared are the last outcomes of a run. Nobody learns of that run until none is left.
	uncompared []outcome

	doubt      *doubt                    // nil: none
	dissent    map[raft.ID]time.Duration // until when a server is known to have other results
	announceAt time.Duration
}

// nextStamp covers the results that no stamp has covered yet. Its sum is 0 if there are none.
func (s *server) nextStamp() stamp {
	st := stamp{tick: s.now - s.stampedAt, from: max(s.checked, s.sums.first), to: s.applied.Meta.Index}
	// A replay must first pass the stamps in the log. A stamp of its wrong results would stop the right program, too.
	if st.to < s.replayed && s.applied.Meta.Term < s.view.Term {
		st.to = st.from
	}
	st.sum, _ = s.sums.between(st.from, st.to)
	return st
}

// onRun follows each job that has applied entries.
func (s *server) onRun() {
	s.uncompared = s.applier.outcomes
	s.sums.addAll(s.uncompared)
	joined := s.hasJoined(s.applied.Meta.Config, nil)
	for i := 0; i < len(s.uncompared) && !joined; i++ {
		e := &s.uncompared[i].entry
		s.replayed, joined = max(s.replayed, e.Index), e.Type == raft.EntryConfig && s.hasJoined(*e.Config, nil)
	}
	s.compare()
}

// compare checks this server's results against the verdicts, and against the stamps of the loaded state and the last
// run. It pauses at a difference, and is called again when the doubt has ended.
func (s *server) compare() {
	for _, verdict := range s.self.Verdicts {
		if !s.passes(verdict) {
			return
		}
	}
	for ; len(s.differences) > 0; s.differences = s.differences[1:] {
		if d := s.differences[0]; !s.self.Verdicts.overrule(d.against) && !s.tolerates(d) {
			return
		}
	}
	if len(s.uncompared) == 0 {
		return
	}
	for ; len(s.uncompared) > 0; s.uncompared = s.uncompared[1:] {
		o := &s.uncompared[0]
		stamped := o.stamped()
		if o.entry.Type != raft.EntryCommand || s.self.Verdicts.overrule(stamped) {
			continue
		}
		if !s.passes(stamped) {
			return
		}
		s.checked = max(s.checked, stamped.To)
	}
	s.uncompared = nil
	s.onApplied()
}

// passes tells whether this server may go on past a checksum. It can judge only the entries whose sums it has.
func (s *server) passes(c checksum) bool {
	if own, known := s.sums.between(c.From, c.To); known && own != c.Sum {
		return s.tolerates(difference{c, own})
	}
	return s.doubt == nil
}

// tolerates tells whether this server may go on despite a difference, and begins a doubt if not.
func (s *server) tolerates(d difference) bool {
	if s.cfg.AllowDivergence {
		s.warn("the results differ from the leader's", "error", d.against.diverged())
	} else if s.doubt == nil {
		s.beginDoubt(d.against, d.own)
	}
	return s.doubt == nil
}

// witnessed tells whether all of this server's results behind an index are from when their entries were new. Replays do
// not vote: those of one faulty program would agree with each other against results that a majority has returned.
func (s *server) witnessed(from uint64) bool {
	replays, known := s.sums.between(from, max(from, s.replayed))
	return known && replays == 0
}

// restartComparison follows a state that was loaded or installed.
func (s *server) restartComparison() {
	index := s.applied.Meta.Index
	s.comparison = comparison{recollection: s.applier.recalled, checked: index, replayed: max(s.replayed, index)}
	if s.applier.recalled = (recollection{}); s.sums.running == nil { // the folder is empty
		s.sums = newSums(index)
	}
	s.compare()
}
