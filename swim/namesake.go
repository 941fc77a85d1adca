package swim

import (
	"time"

	"concord/internal/tick"
)

// Two live nodes may have one name. Clones are all called localhost, and an old machine may boot again after another
// one took its place. The node that was there first keeps the name while it answers. A new node gets in only when the
// holder does not answer. If both got in, through different members or on both sides of a partition, they ask each
// other. DESIGN.md tells why.

const (
	// contestEvery is the least time between two questions to another node of this name.
	contestEvery = 10 * time.Second
	// tenure is how long a member must have been in the pool to stay when an older one has its name. By then others rely
	// on it. Without encryption, a stranger may also claim to be older.
	tenure = 5 * time.Minute
)

// contest asks another node of this member's name which of them was first.
func (n *Node) contest(u *Update) {
	isOld := n.before != nil && n.before.ID == u.ID && n.before.Incarnation >= u.Incarnation
	if isOld || n.now < n.contestAt || n.members.leaving() {
		return
	}
	n.contestAt = n.now + contestEvery
	n.conflict(n.members.self.claim, u)
	n.challenge(u)
}

// contestCopy denies that this member is elsewhere, and asks the node there which of them was first. It may be a copy
// of this member's disk, with its name and its ID. Two of them would deny each other's claims without end. So the one
// that was not first denies nothing more, unless the other one is gone.
func (n *Node) contestCopy(u *Update) {
	if u.Addr != n.first {
		n.refute(u)
	}
	if n.now >= n.contestAt && !n.members.leaving() {
		n.contestAt = n.now + contestEvery
		n.challenge(u)
	}
}

// copyAnswers takes the answer of a live node with this member's name and ID.
func (n *Node) copyAnswers(r *Update, m *Message) {
	if n.wasFirst(r, m) {
		n.reportCopy(r)
		if precedes(r, n.members.self.claim) {
			n.refute(r)
		}
		return
	}
	if n.standing() < tenure {
		n.stop(r)
		return
	}
	n.first, n.contestAt = r.Addr, n.now+reportEvery
	n.notice(Error, n.cfg.Name, "this member has lost the name %s: %v", n.cfg.Name, n.takenBy(r))
}

// keepCompany notes since when there are other live members.
func (n *Node) keepCompany() {
	switch {
	case n.members.others() == 0:
		n.company = tick.Never
	case n.company == tick.Never:
		n.company = n.now
	}
}

// standing is how long this member has been in a pool with others, without being away.
func (n *Node) standing() time.Duration { return max(0, n.now-n.company) }

// wasFirst tells whether this member had the name before the rival that answers. If both came at nearly the same time,
// the address decides, so that never both give way.
func (n *Node) wasFirst(r *Update, m *Message) bool {
	if n.isSettled() == m.Join { // only one of them is
		return n.isSettled()
	}
	var theirs time.Duration
	if len(m.Members) > 0 {
		theirs = m.Members[0].Age
	}
	ahead := time.Second
	if n.members.self.claim.Addr.Compare(r.Addr) > 0 {
		ahead = -ahead
	}
	return n.standing()+ahead > theirs
}

// namesakeAnswers takes the answer of another node with this member's name.
func (n *Node) namesakeAnswers(r *Update, m *Message) {
	if n.wasFirst(r, m) {
		n.claimName(r)
		n.settle()
		return
	}
	n.endJoins(n.takenBy(r))
	if n.standing() < tenure {
		n.stop(r)
		return
	}
	n.contestAt = n.now + reportEvery
	n.notice(Error, n.cfg.Name, "this member has lost the name %s: %v", n.cfg.Name, n.takenBy(r))
}

// claimName makes the others believe this member instead of the one that had its name. The members that it asks to join
// learn the claim before they check the name.
func (n *Node) claimName(r *Update) {
	n.before = r
	if precedes(r, n.members.self.claim) {
		n.raise(r.Incarnation, n.members.self.claim.State)
	}
}
