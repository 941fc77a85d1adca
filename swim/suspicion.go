package swim

import "maps"

// Suspicion and refutation (SWIM section 4.2). Each member follows these transitions for each other member:
//
//	alive    -> suspect  this member's probe of it fails (accuse), or another member's suspicion arrives (learn)
//	suspect  -> alive    its refutation arrives: a claim that it is alive, with a higher incarnation (learn)
//	suspect  -> failed   the suspicion times out (expireSuspicion), or another member's claim of that arrives (learn)
//
// Concord adds shortcuts to the paper's transitions. A refused connection is a reason to accuse at once
// (Node.StreamRefused, guard.go), and with witnesses to skip the timeout. A failure that arrives in a push/pull is only
// taken for a suspicion (learnFromState).
//
// The suspect learns of the suspicion from a piggybacked claim, like everybody else (learnOfSelf). It refutes by
// raising its incarnation, which no other member does. precedence.go has the rule by which the refutation then wins.

// accuse claims that m is suspect, at its present incarnation. If it is suspect already, that is a confirmation.
func (n *Node) accuse(m *member) {
	if m.isLeaving() {
		return // that overrides a suspicion and a failure
	}
	if !n.cfg.has(Suspicion) {
		n.notice(Warn, m.claim.Name, "Marking %s as failed, no acks received", m.claim.Name)
		n.declareFailed(m)
		return
	}
	c := *m.claim
	c.State, c.From, c.Tags = StateSuspect, n.cfg.Name, nil
	n.learn(&c, true)
}

// startSuspicion starts the timeout of a member that has become suspect. At a higher incarnation it starts over.
func (n *Node) startSuspicion(m *member, tagsAt uint64) {
	n.stats.Suspicions++
	s := newSuspicion(&n.cfg, n.members.size(), n.now, m.claim.From)
	n.members.deadlines.start(m, n.now, s.end(), tagsAt)
	m.deadline.suspicion = s
	n.notice(Info, m.claim.Name, "Suspect %s has failed, no acks received: %s says so", m.claim.Name, m.claim.From)
	n.prover.startEarly(m)
}

// confirm shortens the timeout if u is the same suspicion from another live member, and passes u on: "we also re-gossip
// the first K independent suspicions" (Lifeguard section IV-B).
func (n *Node) confirm(m *member, u *Update) {
	same := u.State == StateSuspect && m.claim.State == StateSuspect && u.Incarnation == m.claim.Incarnation
	if !same || u.From != n.cfg.Name && n.members.present(u.From) == nil || !m.deadline.suspicion.confirm(u.From) {
		return
	}
	n.members.deadlines.set(m, m.deadline.suspicion.end())
	if u.From == n.cfg.Name || n.cfg.has(Piggyback) {
		n.net.queue.put(gossiped(u))
	}
	n.wake()
}

// expireSuspicion declares a suspect failed whose refutation has not arrived in time.
func (n *Node) expireSuspicion(m *member) {
	m.checkExpired(n.now)
	n.notice(Warn, m.claim.Name, "Marking %s as failed, suspect timeout reached", m.claim.Name)
	n.declareFailed(m)
}

// declareFailed claims that a member has failed. The paper calls this claim Confirm.
func (n *Node) declareFailed(m *member) {
	n.stats.Deaths++
	c := *m.claim
	c.State, c.From, c.Tags = StateDead, n.cfg.Name, nil
	n.accept(m, &c, true)
}

// learnOfSelf refutes a false claim about this member: "if Mj is alive, it will [...] disseminate an Alive message with
// a higher incarnation number". A claim from before a restart may even have the same incarnation, if that was lost.
func (n *Node) learnOfSelf(u *Update) {
	switch own := n.members.self.claim; {
	case n.identity.contests(u, n): // the claim is about another node with this member's name
	case overrides(own, u): // it is refuted already, but its sender may not know
		n.owesCorrection = n.owesCorrection || u.State != StateAlive
	case overrides(u, own) || u.Addr != own.Addr || hasTags(u) && !maps.Equal(u.Tags, own.Tags):
		n.refute(u)
	}
}

// refute raises the incarnation above a false claim. Being suspected is a sign that this member is slow.
func (n *Node) refute(u *Update) {
	n.stats.Refutes++
	if u.State == StateSuspect || u.State == StateDead {
		n.health.add(1)
	}
	n.accused(u, "refuted")
	n.raise(u.Incarnation)
	n.out.Refuted = true
	n.guards.reassure()
	n.owesCorrection = true
}

// raise queues this member's own claim with a new incarnation that is higher than above, and has the driver persist it.
func (n *Node) raise(above uint64) {
	c := *n.members.self.claim
	c.Incarnation = max(c.Incarnation, above) + 1
	n.setSelf(&c)
	n.out.Incarnation = c.Incarnation
	n.net.queue.put(&c)
	n.wake()
}

func (n *Node) setSelf(c *Update) {
	n.members.toggle(&n.members.self)
	n.members.self.claim = c
	n.members.toggle(&n.members.self)
	n.members.changes++
	n.sync.onChange()
}
