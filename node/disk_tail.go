package node

import (
	"slices"

	"concord/raft"
	"concord/wire"
)

// lostTail keeps a server whose last batch was damaged from undoing the commits that it has acknowledged in it. See "A
// damaged last batch" in datadir/DESIGN.md.
type lostTail struct {
	timer
	anyRole
	s *server
	// needed is how far a log must reach to get this server's help in an election.
	needed raft.Position
	// newest is the best log of the last round of questions. A server that did not tell counts as having all.
	newest raft.Position
	silent []string // the names of those servers
}

func newLostTail(s *server, disk *Disk) *lostTail {
	t := &lostTail{timer: timer{never}, s: s, needed: disk.Mark.Lost, newest: disk.Mark.Lost}
	if t.needed.Index > 0 {
		t.at = s.n.now
	}
	return t
}

// holdSoleVoter keeps the only voter from electing itself, which takes no message, if other servers have copied its log.
// The lost entries may have promoted one of them.
func holdSoleVoter(st *raft.InitialState, self raft.ID, lost raft.Position) {
	config, end := st.Config, raft.Position{Index: st.Applied, Term: st.AppliedTerm}
	for _, e := range st.Entries {
		if end = (raft.Position{Index: e.Index, Term: e.Term}); e.Config != nil {
			config = *e.Config
		}
	}
	if end.Before(lost) && config.HasVoter(self) && config.Voters() == 1 && len(config.Servers) > 1 {
		st.HardState.Admission = later(st.HardState.Admission, lost)
	}
}

func later(p, q raft.Position) raft.Position {
	if p.Before(q) {
		return q
	}
	return p
}

// drops tells whether a message asks for a vote for a log that is too short, be it another server's or this one's.
func (t *lostTail) drops(m *raft.Message) bool {
	asks := m.Type == raft.MsgPreVote || m.Type == raft.MsgVote
	return asks && raft.Position{Index: m.LastIndex, Term: m.LastTerm}.Before(t.needed)
}

// tick asks all other servers where their logs end.
func (t *lostTail) tick() {
	s := t.s
	if t.at = never; s.marker.last.Lost.Index == 0 {
		return
	}
	var newest raft.Position
	var silent []string
	open := len(s.config.Servers)
	for _, v := range s.config.Servers {
		t.ask(v.ID, func(end raft.Position, known bool) {
			if !known {
				end, silent = t.needed, append(silent, s.nameOf(v.ID))
			}
			if newest, open = later(newest, end), open-1; open == 0 {
				t.endRound(newest, silent)
			}
		})
	}
}

func (t *lostTail) ask(id raft.ID, done func(end raft.Position, known bool)) {
	s := t.s
	if id == s.n.cfg.Raft.ID {
		done(s.logEnd(), true)
		return
	}
	s.n.askAt(s.addrs[id], &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
		if isFrom(resp, id) && resp.Reply.Condition != nil && resp.Reply.Condition.LogEnd != nil {
			done(raft.Position(*resp.Reply.Condition.LogEnd), true)
		} else {
			done(raft.Position{}, false)
		}
	})
}

// endRound gives up the entries that nobody has. That takes two rounds, because within one a leader could pass an entry
// on to a server that has already responded, and lose it in a crash before it responds itself.
func (t *lostTail) endRound(newest raft.Position, silent []string) {
	if best := later(newest, t.newest); best.Before(t.needed) {
		t.s.n.log(Error, "raft", "no server has the damaged end of the raft log, so its writes are lost", "last-index",
			best.Index, "lost-up-to", t.needed.Index)
		t.needed = best
	}
	slices.Sort(silent)
	t.newest, t.silent, t.at = newest, silent, t.s.n.now+recheckInterval
}

func (t *lostTail) blocker() Blocker {
	end := t.s.logEnd()
	if !end.Before(t.needed) {
		return Blocker{}
	}
	return Blocker{NoLeader, "no cluster leader, and this server waits for one that has the damaged end of its log. " +
		"If all servers are up, see 'A data directory is damaged' in the outage guide",
		"start the other servers, and open the server port in both directions; to give those writes up, see " +
			"'operator raft recover -help'", []any{"last-index", end.Index, "needed", t.needed.Index, "may-have-it", t.silent}}
}

func (s *server) logEnd() raft.Position {
	term, _ := s.raft.Term(s.raft.LastIndex())
	return raft.Position{Index: s.raft.LastIndex(), Term: term}
}

// reportedLogEnd is nil beside a leader, which will bring all commits. It is also nil if this server has lost its disk,
// because the data that it has set aside may have more.
func (s *server) reportedLogEnd() *wire.LogEnd {
	if s.hasLeader() || s.raft.LastIndex() == 0 && s.bootstrap.promise == "" || s.raft.Status().CatchUpTo > 0 {
		return nil
	}
	return new(wire.LogEnd(s.logEnd()))
}
