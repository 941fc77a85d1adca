package swim

import (
	"maps"
	"time"
)

// The rules of dissemination: what a claim changes (SWIM sections 4.1 and 4.2).

// feedbackFrom is the pool size above which news that others send counts as sent by this member (queue.heard). It saves
// half of the gossip. But then a burst of news misses a member more often, and the digests find that some seconds
// later. In smaller pools there is little to save. News of a death never counts so, because all should have it at once.
const feedbackFrom = 128

func (n *Node) learnAll(updates []*Update) {
	if len(updates) == 0 {
		return
	}
	limit := transmitLimit(n.cfg.RetransmitMult, n.NumAlive())
	crowd := n.NumAlive() > feedbackFrom && n.cfg.has(Feedback)
	for _, u := range updates {
		if crowd && u.State != StateDead {
			n.net.queue.heard(u, limit)
		}
		n.learn(u, n.cfg.has(Piggyback))
	}
}

// learn takes in a claim, and keeps it if it is news. With spread it also passes it on.
func (n *Node) learn(u *Update, spread bool) {
	n.take(u, spread)
	n.identity.onClaim(u, n)
}

func (n *Node) take(u *Update, spread bool) {
	if u.Validate() != nil {
		n.stats.InvalidUpdates++
		return
	}
	// This member's own claim is not too high, even if the clock was set back.
	if n.isTooHigh(u.Incarnation) && (u.Name != n.cfg.Name || u.Incarnation > n.members.self.claim.Incarnation) {
		n.disbelieve(u)
		return
	}
	if !n.cfg.has(Rejoin) && n.takeFinal(u, spread) {
		return
	}
	if u.Name == n.cfg.Name {
		n.learnOfSelf(u)
		return
	}
	if n.refuses(u) {
		return
	}
	m := n.members.get(u.Name)
	if m == nil {
		n.meet(u, spread)
		return
	}
	n.identity.checkConflict(m.claim, u)
	if u == m.claim {
		return
	}
	if precedes(u, m.claim) {
		n.accept(m, u, spread)
		return
	}
	if u.ID != m.claim.ID {
		return
	}
	if u.State == StateSuspect && m.claim.State == StateSuspect && u.Incarnation == m.claim.Incarnation {
		n.confirm(m, u)
	}
	if tellsTags(u) && u.Incarnation > m.told() {
		n.learnTags(m, u)
	}
}

// learnFromState takes in a claim of another's full state. A failure in it only raises a suspicion if the member is
// alive here. After a partition each side believes that the other failed, and members need time to refute that. The
// same holds for a departure that another member forced.
func (n *Node) learnFromState(u *Update, spread bool) {
	m := n.members.get(u.Name)
	if m != nil && m.told() == u.Incarnation && u.State == StateAlive && m.claim.State == StateAlive && (u == m.claim ||
		u.Incarnation == m.claim.Incarnation && u.ID == m.claim.ID && u.Addr == m.claim.Addr) {
		return // this member knows nearly all of a full state already
	}
	accused := u.State == StateDead || u.State == StateLeft && u.From != u.Name
	if m != nil && !m.isGone() && accused && n.cfg.has(Suspicion) {
		c := *u
		c.State, c.From, c.Tags, c.Age, c.Prune = StateSuspect, n.cfg.Name, nil, 0, false
		n.learn(&c, spread)
		return
	}
	n.learn(u, spread)
}

// meet takes in a new member. It leaves out members that have been gone so long that this one has forgotten them, or
// soon will. Otherwise members that forget at different times would remind each other without end. A member that is
// gone takes no room from others.
func (n *Node) meet(u *Update, spread bool) {
	isGone := u.State == StateDead || u.State == StateLeft
	if isGone && u.Age >= n.reapAfter(u)-reapSlack(n.reapAfter(u)) {
		return
	}
	if n.members.len()+1 >= n.cfg.MaxMembers && (isGone || !n.makeRoom()) {
		n.stats.MembersRefused++
		return
	}
	if !isGone {
		n.exiles.remove(u.Name)
	}
	m := n.members.add(clean(u), live, n.rng)
	n.stats.UpdatesAccepted++
	told := uint64(0)
	if tellsTags(u) {
		told = u.Incarnation
	}
	// Do not pass on an old failure as news. It would go round among members that forget and meet again. After a partition
	// it would also reach members that know the failed one as alive.
	n.enter(m, told, spread && (u.Age == 0 || u.Age < n.cfg.GossipToTheDead))
	n.members.toggle(m)
	n.sync.onChange()
	if !isGone {
		n.event(EventJoin, m)
	}
	n.wake()
}

// reapSlack is how far apart members may put the time when another one went.
func reapSlack(reapAfter time.Duration) time.Duration { return min(reapAfter/16, 5*time.Minute) }

// makeRoom forgets a random member that is gone, if there is one.
func (n *Node) makeRoom() bool {
	old := n.members.pick(nil, 1, recent, gone, nil, n.rng)
	if len(old) == 0 {
		return false
	}
	n.reap(old[0])
	return true
}

// accept replaces the present claim about a member by c, which overrides it.
func (n *Node) accept(m *member, c *Update, spread bool) {
	before := n.members.digest
	n.members.toggle(m)
	old, c, told := m.claim, clean(c), m.told()
	switch {
	case tellsTags(c):
		told = c.Incarnation
	case c.ID == old.ID:
		c = withTags(c, old.Tags)
	default:
		told = 0 // the known tags are those of another node
	}
	if old.State == StateDead {
		n.members.failed--
	}
	if old.Addr != c.Addr && isLive(old) && isLive(c) {
		n.tellFormerAddress(old, c)
	}
	m.claim = c
	n.prover.onChange(m, old)
	n.stats.UpdatesAccepted++
	n.members.changes++
	wasGone := m.isGone()
	if c.State == StateLeft && c.From != c.Name && !wasGone {
		n.force(m, told, spread)
	} else {
		n.enter(m, told, spread)
	}
	if n.members.toggle(m); n.members.digest != before {
		n.sync.onChange()
	}
	n.emitChange(m, old, wasGone)
	n.wake()
}

// formerTold is how many members tell the former address of a member about its move.
const formerTold = 8

// tellFormerAddress sends a member the claim that it has moved, to its old address. If the claim is false it can refute
// at once, although gossip now goes elsewhere.
func (n *Node) tellFormerAddress(old, c *Update) {
	if all := uint64(n.NumAlive()); n.rng.Chance(min(all, formerTold), all) {
		n.net.sendClaim(old.Addr, gossiped(c))
	}
}

// enter puts the member where its new claim belongs: list, deadline and queue. told is the incarnation of its tags.
func (n *Node) enter(m *member, told uint64, spread bool) {
	c := m.claim
	switch c.State {
	case StateAlive:
		n.members.deadlines.clear(m)
		n.members.move(m, live, n.rng)
		n.guards.consider(m)
	case StateSuspect:
		n.members.move(m, live, n.rng)
		n.suspect(m, told)
		n.guards.consider(m)
		n.guards.warn(m)
	case StateDead, StateLeft:
		n.depart(m, told)
	}
	if spread {
		n.net.queue.put(gossiped(c))
		if c.State == StateDead {
			n.net.hurry()
		}
	}
}

// force makes a member leave because an operator wants that. If it is alive it has some time to refute.
func (n *Node) force(m *member, told uint64, spread bool) {
	w := n.members.deadlines.set(m, n.now+newSuspicion(&n.cfg, n.NumAlive(), n.now, m.claim.From).min)
	w.since, w.told, w.suspicion = n.now, told, suspicion{}
	if spread {
		n.net.queue.put(gossiped(m.claim))
	}
}

// letGo ends the time in which a member could refute that it has left.
func (n *Node) letGo(m *member) {
	n.depart(m, m.deadline.told)
	n.event(EventLeave, m)
	if m.claim.Prune {
		n.event(EventReap, m)
	}
	n.wake()
}

// depart files a member that is gone, with the time when it went.
func (n *Node) depart(m *member, told uint64) {
	since := n.now - m.claim.Age
	if m.claim.State == StateDead {
		n.members.failed++
	}
	list, next := recent, since+n.cfg.GossipToTheDead
	if next <= n.now || m.claim.State == StateLeft && m.claim.From == m.claim.Name {
		// A member that left by itself has nothing to refute. News of its departure would bring it back if it was started
		// again.
		list, next = gone, since+n.reapAfter(m.claim)
	}
	n.members.move(m, list, n.rng)
	n.guards.ring.Remove(n.now, m.claim.Name)
	w := n.members.deadlines.set(m, next)
	w.since, w.told, w.suspicion = since, told, suspicion{}
}

// suspect begins the suspicion of a member. A suspicion of a higher incarnation starts over.
func (n *Node) suspect(m *member, told uint64) {
	n.stats.Suspicions++
	s := newSuspicion(&n.cfg, n.NumAlive(), n.now, m.claim.From)
	w := n.members.deadlines.set(m, s.end())
	w.since, w.told, w.suspicion = n.now, told, s
	n.notice(Info, m.claim.Name, "Suspect %s has failed, no acks received: %s says so", m.claim.Name, m.claim.From)
	n.prover.startEarly(m)
}

// confirm takes in another member's suspicion, which shortens the one under way, and passes it on: "we also re-gossip
// the first K independent suspicions" (Lifeguard section IV-B). Only members that are alive count.
func (n *Node) confirm(m *member, u *Update) {
	if author := n.members.get(u.From); u.From != n.cfg.Name && (author == nil || author.isGone()) {
		return
	}
	s := &m.deadline.suspicion
	if !s.confirm(u.From) {
		return
	}
	n.members.deadlines.set(m, s.end())
	if u.From == n.cfg.Name || n.cfg.has(Piggyback) {
		n.net.queue.put(gossiped(u))
	}
	n.wake()
}

// declareDead ends a suspicion that the member did not refute in time.
func (n *Node) declareDead(m *member) {
	n.checkDeath(m)
	n.notice(Warn, m.claim.Name, "Marking %s as failed, suspect timeout reached", m.claim.Name)
	n.declareFailed(m)
}

// declareFailed claims that a member is dead.
func (n *Node) declareFailed(m *member) {
	n.stats.Deaths++
	c := *m.claim
	c.State, c.From, c.Tags = StateDead, n.cfg.Name, nil
	n.accept(m, &c, true)
}

// learnTags takes the tags of an incarnation that is already suspected here.
func (n *Node) learnTags(m *member, u *Update) {
	n.members.toggle(m)
	old := m.claim
	m.claim, m.deadline.told, m.proof = withTags(old, u.Tags), u.Incarnation, Unproven
	n.members.toggle(m)
	n.emitChange(m, old, m.isGone())
}

// emitChange tells the driver how a known member's state, address or tags changed. To the driver, a suspicion is no
// change, and neither is a forced departure that the member may still refute.
func (n *Node) emitChange(m *member, old *Update, wasGone bool) {
	was, is := old.State, m.claim.State
	switch {
	case old.Prune && m.isGone():
	case !m.isGone() && wasGone:
		n.event(EventJoin, m)
	case m.isLeaving():
	case is == StateDead && was != StateDead:
		n.event(EventFailed, m)
	case is == StateLeft && was != StateLeft:
		n.event(EventLeave, m)
	case old.Addr != m.claim.Addr || old.ID != m.claim.ID || !maps.Equal(old.Tags, m.claim.Tags):
		n.event(EventUpdate, m)
	}
	if m.claim.Prune && !old.Prune && m.isGone() {
		n.event(EventReap, m)
	}
}

// learnOfSelf takes in a claim about this member, and refutes it if it is false: "if Mj is alive, it will [...]
// disseminate an Alive message with a higher incarnation number" (SWIM section 4.2). It also refutes the claim of a
// former life whose incarnation was lost.
func (n *Node) learnOfSelf(u *Update) {
	own := n.members.self.claim
	switch {
	case n.identity.contests(u, n): // the claim is about another node with this member's name
	case precedes(own, u):
		n.tellSelf = n.tellSelf || u.State != StateAlive
	case precedes(u, own) || !sameSelf(u, own):
		// sameSelf: a former life, whose incarnation was lost, may have used the same one.
		n.refute(u)
	}
}

// sameSelf tells whether a claim with the precedence of this member's own also has the same content.
func sameSelf(u, own *Update) bool {
	return u.Addr == own.Addr && (!tellsTags(u) || maps.Equal(u.Tags, own.Tags))
}

// refute raises the incarnation above a false claim.
func (n *Node) refute(u *Update) {
	n.stats.Refutes++
	if u.State == StateSuspect || u.State == StateDead {
		n.health.add(1)
	}
	n.accused(u, "refuted")
	n.raise(u.Incarnation)
	n.guards.reassure()
	n.tellSelf = true
}

// raise broadcasts this member's own claim with a new incarnation, which is also higher than above.
func (n *Node) raise(above uint64) {
	c := *n.members.self.claim
	c.Incarnation = max(c.Incarnation, above) + 1
	n.setSelf(&c)
	n.out.Incarnation = c.Incarnation
	n.net.queue.put(&c)
	n.wake()
}

// setSelf makes c this member's own claim.
func (n *Node) setSelf(c *Update) {
	n.members.toggle(&n.members.self)
	n.members.self.claim = c
	n.members.toggle(&n.members.self)
	n.members.changes++
	n.sync.onChange()
}

// gossiped returns the claim as gossip carries it. To stay small, a suspicion or a failure has no tags.
func gossiped(c *Update) *Update {
	if c.State != StateSuspect && c.State != StateDead {
		return c
	}
	return withTags(c, nil)
}

// withTags returns the claim with the given tags.
func withTags(c *Update, tags map[string]string) *Update {
	if c.Tags == nil && tags == nil {
		return c
	}
	other := *c
	other.Tags = tags
	return &other
}

// clean returns the claim without fields that do not belong to its state.
func clean(u *Update) *Update {
	age, prune := u.Age, u.Prune && u.State == StateLeft
	if u.State < StateDead {
		age = 0
	}
	if age == u.Age && prune == u.Prune {
		return u
	}
	c := *u
	c.Age, c.Prune = age, prune
	return &c
}

func (n *Node) event(t EventType, m *member) {
	n.members.changes++
	n.out.Events = append(n.out.Events, Event{Type: t, Member: m.view()})
}
