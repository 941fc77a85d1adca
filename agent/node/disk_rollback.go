package node

import (
	"strings"

	"concord/raft"
)

// Raft decides what a server may do whose disk went back. This file only reports that. See "A disk that went back" in
// raft/DESIGN.md.

func (s *server) onWitness(w raft.Reach) {
	s.n.log(Error, "raft", "this server's disk was rolled back, or is an old copy, so it has no vote until a leader has "+
		"admitted it again", "witness", s.nameOf(w.ID), "had-index", w.Index, "last-index", s.raft.LastIndex())
}

// rollbackBlocker names the servers whose disks went back. It advises no recovery while an election may still succeed,
// or another server has a leader.
func (s *server) rollbackBlocker() Blocker {
	var names []string
	for _, v := range s.config.Servers {
		p := s.checkups.of(v.ID)
		if p.responds(s.n.now) && p.condition.RolledBack || v.ID == s.n.cfg.Raft.ID && s.raft.Status().RolledBack {
			names = append(names, s.nameOf(v.ID))
		}
	}
	if len(names) == 0 || !s.quorum.overdue() || s.checkups.anyHasLeader() {
		return Blocker{}
	}
	return Blocker{RolledBack, "no cluster leader, because servers whose disks were rolled back have no vote",
		"start the other servers, and open the server port in both directions; if they are too few, see 'A server was " +
			"rolled back' in the outage guide", []any{"rolled-back", strings.Join(names, ", ")}}
}
