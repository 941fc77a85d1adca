package raftspec

import "slices"

// The disk and the state machine. In the paper a write is durable at once. Here it begins, and becomes durable later.

// restart starts a server from its Disk. What lies before the log there is applied.
var restart = &action{Name: "restart", Guards: guards{keepsTermAndVote, keepsLog, startsCommitted, staysRolledBack},
	Effect: start}

func start(s *Server, a *Args) {
	d, c := a.Disk, a.Settings
	for id := range s.questions {
		s.questions[id] = question{}
	}
	base, last, admittedAt := d.Log.Base.Index, d.Log.Last().Index, d.AdmittedAt
	if admittedAt == (Point{}) && (s.last() > 0 || s.installing != Point{}) { // to forget it excuses nothing
		admittedAt = s.admittedAt
	}
	commit := max(base, d.Commit)
	*s = Server{id: s.id, settings: *c, questions: s.questions, role: Follower, term: d.Term, vote: d.Vote,
		log: d.Log.clone(), commit: commit, learned: commit, applied: base, written: last,
		disk: mark{d.Term, d.Vote, last, d.RolledBack}, rolledBack: d.RolledBack,
		timerRestart: mayRestart, heardAt: a.Now, lease: leaseOf(c), promise: promise{length: c.LeaseTimeout},
		admittedAt: admittedAt, earlierCommit: max(s.earlierCommit, s.commit), stateless: d.Stateless}
	if d.Term > 0 && c.LeaseTimeout > 0 { // it may have made a promise just before it stopped
		s.promise.until, s.promise.unknownUntil = a.Now+c.LeaseTimeout, a.Now+c.LeaseTimeout
	}
}

// loseDisk precedes a restart from another disk: an empty one, or one that an operator has changed.
var loseDisk = &action{Name: "loseDisk", Effect: func(s *Server, _ *Args) {
	s.disk, s.log, s.admittedAt = mark{}, Log{}, Point{}
	s.commit, s.earlierCommit = 0, 0
}}

var write = &action{Name: "write", Guards: guards{writesOwnState}, Effect: func(s *Server, a *Args) {
	if d := a.Disk; len(d.Log.Runs) > 0 {
		s.written = d.Log.Last().Index
	}
	s.writes = append(s.writes, mark{a.Disk.Term, a.Disk.Vote, s.written, a.Disk.RolledBack})
}}

// sync makes the oldest write durable.
var sync = &action{Name: "sync", Guards: guards{syncFollowsWrite}, Effect: func(s *Server, _ *Args) {
	s.disk = s.writes[0]
	s.writes = slices.Delete(s.writes, 0, 1)
}}

var apply = &action{Name: "apply", Guards: guards{hasState, appliesInOrder, appliesCommitted, appliesDurable},
	Effect: func(s *Server, a *Args) { s.applied = a.Log.Last().Index }}

var keepsTermAndVote = rule("keeps-term-and-vote", safety, "paper figure 2",
	"A server restarts with the term and the vote that were on its disk, or with later ones.",
	func(s *Server, a *Args) bool {
		d := a.Disk
		return d.Term > s.disk.term || d.Term == s.disk.term && (s.disk.vote == "" || d.Vote == s.disk.vote)
	})

var keepsLog = rule("keeps-log", safety, "paper figure 2",
	"A server restarts with all entries that were on its disk, with an admission that covers them, or with the snapshot "+
		"that it was installing.",
	func(s *Server, a *Args) bool {
		found, end := &a.Disk.Log, Point{s.disk.last, s.log.run(max(s.disk.last, s.log.Base.Index)).Term}
		return found.has(end) || a.Disk.AdmittedAt.asUpToDateAs(end) || s.installing != Point{} && found.has(s.installing)
	})

var startsCommitted = rule("starts-committed", safety, "thesis 3.8",
	"A server restarts with a commit index only if it has committed that entry, and the same entry is on its disk.",
	func(s *Server, a *Args) bool {
		d := a.Disk
		known := s.last() == 0 || d.Commit <= min(max(s.earlierCommit, s.commit), s.last())
		at := s.log.conflict(&d.Log)
		return d.Commit <= d.Log.Base.Index || known && d.Commit <= d.Log.Last().Index && (at == 0 || at > d.Commit)
	})

var writesOwnState = rule("writes-own-state", safety, "paper figure 2",
	"A server writes its term, its vote, whether it is rolled back, and the entries of its log without a gap.",
	func(s *Server, a *Args) bool {
		d := a.Disk
		entries := len(d.Log.Runs) == 0 ||
			d.Log.Base.Index <= s.written && d.Log.Last().Index <= s.last() && s.log.conflict(&d.Log) == 0
		return entries && (!s.settings.Exact || d.Term == s.term && d.Vote == s.vote && d.RolledBack == s.rolledBack)
	})

var syncFollowsWrite = rule("sync-follows-write", safety, "paper figure 2", "Only what was written becomes durable.",
	func(s *Server, _ *Args) bool { return len(s.writes) > 0 }).MootIf(always)

var appliesInOrder = rule("applies-in-order", safety, "paper figure 2",
	"A server applies each entry once, in the log's order.",
	func(s *Server, a *Args) bool { return a.Log.Base.Index == s.applied })

var appliesCommitted = rule("applies-committed", safety, "paper figure 2",
	"A server applies only entries that are committed.",
	func(s *Server, a *Args) bool { return a.Log.Last().Index <= s.commit && s.log.conflict(a.Log) == 0 })

var appliesDurable = rule("applies-durable", choice, "thesis 3.8",
	"A server applies only entries that are on its own disk.",
	func(s *Server, a *Args) bool { return a.Log.Last().Index <= s.disk.last })
