package raftspec

import "slices"

// Replication at a follower (section 5.3 of the paper), and snapshots (section 7).

var appendEntries = &action{Name: "appendEntries",
	Guards: guards{currentTerm, fromLeader, diskNotLost, admittedFirst, noInstallation, consistencyCheck, keepsCommitted},
	Effect: func(s *Server, a *Args) {
		m := a.Message
		s.beginLog(m)
		if at := s.log.conflict(&m.Log); at > 0 {
			s.log.truncate(at - 1)
			s.forgetEntriesAfter(at - 1)
		}
		s.log.extend(&m.Log)
		last := m.Log.Last().Index
		s.matched, s.learned = max(s.matched, last), max(s.learned, min(m.Commit, last))
	}}

// askAdmission sends the ReadIndex by which an empty server learns whether anybody counts on its former log.
var askAdmission = &action{Name: "askAdmission", Effect: func(s *Server, a *Args) { s.admission = a.Message.ReadID }}

// admit takes the ReadIndexReply to that question.
var admit = &action{Name: "admit", Guards: guards{currentTerm, admittedAsNewcomer},
	Effect: func(s *Server, a *Args) {
		m := a.Message
		s.admission, s.admitter, s.grantedAt = 0, m.From, Point{m.Index, m.Term}
	}}

// beginLog keeps the position of the admission when an empty server takes its first entries or chunks.
func (s *Server) beginLog(m *Message) {
	switch {
	case s.last() > 0 || s.rolledBack || m.Log.Last().Index == 0:
	case s.forming:
		s.admittedAt = Point{}
	default:
		s.admittedAt = s.grantedAt
	}
}

var rejectEntries = &action{Name: "rejectEntries", Guards: guards{entriesAreDue}}

// acknowledge sends a response that accepts entries or a snapshot.
var acknowledge = &action{Name: "acknowledge",
	Guards: guards{currentTerm, echoesLeader, acknowledgesMatch, acknowledgesDurable}}

var learnCommit = &action{Name: "learnCommit", Guards: guards{commitFromLeader},
	Effect: func(s *Server, a *Args) { s.commitTo(a.Index) }}

// receiveSnapshot stands for any chunk of a snapshot.
var receiveSnapshot = &action{Name: "receiveSnapshot",
	Guards: guards{currentTerm, fromLeader, diskNotLost, admittedFirst},
	Effect: func(s *Server, a *Args) { s.noteOffer(a.Message) }}

func (s *Server) noteOffer(m *Message) {
	s.beginLog(m)
	if m.Log.Base.Index > s.commit && s.offer(m.Log.Base) == nil {
		s.offers = append(s.offers, offer{m.Log.clone(), m.Term})
	}
}

var beginInstall = &action{Name: "beginInstall", Guards: guards{followerInstalls, snapshotIsNews, snapshotTermOnDisk},
	Effect: func(s *Server, a *Args) { s.installing = a.Point }}

// abandonInstall follows a write that has failed.
var abandonInstall = &action{Name: "abandonInstall", Effect: func(s *Server, _ *Args) { s.installing = Point{} }}

var install = &action{Name: "install", Guards: guards{snapshotIsNews},
	Effect: func(s *Server, a *Args) {
		index := a.Point.Index
		s.log, s.installing, s.stateless = s.offer(a.Point).snapshot.clone(), Point{}, false
		s.applied, s.written, s.disk.last = index, index, index
		for i := range s.writes {
			s.writes[i].last = index
		}
		s.commitTo(index)
	}}

var fromLeader = rule("from-leader", safety, "paper 5.3",
	"Only a follower takes entries or snapshots, and only its leader's.",
	func(s *Server, a *Args) bool { return s.role == Follower && s.leader == a.Message.From })

var admittedFirst = routine("admitted-first", safety, "thesis 3.8",
	"A server that is empty or rolled back takes entries only from a leader that, confirmed since, has called it no voter.",
	func(s *Server, a *Args) bool {
		needless := s.last() > 0 || s.forming || a.Message.Log.Last().Index == 0
		return s.admitter == a.Message.From || needless && !s.rolledBack
	})

var admittedAsNewcomer = rule("admitted-as-newcomer", safety, "thesis 3.8",
	"Only a follower is admitted, by the answer to its own question, and only if that calls it no voter.",
	func(s *Server, a *Args) bool {
		m := a.Message
		return s.role == Follower && m.ReadID == s.admission && !m.Reject && m.Newcomer
	})

var noInstallation = routine("no-installation", choice, "paper 7",
	"A server neither takes entries nor campaigns while a snapshot is replacing its log.",
	func(s *Server, _ *Args) bool { return s.installing == Point{} })

var consistencyCheck = routine("consistency-check", safety, "paper 5.3",
	"A follower takes entries only if it has the entry before them, with the same term.",
	func(s *Server, a *Args) bool { return s.log.has(a.Message.Log.Base) }).Following(followUnchecked)

var keepsCommitted = rule("keeps-committed", safety, "paper 5.4", "No entry replaces one that is committed.",
	func(s *Server, a *Args) bool {
		at := s.log.conflict(&a.Message.Log)
		return at == 0 || at > s.commit
	})

var entriesAreDue = rule("entries-are-due", choice, "paper figure 2",
	"A follower accepts each append of its leader that passes the consistency check.",
	func(s *Server, a *Args) bool { return appendEntries.Refusal(s, a) != nil })

var echoesLeader = rule("echoes-leader", safety, "thesis 6.4",
	"A response echoes only a time and a round that the leader of its own term has sent.",
	func(s *Server, a *Args) bool {
		return a.Message.SentAt <= s.asked.sentAt && a.Message.Round <= s.asked.round
	})

var acknowledgesMatch = rule("acknowledges-match", safety, "paper 5.3",
	"A follower acknowledges only entries that it knows to be in its leader's log.",
	func(s *Server, a *Args) bool { return a.Message.Index <= max(s.matched, s.commit) })

var acknowledgesDurable = rule("acknowledges-durable", safety, "paper figure 2",
	"A follower acknowledges only when the entries and the leader's term are on its disk.",
	func(s *Server, a *Args) bool { return a.Message.Index <= s.disk.last && s.disk.term == s.term })

var commitFromLeader = rule("commit-from-leader", safety, "paper figure 2",
	"A follower commits only what a leader has called committed, and only as far as their logs are known to match.",
	func(s *Server, a *Args) bool {
		covered := func(o offer) bool { return a.Index <= o.snapshot.Base.Index && s.log.has(o.snapshot.Base) }
		return a.Index > s.commit && (a.Index <= s.learned || slices.ContainsFunc(s.offers, covered))
	})

var snapshotIsNews = routine("snapshot-is-news", safety, "paper figure 13",
	"A snapshot replaces the log only if a leader has sent it, and the log lacks its last entry.",
	func(s *Server, a *Args) bool { return s.offer(a.Point) != nil && !s.log.has(a.Point) }).Following(followSnapshot)

var snapshotTermOnDisk = routine("snapshot-term-on-disk", safety, "paper figure 2",
	"A server installs a snapshot only when the term of the leader that sent it is on its disk.",
	func(s *Server, a *Args) bool { return s.disk.term >= s.offer(a.Point).term })

var followerInstalls = rule("follower-installs", safety, "paper 7", "Only a follower's log is replaced by a snapshot.",
	func(s *Server, _ *Args) bool { return s.role == Follower })

func (s *Server) offer(last Point) *offer {
	if i := slices.IndexFunc(s.offers, func(o offer) bool { return o.snapshot.Base == last }); i >= 0 {
		return &s.offers[i]
	}
	return nil
}
