package swim

import "time"

// SWIM deletes a failed member at once. As in Serf, it is remembered here until it is reaped, like one that has left:
// so a delayed claim cannot revive it, and a partition can heal.

// depart files a member that is gone, with the time when it went.
func (n *Node) depart(m *member, tagsAt uint64) {
	since := n.now - m.claim.Age
	if m.claim.State == StateDead {
		n.members.failed++
	}
	list, next := recent, since+n.cfg.GossipToTheDead
	if next <= n.now || m.claim.State == StateLeft && m.claim.From == m.claim.Name {
		// A member that left by itself has nothing to refute. Gossip would only bring it back if it was restarted.
		list, next = gone, since+n.cfg.reapAfter(m.claim)
	}
	n.members.move(m, list, n.rng)
	n.guards.ring.Remove(n.now, m.claim.Name)
	n.members.deadlines.start(m, since, next, tagsAt)
}

// TagPatience is the name of a tag by which a member asks to be reaped sooner than Config.ReconnectTimeout if it fails.
// The tag's value is a duration, such as "15m".
const TagPatience = "rc_tm"

// reapAfter returns how long this member remembers one that is gone.
func (c *Config) reapAfter(u *Update) time.Duration {
	if u.State == StateLeft {
		return c.TombstoneTimeout
	}
	if own, err := time.ParseDuration(u.Tags[TagPatience]); err == nil && own > 0 {
		return min(own, c.ReconnectTimeout) // else a liar would be remembered for good
	}
	return c.ReconnectTimeout
}

// reapSlack is how far apart members may put the time when another one went.
func reapSlack(reapAfter time.Duration) time.Duration { return min(reapAfter/16, 5*time.Minute) }

// reap forgets a member, in every part of the node that knows it.
func (n *Node) reap(m *member) {
	if !m.claim.Prune {
		n.event(EventReap, m)
	}
	if m.claim.State == StateDead {
		n.members.failed--
		n.exiles.add(m.claim, n.rng)
	}
	if n.probe.target == m {
		n.probe.active, n.probe.target = false, nil // another member will use the slot that it points to
	}
	n.sync.onChange()
	n.net.queue.drop(m.claim.Name)
	n.guards.ring.Remove(n.now, m.claim.Name)
	n.locator.forget(m.claim.Name)
	delete(n.prover.holders, m.claim.Name)
	n.members.toggle(m)
	n.members.deadlines.clear(m)
	n.members.remove(m)
	n.wake()
}

// makeRoom reaps a random member that is gone, and reports whether there was one.
func (n *Node) makeRoom() bool {
	old := n.members.pick(nil, 1, recent, gone, nil, n.rng)
	if len(old) > 0 {
		n.reap(old[0])
	}
	return len(old) > 0
}

// Absence says why a name is not among the members.
type Absence uint8

const (
	// Unmet means that nothing can be concluded about the member: this node has started only recently, or its member
	// list has reached Config.MaxMembers.
	Unmet Absence = iota
	// Unheard means that the member should count as failed: a live member would have contacted this node by now, or
	// acked the probes of Node.Expect. The member may be behind a partition.
	Unheard
	// Forgotten means that the member was pruned, or it failed and did not come back in time.
	Forgotten
)

// Absence tells why the named member is not in the result of Members.
func (n *Node) Absence(now time.Duration, name string) Absence { return n.AbsenceOf(now, name, "") }

// AbsenceOf is like Absence, for the node with the given name and ID. It does not report that node as Forgotten merely
// because another node of the same name was pruned.
func (n *Node) AbsenceOf(now time.Duration, name, id string) Absence {
	n.advance(now)
	age := n.now - n.identity.born
	switch m := n.members.get(name); {
	case m != nil && (id == "" || m.claim.ID == "" || m.claim.ID == id):
		return Forgotten
	case n.absentees.isUnheard(name, id):
		return Unheard
	case n.members.len()+1 >= n.cfg.MaxMembers || !n.hasMetAll():
		return Unmet
	case age < n.cfg.ReconnectTimeout:
		return Unheard
	}
	return Forgotten
}

// hasMetAll reports whether this node has run for so long that each live member within reach has found it.
func (n *Node) hasMetAll() bool {
	return n.now-n.identity.born >= 2*max(n.cfg.PushPullInterval, n.cfg.ReconnectInterval)
}
