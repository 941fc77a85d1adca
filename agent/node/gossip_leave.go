package node

import (
	"time"

	"concord/raft"
	"concord/swim"
)

// leaving says how far the node has come in leaving its cluster. First a leader hands over, then the others hear of it,
// then a server waits until it is out of the configuration.
type leaving struct {
	phase leavePhase
	until time.Duration // of the phase
	done  []func()

	overdue []func(error)
	offerAt time.Duration // when it may hand over again
	lookAt  time.Duration // when to ask again whether this server is removed
	remover raft.ID       // the leader that has confirmed that; empty: none has
	// notBefore gives a server that was just removed the time to learn that from this one.
	notBefore time.Duration
}

type leavePhase uint8

const (
	staying leavePhase = iota
	handingOver
	tellingOthers
	waitingForRemoval
	left
)

func (l *leaving) deadline() time.Duration {
	if l.phase == staying || l.phase == left {
		return never
	}
	return min(l.until, l.lookAt)
}

// Leave takes the node out of its cluster in good order, and calls done when the process may end.
func (n *Node) Leave(done func()) {
	n.begin()
	l := &n.leave
	if l.phase == left {
		done()
		return
	}
	l.done = append(l.done, done)
	if l.phase != staying {
		return
	}
	n.log(Info, "agent", "leaving the cluster")
	n.identity.OnLeave()
	l.phase, l.until = handingOver, n.now+n.cfg.LeaveTimeout
	n.leaveTick()
}

// OnLeaveOverdue follows Leave. It calls overdue once if the time is over, and the process must not end yet.
func (n *Node) OnLeaveOverdue(overdue func(error)) {
	n.leave.overdue = append(n.leave.overdue, overdue)
}

// handedOver gives leadership to another voter, and tells whether one leads. The last voter first makes another server
// a voter. Otherwise servers that leave and come back one after the other, faster than autopilot promotes them, would
// end without any voter.
func (s *server) handedOver() bool {
	if !s.leads() {
		return s.leader != ""
	}
	if s.otherVoters() == 0 && !s.autopilot.promoteSuccessor() {
		return true // nobody can lead instead
	}
	if s.otherVoters() == 0 {
		return false // a successor catches up
	}
	// Others that leave would hand back at once, and no leader would last long enough to remove one.
	if l := &s.n.leave; s.n.now >= l.offerAt && (s.handOver(s.remains) || s.handOver(anyVoter)) {
		l.offerAt = s.n.now + recheckInterval
	}
	return false
}

// leaveTick goes on with leaving, as far as possible.
func (n *Node) leaveTick() {
	l := &n.leave
	over := n.now >= l.until
	if l.phase == handingOver && (n.server == nil || over || n.server.handedOver()) {
		l.phase, l.until = tellingOthers, n.now+n.cfg.LeaveTimeout
		over = false
		n.local.Pause() // A sync would bring back what the leader is about to deregister.
		for _, p := range n.pools {
			p.Leave(n.now)
		}
	}
	if (l.phase == tellingOthers || l.phase == waitingForRemoval) && n.server != nil && n.server.leads() {
		n.server.handedOver() // it was elected meanwhile, and only another leader removes it
	}
	if l.phase == tellingOthers && (n.gossipLeft() || over) {
		l.phase, l.until = waitingForRemoval, n.now+n.cfg.LeaveTimeout
		over = false
	}
	if l.phase == staying || l.phase == left {
		return
	}
	if n.now >= l.lookAt {
		if l.lookAt = n.now + recheckInterval; n.server != nil && l.phase != handingOver && l.remover == "" {
			n.server.askIfRemoved()
		}
	}
	if l.phase == waitingForRemoval {
		n.awaitRemoval(over)
	}
}

// awaitRemoval ends the last phase. When its time is over, a server stays only while the others need its vote.
func (n *Node) awaitRemoval(over bool) {
	l, s := &n.leave, n.server
	early := s != nil && n.now >= l.notBefore && (s.otherVoters() == 0 || !s.inConfiguration())
	switch {
	case s == nil || (early || over) && !s.isNeeded():
		l.phase = left
		for _, done := range l.done {
			done()
		}
		l.done, l.overdue = nil, nil
	case over:
		l.until = n.now + checkupInterval
		for _, overdue := range l.overdue {
			overdue(errNotRemoved)
		}
		l.overdue = nil
	}
}

// hasToKnow tells whether a member has to know of a departure: servers would take the node for failed, and keep its
// services.
func hasToKnow(u *swim.Update) bool { return u.Tags[tagRole] == roleServer }

// gossipLeft tells whether the members of all pools know of the departure.
func (n *Node) gossipLeft() bool {
	return n.lan.left && (n.wan == nil || n.wan.left)
}

// otherVoters counts the voters besides this server.
func (s *server) otherVoters() int {
	others := 0
	for _, v := range s.config.Servers {
		if v.Suffrage == raft.Voter && v.ID != s.n.cfg.Raft.ID {
			others++
		}
	}
	return others
}

// inConfiguration tells whether this server is in the configuration.
func (s *server) inConfiguration() bool {
	for _, v := range s.config.Servers {
		if v.ID == s.n.cfg.Raft.ID {
			return true
		}
	}
	return false
}
