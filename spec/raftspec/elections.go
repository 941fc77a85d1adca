package raftspec

import "slices"

// Elections (sections 5.2 and 5.4.1 of the paper) and pre-votes (section 9.6 of the thesis).

var preCampaign = &action{Name: "preCampaign", Guards: guards{votersCampaign, caughtUp, noInstallation, promiseKept},
	Effect: func(s *Server, _ *Args) { s.become(PreCandidate) }}

// campaign has a Message only in a leadership transfer: the TimeoutNow.
var campaign = &action{Name: "campaign",
	Guards: guards{votersCampaign, caughtUp, noInstallation, preVoteQuorum, promiseKept},
	Effect: func(s *Server, a *Args) {
		s.enterTerm(s.term + 1)
		s.role, s.vote = Candidate, s.id
		if a.Message != nil {
			s.orderedBefore = a.Message.SentAt + 1
		}
		s.restartTimer(mustRestart)
	}}

var requestPreVote = &action{Name: "requestPreVote", Guards: guards{ownCampaign, namesLastEntry}}

var requestVote = &action{Name: "requestVote",
	Guards: guards{ownCampaign, namesLastEntry, candidateLogOnDisk, transferWasOrdered}}

var grantPreVote = &action{Name: "grantPreVote",
	Guards: guards{oneVotePerTerm, diskNotLost, logUpToDate, candidateCaughtUp, promiseKept},
	Effect: func(s *Server, _ *Args) { s.restartTimer(mayRestart) }}

var grantVote = &action{Name: "grantVote",
	Guards: guards{currentTerm, oneVotePerTerm, diskNotLost, logUpToDate, candidateCaughtUp, promiseKept},
	Effect: func(s *Server, a *Args) {
		s.vote = a.Message.From
		s.restartTimer(mustRestart)
	}}

// denyVote grants no vote, or no pre-vote.
var denyVote = &action{Name: "denyVote", Guards: guards{voteIsDue},
	Effect: func(s *Server, a *Args) {
		s.countedOn = s.countedOn || !s.mayBeVoter(s.id) && !a.Message.Log.Base.asUpToDateAs(s.log.Last())
	}}

// sendPreVote sends a granted pre-vote in the step of the Request.
var sendPreVote = &action{Name: "sendPreVote", Guards: guards{preVoteNamesTerm}}

var sendVote = &action{Name: "sendVote", Guards: guards{voteOnDisk}}

// countVote counts a granted vote, or a granted pre-vote.
var countVote = &action{Name: "countVote", Guards: guards{ownCampaign, voteFromVoter, voteCountsOnce},
	Effect: func(s *Server, a *Args) { put(&s.votes, a.Message.From, true) }}

var lead = &action{Name: "lead", Guards: guards{electionQuorum, ownVoteOnDisk},
	Effect: func(s *Server, a *Args) {
		s.become(Leader)
		s.leader, s.termStart, s.leaseFrom = s.id, s.last()+1, a.Now
		s.beginGrace(a)
		s.promise.until, s.promise.unknownUntil = 0, 0 // its election has shown that no earlier lease lasts
		for i := range s.reads {
			s.reads[i].round = 0
		}
	}}

var votersCampaign = rule("voters-campaign", choice, "thesis 4.2.1 and 4.2.2",
	"A server campaigns only if it may still be a voter, or if a candidate with an older log has taken it for one.",
	func(s *Server, _ *Args) bool { return s.mayBeVoter(s.id) || s.countedOn })

var caughtUp = rule("caught-up", safety, "thesis 3.8",
	"A server that began with an empty log campaigns only when it has all that was committed at its admission.",
	func(s *Server, _ *Args) bool { return s.reachesAdmission(s.log.Last()) })

var candidateCaughtUp = routine("candidate-caught-up", safety, "thesis 3.8",
	"A server that began with an empty log votes only for a candidate that has all that was committed at its admission.",
	func(s *Server, a *Args) bool { return s.reachesAdmission(a.Message.Log.Base) })

func (s *Server) reachesAdmission(last Point) bool {
	return !s.rolledBack && (s.last() == 0 || last.asUpToDateAs(s.admittedAt))
}

func (p Point) asUpToDateAs(q Point) bool {
	return p.Term > q.Term || p.Term == q.Term && p.Index >= q.Index
}

var preVoteQuorum = routine("pre-vote-quorum", choice, "thesis 9.6",
	"A server raises its term only with the pre-votes of a quorum, or when its leader asks it to.",
	func(s *Server, a *Args) bool {
		if m := a.Message; m != nil {
			return m.Type == TimeoutNow && m.Term == s.term
		}
		return !s.settings.PreVote ||
			s.quorum(s.settings.Elects, func(id string) bool { return id == s.id || s.role == PreCandidate && s.votes[id] })
	})

var ownCampaign = routine("own-campaign", safety, "paper 5.2",
	"A request for a vote and the vote itself belong to one campaign, and a pre-vote is no vote.",
	func(s *Server, a *Args) bool {
		m := a.Message
		if m.Type == PreVote || m.Type == PreVoteReply {
			return s.role == PreCandidate && m.Term == s.term+1
		}
		return s.role == Candidate && m.Term == s.term
	})

var namesLastEntry = rule("names-last-entry", safety, "paper 5.4.1",
	"A request for a vote names the sender's last entry.",
	func(s *Server, a *Args) bool { return a.Message.Log.Base == s.log.Last() })

var candidateLogOnDisk = rule("candidate-log-on-disk", choice, "paper figure 2",
	"A candidate asks for votes only when its whole log is on its disk.",
	func(s *Server, _ *Args) bool { return s.disk.last == s.last() })

var transferWasOrdered = rule("transfer-was-ordered", safety, "thesis 3.10",
	"A request for a vote claims a transfer only if a leader has ordered it, and with no later time than the order's.",
	func(s *Server, a *Args) bool { return !a.Message.Transfer || a.Message.SentAt < s.orderedBefore })

var oneVotePerTerm = routine("one-vote-per-term", safety, "paper 5.2",
	"A server votes for at most one candidate in a term.",
	func(s *Server, a *Args) bool {
		m := a.Message
		return m.Term > s.term || m.Term == s.term && (s.vote == "" || s.vote == m.From)
	})

var diskNotLost = routine("disk-not-lost", safety, "thesis 3.8",
	"A server that has lost its log, or is rolled back, does not vote, and takes entries only once it is no voter.",
	func(s *Server, a *Args) bool {
		m := a.Message
		return m.Newcomer || !m.Lost && (s.last() > 0 || s.forming) && (!s.rolledBack || s.admitter == m.From)
	})

var logUpToDate = routine("log-up-to-date", safety, "paper 5.4.1",
	"A server votes only for a candidate whose last entry has a higher term than its own, or the same and no lower index.",
	func(s *Server, a *Args) bool { return a.Message.Log.Base.asUpToDateAs(s.log.Last()) })

var voteIsDue = rule("vote-is-due", choice, "paper figure 2",
	"A server without a leader grants the first request of a new term, if the candidate's log is up to date.",
	func(s *Server, a *Args) bool {
		return a.Message.Term <= s.term || s.believesInLeader(a) || grantPreVote.Refusal(s, a) != nil
	})

var preVoteNamesTerm = rule("pre-vote-names-term", choice, "thesis 9.6",
	"A granted pre-vote has the term that was asked for, so that it counts for that campaign alone.",
	func(_ *Server, a *Args) bool {
		m, request := a.Message, a.Request
		return request.Type == PreVote && m.To == request.From && m.Term == request.Term
	})

var voteOnDisk = rule("vote-on-disk", safety, "paper figure 2", "A server sends only the vote that is on its disk.",
	func(s *Server, a *Args) bool {
		m := a.Message
		return s.disk.term > m.Term || s.disk.term == m.Term && s.disk.vote == m.To
	})

var voteFromVoter = rule("vote-from-voter", safety, "thesis 4.1",
	"Only the voters of the candidate's configuration count.",
	func(s *Server, a *Args) bool { return s.config().hasVoter(a.Message.From) })

var voteCountsOnce = routine("vote-counts-once", safety, "paper 5.2", "A vote counts once, however often it arrives.",
	func(s *Server, a *Args) bool { return !s.votes[a.Message.From] })

var electionQuorum = routine("election-quorum", safety, "paper 5.2",
	"A candidate leads only with the votes of a quorum of different voters.",
	func(s *Server, _ *Args) bool {
		return s.role == Candidate && s.quorum(s.settings.Elects, func(id string) bool { return id == s.id || s.votes[id] })
	})

var ownVoteOnDisk = rule("own-vote-on-disk", safety, "paper figure 2",
	"A candidate leads only when its term and its own vote are on its disk.",
	func(s *Server, _ *Args) bool { return s.disk.term == s.term && s.disk.vote == s.id })

var campaignIsWon = rule("campaign-is-won", choice, "paper 5.2", "A server that has counted a quorum of votes wins.",
	func(s *Server, a *Args) bool {
		counted := func(id string) bool { return id == s.id || slices.Contains(a.State.Votes, id) }
		mayWin := s.role == PreCandidate || s.role == Candidate && ownVoteOnDisk.Holds(s, a)
		return !mayWin || !s.quorum(s.settings.Elects, counted)
	})
