package swim

import "maps"

// What a claim changes in the membership list (SWIM sections 4.1 and 4.2). This member's own suspicions of others
// take the same way as those that it receives.

// feedbackFrom is the pool size above which receiving a queued claim is counted as one transmission of it. That saves
// gossip, but a burst then misses a member more often. Failures are exempt, because all should learn of them at once.
const feedbackFrom = 128

// learnAll merges the claims that were piggybacked on a packet.
func (n *Node) learnAll(claims []*Update) {
	size := n.members.size()
	for _, u := range claims {
		if size > feedbackFrom && n.cfg.has(Feedback) && u.State != StateDead {
			n.net.queue.heard(u, transmitLimit(n.cfg.RetransmitMult, size))
		}
		n.learn(u, n.cfg.has(Piggyback))
	}
}

// learn merges a claim. With spread, one that changes something is also queued for dissemination.
func (n *Node) learn(u *Update, spread bool) {
	switch {
	case !n.isCredible(u):
	case !n.cfg.has(Rejoin) && n.takeFinal(u, spread):
	case u.Name == n.cfg.Name:
		n.learnOfSelf(u)
	case !n.refuses(u):
		n.learnOfOther(u, spread)
	}
	n.identity.onClaim(u, n)
}

// learnOfOther accepts a claim that overrides the present one. Any other can at most confirm a suspicion or bring tags.
func (n *Node) learnOfOther(u *Update, spread bool) {
	m := n.members.get(u.Name)
	if m == nil {
		n.meet(u, spread)
		return
	}
	n.identity.checkConflict(m.claim, u)
	if overrides(u, m.claim) {
		n.accept(m, u, spread)
	} else if u != m.claim && u.ID == m.claim.ID {
		n.confirm(m, u)
		n.learnTags(m, u)
	}
}

// meet adds a new member. It ignores one that has been gone for so long that it is about to be reaped, or else members
// that reap at different times would remind each other without end. A member that is gone takes no room from others.
func (n *Node) meet(u *Update, spread bool) {
	if !isLive(u) && u.Age >= n.cfg.reapAfter(u)-reapSlack(n.cfg.reapAfter(u)) {
		return
	}
	if n.members.len()+1 >= n.cfg.MaxMembers && (!isLive(u) || !n.makeRoom()) {
		n.stats.MembersRefused++
		return
	}
	n.measureClaim(nil, u)
	m, tagsAt := n.members.add(clean(u), live, n.rng), uint64(0)
	if hasTags(u) {
		tagsAt = u.Incarnation
	}
	n.stats.UpdatesAccepted++
	// An old failure is not disseminated. After a partition it would reach members that know the failed one as alive.
	n.enter(m, tagsAt, spread && (u.Age == 0 || u.Age < n.cfg.GossipToTheDead))
	n.members.toggle(m)
	n.sync.onChange()
	if isLive(u) {
		n.exiles.remove(u.Name)
		n.event(EventJoin, m)
	}
	n.wake()
}

// formerTold is about how many members send the claim that a member has moved to its old address. If the claim is
// false, the member can then refute it, although gossip now goes elsewhere.
const formerTold = 8

// accept replaces the present claim about a member by c, which overrides it.
func (n *Node) accept(m *member, c *Update, spread bool) {
	n.measureClaim(m, c)
	old, c, tagsAt, wasGone, before := m.claim, clean(c), m.tagsAt(), m.isGone(), n.members.digest
	n.members.toggle(m)
	switch {
	case hasTags(c):
		tagsAt = c.Incarnation
	case c.ID == old.ID:
		c = withTags(c, old.Tags)
	default:
		tagsAt = 0 // the known tags are those of another node
	}
	if old.State == StateDead {
		n.members.failed--
	}
	all := uint64(n.members.size())
	if old.Addr != c.Addr && isLive(old) && isLive(c) && n.rng.Chance(min(all, formerTold), all) {
		n.net.sendClaim(old.Addr, gossiped(c))
	}
	m.claim = c
	n.prover.onChange(m, old)
	n.stats.UpdatesAccepted++
	n.members.changes++
	if c.State == StateLeft && c.From != c.Name && !wasGone {
		n.force(m, tagsAt, spread)
	} else {
		n.enter(m, tagsAt, spread)
	}
	if n.members.toggle(m); n.members.digest != before {
		n.sync.onChange()
	}
	n.emitChange(m, old, wasGone)
	n.wake()
}

// enter moves a member into the state of its new claim, and with spread queues the claim.
func (n *Node) enter(m *member, tagsAt uint64, spread bool) {
	switch m.claim.State {
	case StateAlive:
		n.members.deadlines.clear(m) // this is how a refutation cancels a suspicion
		n.members.move(m, live, n.rng)
		n.guards.consider(m)
	case StateSuspect:
		n.members.move(m, live, n.rng)
		n.startSuspicion(m, tagsAt)
		n.guards.consider(m)
		n.guards.warn(m)
	case StateDead, StateLeft:
		n.depart(m, tagsAt)
	}
	if spread {
		n.net.queue.put(gossiped(m.claim))
		if m.claim.State == StateDead {
			n.net.hurry()
		}
	}
}

// learnTags takes the tags from a claim that has lost, if they are newer than the known ones. A suspicion has no tags,
// and may overtake the claim that has them.
func (n *Node) learnTags(m *member, u *Update) {
	if old := m.claim; hasTags(u) && u.Incarnation > m.tagsAt() {
		n.members.toggle(m)
		m.claim, m.deadline.tagsAt, m.proof = withTags(old, u.Tags), u.Incarnation, Unproven
		n.members.toggle(m)
		n.emitChange(m, old, m.isGone())
	}
}

// emitChange reports to the driver how a known member's state, address or tags changed. To the driver, a suspicion is
// no change, and neither is a forced departure that the member may still refute.
func (n *Node) emitChange(m *member, old *Update, wasGone bool) {
	was, is := old.State, m.claim.State
	switch {
	case old.Prune && wasGone && m.isGone():
	case !m.isGone() && wasGone:
		n.event(EventJoin, m)
	case m.isLeaving():
	case is == StateDead && was != StateDead:
		n.event(EventFailed, m)
	case is == StateLeft && (was != StateLeft || !wasGone):
		n.event(EventLeave, m)
	case old.Addr != m.claim.Addr || old.ID != m.claim.ID || !maps.Equal(old.Tags, m.claim.Tags):
		n.event(EventUpdate, m)
	}
	if m.claim.Prune && m.isGone() && (!old.Prune || !wasGone) {
		n.event(EventReap, m)
	}
}

func (n *Node) event(t EventType, m *member) {
	n.measureEvent(t)
	n.members.changes++
	n.out.Events = append(n.out.Events, Event{Type: t, Member: n.view(m)})
}
