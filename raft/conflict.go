package raft

import "time"

// A leader has every entry that was committed in its term or before (Leader Completeness, section 5.4). So one whose
// log contradicts an entry that is committed here leads another history: its cluster was formed or recovered without
// this server, or a disk was rolled back. To follow it would mix the two, and hand it this server's clients.

// conflict is the last leader that has contradicted this server. It must be remembered, because heartbeats name no
// entry, and so prove nothing.
type conflict struct {
	leader ID
	term   uint64
	index  uint64        // of the entry that differs
	until  time.Duration // it is forgotten after a silence, because it may return with an empty disk
}

// refusesRequest tells whether m is a request of such a leader. This server then takes nothing from it, not even its
// term, and does not respond. Its election timer runs on, so the servers that agree can elect one of their own.
//
// Its responses still count. A higher term in one causes an election, after which it gets the proof in turn.
func (n *Node) refusesRequest(m *Message) bool {
	c := &n.conflict
	known := m.From == c.leader && n.now < c.until
	if m.Type != MsgAppend && m.Type != MsgSnapshot {
		return known && (m.Type == MsgPreVote || m.Type == MsgVote)
	}
	if known && m.PrevIndex >= c.index && n.has(m.PrevIndex, m.PrevTerm) {
		known, *c = false, conflict{} // its log now agrees up to there (Log Matching, section 5.3)
	}
	// A leader of an earlier term may rightly lack what was committed since.
	if index := n.contradiction(m); index > 0 && m.Term >= n.hs.Term {
		*c = conflict{leader: m.From, term: m.Term, index: index}
	} else if !known || m.Term != c.term {
		return known
	}
	c.until = n.now + n.cfg.ElectionTimeout
	n.garbage++
	n.out.contradicted = m.From
	if n.role == Leader && m.Term == n.hs.Term {
		n.becomeFollower(m.Term, "") // only a later term makes the other one step down
	}
	if n.leader == m.From {
		n.leader = ""
		n.failAskedReads(ErrNoLeader)
		n.awaitLeader()
	}
	return true
}

// maxUnmatched is how many heartbeats in a row may name no entry before a follower with committed entries doubts them.
const maxUnmatched = 4

// invitesProbe tells whether to acknowledge no entry in response to a heartbeat. A follower usually acknowledges all
// that is committed. A leader whose log is shorter than that drops such responses, and would never send the probe that
// gives it away.
func (n *Node) invitesProbe(m *Message) bool {
	receiving := n.incoming != nil && n.incoming.term == m.Term // this leader's snapshot has shown its log
	if m.PrevIndex > 0 || len(m.Entries) > 0 || n.log.committed == 0 || receiving {
		n.unmatched = 0
		return false
	}
	n.unmatched = min(n.unmatched+1, maxUnmatched)
	return n.unmatched == maxUnmatched
}

// contradiction is the index at which an append or a snapshot contradicts an entry that is committed here, or 0.
func (n *Node) contradiction(m *Message) uint64 {
	// The entry that a probe names may have left memory, or be part of both histories. But a leader is sure only when
	// the entry at its commit index is of its own term.
	if (m.PrevIndex < n.log.base || m.LastIndex > 0) && m.Sure != 0 && n.contradicts(m.Commit, m.Term) {
		return m.Commit
	}
	index, term := m.PrevIndex, m.PrevTerm
	if m.Type == MsgSnapshot {
		index, term = m.Snapshot.Index, m.Snapshot.Term
	} else if k := len(m.Entries); k > 0 && index < n.log.committed && !n.contradicts(index, term) {
		last := &m.Entries[min(n.log.committed-index, uint64(k))-1] // of those that are committed here
		index, term = last.Index, last.Term
	}
	if !n.contradicts(index, term) {
		return 0
	}
	return index
}

func (n *Node) has(index, term uint64) bool {
	mine, known := n.log.term(index)
	return known && mine == term
}

func (n *Node) contradicts(index, term uint64) bool {
	mine, known := n.log.term(index)
	if index < n.log.base && !known {
		return term > n.log.baseTerm // the entry has left memory, but terms never fall along a log
	}
	return index <= n.log.committed && mine != term
}
