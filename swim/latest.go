package swim

import "time"

// In SWIM, a member refutes any claim about it with a higher incarnation. So there must always be a higher one that the
// others believe, even after an attacker claimed the highest of all. The time bounds incarnations: a member can refute
// a claim at the bound a microsecond later. The bound does not depend on earlier claims, so all members believe
// the same, in whatever order claims come. DESIGN.md has more.

// ordinary is how many incarnations members believe whatever the clock says. A member needs more only when it is
// attacked.
const ordinary = 1 << 41

// LatestIncarnation returns the highest incarnation that members accept at the given wall-clock time. The limit grows
// with time, so a member can always refute a forged claim with a higher incarnation.
func LatestIncarnation(wall time.Time) uint64 { return ordinary + uint64(max(0, wall.UnixMicro())) }

// isTooHigh tells whether an incarnation is above that of any honest member.
func (e *env) isTooHigh(incarnation uint64) bool {
	if incarnation <= ordinary {
		return false
	}
	if e.cfg.Wall == nil {
		return incarnation > LatestIncarnation(time.Unix(0, int64(e.now)))
	}
	return incarnation > LatestIncarnation(e.cfg.Wall())
}

// isPlausible is isCredible for a claim that is not merged, and reports nothing.
func (e *env) isPlausible(u *Update) bool { return u.Validate() == nil && !e.isTooHigh(u.Incarnation) }

// isCredible reports whether a claim is valid and its incarnation not too high. This member's own incarnation is never
// too high, even if the clock was set back.
func (n *Node) isCredible(u *Update) bool {
	valid, own := u.Validate() == nil, u.Name == n.cfg.Name
	if valid && (!n.isTooHigh(u.Incarnation) || own && u.Incarnation <= n.members.self.claim.Incarnation) {
		return true
	}
	if n.stats.InvalidUpdates++; !valid {
		n.members.watch.exclude(u)
	}
	if valid && own {
		n.owesCorrection = true
		n.accused(u, "the claim is implausible; if other members accept it, check the clocks")
	}
	return false
}

// accusedEvery is the least time between two reports of false claims about this member.
const accusedEvery = 10 * time.Second

// accused reports a false claim about this member, and its consequence.
func (n *Node) accused(u *Update, outcome string) {
	if n.now < n.accusedAt {
		return
	}
	n.accusedAt = n.now + accusedEvery
	above := u.Incarnation - min(u.Incarnation, n.members.self.claim.Incarnation)
	n.notice(Warn, n.cfg.Name, "%s claims that this member is %s (incarnation %d, %d above its own); %s",
		u.From, u.State, u.Incarnation, above, outcome)
}
