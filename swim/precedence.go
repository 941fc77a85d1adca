package swim

import "errors"

// rank orders the states that may be claimed of one incarnation. A member left after any suspicion of it, so that ranks
// highest. A confirmed failure outlasts the suspicion, and a suspicion outlasts the claim that it doubts. A departure
// that must be forgotten at once overrides every other one.
func rank(u *Update) int {
	if u.State == StateLeft && u.Prune {
		return int(StateLeft) + 1
	}
	return int(u.State)
}

// overrides reports whether claim a wins against claim b about the same name. It is the only place that orders claims.
// Without the rule Rejoin, takeFinal also makes a failure final, as in the paper.
//
// In SWIM section 4.2, {Suspect, inc=i} overrides {Suspect, inc=j} for i > j and {Alive, inc=j} for i >= j. {Alive,
// inc=i} overrides either for i > j, and {Confirm} overrides both whatever the incarnation. Here a confirm overrides
// only incarnations up to its own, so that others believe a member that restarts (DESIGN.md). The result is a
// strict total order by incarnation, owner and rank. So all members that accept the same claims agree, in whatever
// order the claims came.
//
// The owner's ID comes second so that two nodes with one name do not mix their claims. Of one incarnation, every claim
// about the greater ID overrides every claim about the smaller.
func overrides(a, b *Update) bool {
	if a.Incarnation != b.Incarnation {
		return a.Incarnation > b.Incarnation
	}
	if a.ID != b.ID {
		return a.ID > b.ID
	}
	return rank(a) > rank(b)
}

// ErrFailed is in Output.Stop when the pool has declared this member failed, and the rule Rejoin is switched off.
var ErrFailed = errors.New("swim: the pool declared this member failed, which is final; join again under another name")

// takeFinal applies SWIM's own rule, that {Confirm} overrides all other claims. It reports whether that settles u.
func (n *Node) takeFinal(u *Update, spread bool) bool {
	m := n.members.get(u.Name)
	switch {
	case m != nil && m.claim.State == StateDead:
		return u.State != StateLeft // an operator can still remove it
	case u.State != StateDead:
		return false
	case u.Name == n.cfg.Name && !n.members.leaving():
		n.out.Stop = ErrFailed
		return true
	case m != nil && !m.isGone() && !overrides(u, m.claim):
		c := *u
		c.Incarnation, c.ID, c.Addr, c.Tags = m.claim.Incarnation, m.claim.ID, m.claim.Addr, nil
		n.accept(m, &c, spread)
		return true
	}
	return false
}
