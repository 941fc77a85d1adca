package node

import (
	"strings"

	"concord/raft"
)

// Raft decides what a server may do whose log has lost its end. This file only reports that. See "A damaged last batch"
// in datadir/DESIGN.md.

// reportLostEnd logs at the start if Raft goes on without the lost entries.
func (s *server) reportLostEnd(lost raft.Position) {
	if s.logEnd().Before(lost) && s.raft.Status().CatchUpTo == 0 {
		s.givenUpTo = lost.Index
		s.n.log(Error, "raft", "the cluster has no other server, so the writes in the damaged end of the raft log are lost",
			"last-index", s.raft.LastIndex(), "lost-up-to", lost.Index)
	}
}

// lostUpTo is where the log has ended, if it still lacks those entries or has given them up since the start; otherwise 0.
func (s *server) lostUpTo() uint64 {
	if lost := s.marker.Last().Lost; s.logEnd().Before(lost) {
		return lost.Index
	}
	return s.givenUpTo
}

// lostEndBlocker names the servers that vote only for a log with entries which they have lost. It advises no recovery
// while an election may still succeed, or another server has a leader.
func (s *server) lostEndBlocker() Blocker {
	var names []string
	for _, v := range s.config.Servers {
		p := s.checkups.of(v.ID)
		reports := p.responds(s.n.now) && p.condition.Verification != nil && p.condition.Verification.LostUpTo > 0
		if reports || v.ID == s.n.cfg.Raft.ID && s.logEnd().Before(s.marker.Last().Lost) {
			names = append(names, s.nameOf(v.ID))
		}
	}
	if len(names) == 0 || !s.quorum.overdue() || s.checkups.anyHasLeader() {
		return Blocker{}
	}
	return Blocker{DataLost, "no cluster leader, because a server waits for one that has the damaged end of its log. " +
		"A recovery gives up the writes that none of its servers has",
		"start the other servers, and open the server port in both directions; to give those writes up, see " +
			"'operator raft recover -help'", []any{"damaged", strings.Join(names, ", ")}}
}

func (s *server) logEnd() raft.Position {
	term, _ := s.raft.Term(s.raft.LastIndex())
	return raft.Position{Index: s.raft.LastIndex(), Term: term}
}
