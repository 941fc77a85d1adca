package raft

import (
	"cmp"
	"time"

	"concord/internal/invariant"
	"concord/raft/quorum"
)

// promise is what a server owes the leader it last heard from: for LeaseTimeout it neither votes nor campaigns. That
// lets the leader answer reads alone (thesis section 6.4.1).
type promise struct {
	lastContact  time.Duration
	news         news
	until        time.Duration // end of the promise
	restartUntil time.Duration // end of a promise that this server may have made before it restarted
	made         bool

	// The newest message for which the promise was made: its leader's term and time.
	term   uint64
	sentAt time.Duration

	// suspect: the leader's process seems to be gone. Wait only as long as the promise demands.
	suspect bool
}

func (p *promise) restart(until time.Duration) {
	p.made, p.until, p.restartUntil = true, until, until
}

// votes counts an election.
type votes struct {
	from              map[ID]bool
	granted, rejected int
}

func (n *Node) resetElectionTimer() {
	most := n.cfg.ElectionTimeout + max(1, cmp.Or(n.cfg.ElectionSpread, n.cfg.ElectionTimeout))
	if n.cfg.FaultPoints.Fire("raft/eager-election") {
		most = n.cfg.ElectionTimeout + 1
	}
	n.timers.Set(timerElection, n.now+n.rand.Duration(n.cfg.ElectionTimeout, most))
}

// heardLeader notes a message of the current term's leader.
func (n *Node) heardLeader(m *Message) {
	if n.role != Follower || n.leader != m.From {
		n.becomeFollower(m.Term, m.From)
	}
	p := &n.promise
	p.news.heard(m, n.now, p.lastContact)
	p.lastContact, p.suspect, n.countedOn = n.now, false, false
	n.resetElectionTimer()
	if m.Transfer || !n.cfg.has(Leases) {
		return // the leader asks for no lease
	}
	p.made, p.until = true, max(p.until, n.now+n.promised)
	if p.term != m.Term {
		p.term, p.sentAt = m.Term, m.SentAt
	}
	p.sentAt = max(p.sentAt, m.SentAt)
}

// bound tells whether this server must not listen to a candidate: it heard from a leader recently (thesis section
// 4.2.3), or still owes one its lease.
func (n *Node) bound(m *Message) bool {
	if m.Transfer && n.released(m) {
		return false
	}
	sticky := n.cfg.has(Stickiness) || m.Type == MsgPreVote // a pre-vote asks just that (thesis section 9.6)
	if n.role == Leader {
		return sticky || n.cfg.has(Leases)
	}
	if n.promise.made && n.now < n.promise.until {
		return true
	}
	return sticky && n.leader != "" && !n.promise.suspect && n.now < n.promise.lastContact+n.cfg.ElectionTimeout
}

// released tells whether the leader of the term before m's gave up its lease for m's sender, and asked for no new one
// since. A request from an aborted transfer may come arbitrarily late.
func (n *Node) released(m *Message) bool {
	if n.role == Leader {
		return n.lead.transferee == m.From
	}
	p := &n.promise
	switch {
	case n.now < p.restartUntil:
		return false
	case p.term+1 < m.Term:
		return true // that leader was itself elected, so every older lease is over
	default:
		return p.term+1 == m.Term && m.SentAt >= p.sentAt
	}
}

// LeaderConnectionLost is a hint: the leader's machine refuses connections, so its process seems to be gone. The server
// then does not wait for its election timeout, but campaigns as soon as Config.LeaseTimeout has passed since the
// leader's last message. A wrong hint costs an unnecessary pre-vote at most, never safety.
func (n *Node) LeaderConnectionLost(now time.Duration) {
	n.advance(now)
	if n.role == Follower && n.leader != "" && n.cfg.has(FastFailover) {
		n.promise.suspect = true
		at := max(n.now, n.promise.until) + n.rand.Duration(0, n.cfg.HeartbeatInterval/2)
		n.timers.Set(timerElection, min(at, n.timers.At(timerElection)))
	}
	n.finish(Input{})
}

func (n *Node) electionTimeout() {
	countedOn := n.countedOn
	n.countedOn = false
	if !countedOn && !n.configs.hasVoter(n.cfg.ID) {
		n.becomeFollower(n.hs.Term, "") // only voters campaign (thesis section 4.2.1)
		n.timers.Clear(timerElection)
		return
	}
	if n.installPending() {
		n.resetElectionTimer() // its log is about to be replaced by a longer one
		return
	}
	if n.catchingUp() {
		n.becomeFollower(n.hs.Term, "")
		n.resetElectionTimer()
		return
	}
	n.preCampaign()
}

// preCampaign asks the others whether they would vote for this server, before it raises its term. So a server that was
// cut off does not disturb the cluster when it comes back (thesis section 9.6).
func (n *Node) preCampaign() {
	if n.soleVoter() {
		n.campaign(nil)
		return
	}
	invariant.Check(n.now >= n.promise.until, "raft: campaigns at %v, promised not to until %v", n.now, n.promise.until)
	if !n.cfg.has(PreVote) {
		n.campaign(nil)
		return
	}
	n.becomeFollower(n.hs.Term, "")
	n.role = PreCandidate
	n.votes = votes{from: make(map[ID]bool)}
	n.retryCampaign()
	n.countVote(n.cfg.ID, true)
	if n.role != PreCandidate {
		return // under other quorums than majorities, its own pre-vote may have been enough
	}
	n.eachOtherVoter(func(id ID) {
		n.send(Message{Type: MsgPreVote, To: id, Term: n.hs.Term + 1, LastIndex: n.log.last(), LastTerm: n.log.lastTerm()})
	})
}

// retryCampaign sets the time of the next campaign, should this one fail. A server that knows that its leader is gone
// waits until its peers have noticed it, too, not for an election timeout.
func (n *Node) retryCampaign() {
	n.resetElectionTimer()
	if n.promise.suspect && n.now < n.promise.lastContact+2*n.cfg.ElectionTimeout {
		n.timers.Set(timerElection, n.now+n.rand.Duration(n.cfg.HeartbeatInterval/2, n.cfg.HeartbeatInterval))
	}
}

// campaign begins an election: the server raises its term, votes for itself, and asks the others (section 5.2).
// transfer is the leader's request, if there was one.
func (n *Node) campaign(transfer *Message) {
	n.timers.Clear(timerElection) // so that it starts again, also without TimerReset
	n.becomeFollower(n.hs.Term+1, "")
	n.role = Candidate
	n.hs.VotedFor = n.cfg.ID
	n.promise.suspect = false
	n.votes = votes{from: make(map[ID]bool)}
	n.eachOtherVoter(func(id ID) {
		m := Message{Type: MsgVote, To: id, LastIndex: n.log.last(), LastTerm: n.log.lastTerm()}
		if transfer != nil {
			m.Transfer, m.SentAt = true, transfer.SentAt
		}
		// The candidate's log and own vote must be on disk first. After a crash, old answers for a longer log must not elect
		// the shorter one that survived.
		if n.cfg.has(CandidateSync) || n.log.stable < n.log.last() {
			n.sendAfterPersist(m)
			return
		}
		m.Term = n.hs.Term
		n.send(m)
	})
}

func (n *Node) eachOtherVoter(do func(ID)) {
	for _, s := range n.config().Servers {
		if s.Suffrage == Voter && s.ID != n.cfg.ID {
			do(s.ID)
		}
	}
}

// onPreVote answers whether it would vote for the sender, and changes neither term nor vote.
func (n *Node) onPreVote(m *Message) {
	free := m.Term > n.hs.Term || m.Term == n.hs.Term && n.mayVote(m.From)
	if free && !n.blank(m) && !n.lacksAdmission(m.LastIndex, m.LastTerm) && !n.bound(m) &&
		n.log.upToDate(m.LastIndex, m.LastTerm) {
		n.send(Message{Type: MsgPreVoteReply, To: m.From, Term: m.Term})
		// Give the sender a head start, so that the two do not split the vote.
		headStart := n.rand.Duration(n.cfg.HeartbeatInterval, 2*n.cfg.HeartbeatInterval)
		at := max(n.timers.At(timerElection), n.now+headStart)
		// Servers that lose their leader's connection begin almost together, so their requests may cross.
		if n.role == PreCandidate && n.promise.suspect && m.From < n.cfg.ID {
			n.becomeFollower(n.hs.Term, "")
		}
		n.timers.Set(timerElection, at)
		return
	}
	n.standInFor(m)
	// A higher term in the answer lets the sender catch up with it.
	n.reply(Message{Type: MsgPreVoteReply, To: m.From, Reject: true})
}

// mayVote tells whether this server may vote for id in the current term: one vote per term (section 5.2).
func (n *Node) mayVote(id ID) bool {
	return n.hs.VotedFor == id || n.hs.VotedFor == "" && n.leader == ""
}

// onVote is the RequestVote RPC of figure 2, at the receiver.
func (n *Node) onVote(m *Message) {
	if n.blank(m) || n.lacksAdmission(m.LastIndex, m.LastTerm) || n.bound(m) || !n.mayVote(m.From) ||
		!n.log.upToDate(m.LastIndex, m.LastTerm) {
		n.standInFor(m)
		n.reply(Message{Type: MsgVoteReply, To: m.From, Reject: true})
		return
	}
	n.hs.VotedFor = m.From
	n.resetElectionTimer()
	n.sendAfterPersist(Message{Type: MsgVoteReply, To: m.From})
}

// onVoteReply counts the answers to MsgVote and MsgPreVote.
func (n *Node) onVoteReply(m *Message) {
	if n.role == PreCandidate && !m.Reject && m.Term != n.hs.Term+1 {
		return // granted for an earlier campaign
	}
	n.countVote(m.From, !m.Reject)
}

// countVote counts the first answer of each voter, and acts on the result.
func (n *Node) countVote(from ID, granted bool) {
	if _, voted := n.votes.from[from]; !voted && n.config().HasVoter(from) {
		n.votes.from[from] = granted
		if granted {
			n.votes.granted++
		} else {
			n.votes.rejected++
		}
	}
	switch n.electionResult() {
	case quorum.Won:
		if n.role == PreCandidate {
			n.campaign(nil)
		} else if n.hs == n.out.hsDurable { // otherwise it could crash, and lead a second time in this term
			n.becomeLeader()
		}
	case quorum.Lost:
		at := n.timers.At(timerElection)
		n.becomeFollower(n.hs.Term, "")
		n.timers.Set(timerElection, at)
	}
}
