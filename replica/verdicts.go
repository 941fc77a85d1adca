package replica

import (
	"cmp"
	"slices"
	"time"

	"concord/protocol"
	"concord/store/raftlog/wal"
)

// maxVerdicts bounds the verdicts that a server keeps. A wrong leader needs one, however many stamps it has made.
const maxVerdicts = 64

// verdicts are the checksums on which a majority has agreed against a leader, in the order of their entries. They are
// saved, because the leader's stamps stay in the log for longer than the voters remember their results.
type verdicts []checksum

// overrule tells whether a checksum no longer counts. A leader that was wrong once has a wrong state, so that holds for
// all of its later stamps.
func (vs verdicts) overrule(c checksum) bool {
	return slices.ContainsFunc(vs, func(v checksum) bool {
		return c.Round == 0 && v.Term == c.Term && v.To <= c.To || v.sameStamp(c) && v.Round > c.Round
	})
}

func (c checksum) sameStamp(other checksum) bool {
	return c.Term == other.Term && c.From == other.From && c.To == other.To
}

// lack tells whether another server's verdict is worth saving.
func (vs verdicts) lack(verdict checksum) bool {
	if i := slices.IndexFunc(vs, verdict.sameStamp); i >= 0 {
		return vs[i].Round < verdict.Round
	}
	return len(vs) < maxVerdicts || vs[0].To < verdict.To
}

// with returns the verdicts with a new one, which replaces an earlier round or, if there is no room, the oldest.
func (vs verdicts) with(verdict checksum) verdicts {
	vs = slices.DeleteFunc(slices.Clone(vs), verdict.sameStamp)
	vs = append(vs[max(0, len(vs)+1-maxVerdicts):], verdict)
	slices.SortStableFunc(vs, func(a, b checksum) int { return cmp.Compare(a.To, b.To) })
	return vs
}

func (s *server) saveVerdict(verdict checksum) {
	s.env.Log.Error("replica: a majority of the voters has overruled a leader's results: has a state machine failed, or "+
		"is it not deterministic?", "server", s.env.Self, "term", verdict.Term, "first", verdict.From+1, "last", verdict.To)
	s.self.Verdicts, s.announceAt = s.self.Verdicts.with(verdict), s.now
	s.unsavedVerdicts++
	s.writes.Add(s.now, s, wal.Task{Promise: s.self.encode()}, func() { s.unsavedVerdicts-- })
}

func (s *server) learnVerdicts(others verdicts) {
	for _, verdict := range others {
		if verdict.Round > 0 && s.self.Verdicts.lack(verdict) {
			s.saveVerdict(verdict)
		}
	}
	s.compare()
}

// announceVerdicts tells the other members for as long as they may remember those results. A server that agrees with the
// wrong stamp would not notice otherwise. It returns when it is next due.
func (s *server) announceVerdicts() time.Duration {
	vs := s.self.Verdicts
	overruled := slices.ContainsFunc(vs, func(v checksum) bool { return v.Term == s.view.Term })
	if len(vs) == 0 || !overruled && vs[len(vs)-1].To+maxSums < s.applied.Meta.Index {
		return protocol.Never
	}
	if s.now < s.announceAt {
		return s.announceAt
	}
	s.announceAt = s.now + s.cfg.Raft.ElectionTimeout
	for _, member := range s.backlog.last.Config.Servers {
		if member.ID == s.self.ID {
			continue
		}
		to := s.directory.of(member.ID)
		s.sendControl(to, control{Type: verdictControl, To: member.ID, Verdicts: vs})
		// A leader of concord.4, or one with AllowDivergence, does not stop. It must not pass its state on.
		if overruled && member.ID == s.view.Leader && s.doubt == nil {
			s.sendControl(to, control{Type: transferControl, To: member.ID, Term: s.view.Term, Server: s.self.ID})
		}
	}
	return s.announceAt
}
