package raft

import "time"

// TransferLeadership hands leadership to the given voter, or, if to is empty, to the most up-to-date voter, preferably
// a responsive voter that has a state machine (thesis section 3.10). Until the transfer is over, the leader accepts no
// proposals and answers no reads from the lease. If the transfer succeeds, this server loses leadership. If it takes
// longer than an election timeout, the leader aborts it and continues to lead.
//
// Errors: ErrNotLeader, ErrTransferring, ErrNotVoter, ErrStateless, ErrUnknownServer (there is no other voter).
func (n *Node) TransferLeadership(now time.Duration, to ID) error {
	n.advance(now)
	if err := n.mayPropose(); err != nil {
		return err
	}
	f := n.follower(to)
	if to == "" {
		f = n.bestVoter()
	}
	switch {
	case f == nil && to == "":
		return ErrUnknownServer
	case f == nil || !f.voter:
		return ErrNotVoter
	case f.stateless:
		return ErrStateless
	}
	n.beginTransfer(f)
	n.finish(Input{})
	return nil
}

func (n *Node) beginTransfer(f *follower) {
	n.lead.transferee = f.id
	n.timers.Set(timerTransfer, n.now+n.cfg.ElectionTimeout)
	n.heartbeats() // tells all followers that this leader asks for no lease now
	n.tryTransfer(f)
}

// bestVoter returns the other voter that needs the fewest entries to take over, and prefers one heard from recently
// that has a state. nil: there is no other voter.
func (n *Node) bestVoter() *follower {
	var best *follower
	fit := func(f *follower) bool { return n.recent(f) && !f.stateless }
	for _, f := range n.lead.followers {
		if !f.voter {
			continue
		}
		if best == nil || fit(f) && !fit(best) || fit(f) == fit(best) && f.Match > best.Match {
			best = f
		}
	}
	return best
}

// tryTransfer tells f to campaign if it is the one to take over and has the whole log.
func (n *Node) tryTransfer(f *follower) {
	if f.id == n.lead.transferee && f.Match == n.log.last() {
		n.timeoutNow(f)
	}
}

func (n *Node) timeoutNow(f *follower) {
	n.send(Message{Type: MsgTimeoutNow, To: f.id, Term: n.hs.Term, SentAt: n.now})
}

// abortTransfer resumes leading. Followers promised nothing while the leader handed over, so the lease starts again.
func (n *Node) abortTransfer() {
	n.lead.transferee = ""
	n.lead.leaseAfter = n.now
	n.lead.due = true
}

// onTimeoutNow campaigns at once, without a pre-vote, because the leader asked for it.
func (n *Node) onTimeoutNow(m *Message) {
	p := &n.promise
	fresh := m.SentAt >= p.sentAt || p.term != m.Term
	if n.leader != m.From || !n.config().HasVoter(n.cfg.ID) || !fresh || n.now < p.restartUntil || n.installPending() {
		return
	}
	if !n.catchingUp() && !n.stateless {
		n.campaign(m)
	}
}
