package raftspec

import (
	"slices"
	"strings"
)

// Disks that go back. Servers tell each other the last committed entry that each disk has had.

// hearTestimony notes what a leader has told, or what the server has stored.
var hearTestimony = &action{Name: "hearTestimony", Effect: noteReach}

// testify tells more of a server than this one has heard or told before.
var testify = &action{Name: "testify", Guards: guards{isLeader, testifiesCommitted, testifiesAcknowledged},
	Effect: noteReach}

// noticeRollback follows from being shown the entry at Point.
var noticeRollback = &action{Name: "noticeRollback", Guards: guards{noFalseAlarm},
	Effect: func(s *Server, _ *Args) {
		s.rolledBack, s.admission, s.admitter, s.grantedAt, s.dropped = true, 0, "", Point{}, 0
		if s.role != Follower {
			s.become(Follower)
		}
	}}

// passWitness changes nothing, although the server is shown the entry at Point.
var passWitness = &action{Name: "passWitness", Guards: guards{noticesRollback}}

// readmit is admit for a server that is rolled back. It keeps its log up to Index.
var readmit = &action{Name: "readmit", Guards: guards{currentTerm, admittedAsNewcomer, dropsUnsureEntries},
	Effect: func(s *Server, a *Args) {
		admit.Effect(s, a)
		if kept := max(a.Index, s.commit); kept < s.last() {
			s.log.truncate(kept)
			s.forgetEntriesAfter(kept)
			s.dropped, s.matched, s.learned = kept+1, min(s.matched, kept), min(s.learned, kept)
		}
	}}

// endRollback puts the admission in the place of the knowledge that the disk went back.
var endRollback = &action{Name: "endRollback", Guards: guards{rollbackIsRepaired},
	Effect: func(s *Server, _ *Args) { s.rolledBack, s.admittedAt = false, s.grantedAt }}

var testifiesCommitted = rule("testifies-committed", safety, "thesis 3.8",
	"A leader testifies only to an entry that it has committed.",
	func(s *Server, a *Args) bool { return a.Reach.Entry.Index <= s.commit && s.log.has(a.Reach.Entry) })

var testifiesAcknowledged = rule("testifies-acknowledged", safety, "thesis 3.8",
	"A leader testifies only to an entry that the server has acknowledged, or that is on the leader's own disk.",
	func(s *Server, a *Args) bool {
		r := a.Reach
		return r.Entry.Index <= s.peer(r.Server).match || r.Server == s.id && r.Entry.Index <= s.disk.last
	})

var noticesRollback = rule("notices-rollback", safety, "thesis 3.8",
	"A server is rolled back once it is shown a committed entry which it lacks, and which its admission does not cover.",
	func(s *Server, a *Args) bool { return a.Point.Index <= s.commit || !s.hasForgotten(a.Point) })

var noFalseAlarm = rule("no-false-alarm", choice, "thesis 3.8",
	"A server is rolled back only if it is shown a committed entry which it lacks, and which its admission does not cover.",
	func(s *Server, a *Args) bool { return s.hasForgotten(a.Point) })

var dropsUnsureEntries = rule("drops-unsure-entries", safety, "thesis 3.8",
	"At its admission, a server that is rolled back keeps only its first entry, and those that it knows to be committed.",
	func(s *Server, a *Args) bool { return a.Index == min(max(s.commit, 1), s.last()) })

var rollbackIsRepaired = rule("rollback-is-repaired", safety, "thesis 3.8",
	"A server is rolled back until it is admitted, and its disk has a log without the entries that it has dropped.",
	func(s *Server, _ *Args) bool { return s.admitter != "" && s.disk.last >= max(s.dropped, 1) })

var staysRolledBack = rule("stays-rolled-back", safety, "thesis 3.8",
	"A server whose disk says that it is rolled back is so after a restart too.",
	func(s *Server, a *Args) bool {
		return a.Disk.RolledBack || !s.disk.rolledBack || slices.ContainsFunc(s.writes, func(w mark) bool { return !w.rolledBack })
	})

// hasForgotten tells whether the server lacks an entry that it has had, without knowing that. A leader whose memory went
// back too may have other entries in the same places, but has not committed them.
func (s *Server) hasForgotten(had Point) bool {
	switch {
	case s.rolledBack || s.last() == 0 && !s.forming || s.admittedAt.asUpToDateAs(had):
		return false
	case s.role == Leader && had.Term == s.term:
		return had.Index > s.commit
	}
	return !s.log.has(had)
}

func (s *Server) findWitnessed(id string) (int, bool) {
	return slices.BinarySearchFunc(s.witnessed, id, func(r Reach, id string) int { return strings.Compare(r.Server, id) })
}

// knows tells whether the server has heard or told at least as much before.
func (s *Server) knows(r Reach) bool {
	i, found := s.findWitnessed(r.Server)
	return found && s.witnessed[i].Entry.asUpToDateAs(r.Entry)
}

func noteReach(s *Server, a *Args) {
	if i, found := s.findWitnessed(a.Reach.Server); !found {
		s.witnessed = slices.Insert(s.witnessed, i, a.Reach)
	} else if !s.knows(a.Reach) {
		s.witnessed[i] = a.Reach
	}
}
