package swim

import (
	"time"

	"concord/internal/tick"
)

// Two live nodes may have one name: clones are all called localhost, and an old host may boot again after another one
// has replaced it. The node that was there first keeps the name while it responds.

const (
	// contestEvery is the least time between two challenges of another node of this name.
	contestEvery = 10 * time.Second
	// tenure is how long a member must have been in the pool to keep running when an older one has its name. By then
	// others rely on it. Without encryption, an attacker may also claim to be older.
	tenure = 5 * time.Minute
)

// contests reports whether a claim about this member's name is about another live node, and then challenges that node.
func (d *identity) contests(u *Update, c claimant) bool {
	own := d.members.self.claim
	elsewhere := isLive(u) && u.Addr != own.Addr
	moved := elsewhere && u.ID == own.ID && overrides(u, own)
	switch {
	case elsewhere && u.ID != own.ID && u.ID != "" && own.ID != "":
		gaveWay := d.before != nil && d.before.ID == u.ID && d.before.Incarnation >= u.Incarnation
		if !gaveWay && d.mayContest() {
			d.checkConflict(own, u)
			d.challenge(u)
		}
	case moved && !d.isSettled(): // this node before a restart, or a copy that has been in the pool for longer
		d.challenge(u)
	case moved && u.ID != "":
		if u.Addr != d.first { // two copies would refute each other without end, so the later one does not
			c.refute(u)
		}
		if d.mayContest() {
			d.challenge(u)
		}
	default:
		return false
	}
	return true
}

func (d *identity) mayContest() bool {
	if d.now < d.contestAt || d.members.leaving() {
		return false
	}
	d.contestAt = d.now + contestEvery
	return true
}

// checkConflict reports, once in a while, that two claims about one name are about different live nodes. It sends each
// of them the other's claim, because gossip may bring each only its own.
func (d *identity) checkConflict(a, b *Update) {
	if a.ID == b.ID || a.ID == "" || b.ID == "" || a.Addr == b.Addr || max(a.State, b.State) > StateSuspect {
		return
	}
	if d.stats.Conflicts++; !d.mayReport(a.Name) {
		return
	}
	for _, c := range []struct{ of, to *Update }{{a, b}, {b, a}} {
		if c.to != d.members.self.claim {
			d.net.sendClaim(c.to.Addr, c.of)
		}
	}
	d.notice(Error, a.Name, "two nodes are named %s: %s at %v and %s at %v; rename one of them",
		a.Name, a.ID, a.Addr, b.ID, b.Addr)
}

// traceNamesake has another member ping a silent namesake, in case its address leads to this one. This member would
// then ack its probes, and so keep it alive for good. The challenge may not show that, because encryption drops a
// member's own packets. A member that is joining takes the name of a silent node anyway.
func (d *identity) traceNamesake() {
	r := d.rival.claim
	if r.ID == d.cfg.ID || len(d.joins.pending) > 0 {
		return
	}
	for _, helper := range d.members.random(1, nil, d.rng) {
		req := d.pingReq(r.Name, r.Addr, nonce(d.rng))
		req.TargetID = r.ID
		d.net.sendStream(helper.claim.Addr, req, nil)
	}
}

// onNamesake takes the ack of a live node with this member's name and another ID.
func (d *identity) onNamesake(r *Update, m *Message, c claimant) {
	if d.wasFirst(r, m) {
		d.claimName(r, c)
		d.settle()
		return
	}
	d.joins.failAll(d.takenBy(r))
	d.giveWay(r)
}

// onCopy takes the ack of a live node with this member's name and ID.
func (d *identity) onCopy(r *Update, m *Message, c claimant) {
	if d.wasFirst(r, m) {
		if d.reportCopy(r); overrides(r, d.members.self.claim) {
			c.refute(r)
		}
	} else if d.giveWay(r) {
		d.first = r.Addr
	}
}

// giveWay leaves the name to a rival that had it first, and reports whether this member keeps running.
func (d *identity) giveWay(r *Update) bool {
	if d.standing() < tenure {
		d.stop(r)
		return false
	}
	d.contestAt = d.now + reportEvery
	d.notice(Error, d.cfg.Name, "this member has lost the name %s: %v", d.cfg.Name, d.takenBy(r))
	return true
}

// claimName overrides the claim of the node that had this member's name.
func (d *identity) claimName(r *Update, c claimant) {
	d.before, d.joins.tookName = r, true
	if overrides(r, d.members.self.claim) {
		c.raise(r.Incarnation)
	}
}

// wasFirst reports whether this member had the name before the rival whose ack is m. If both came at nearly the same
// time, the address decides, so that never both give way.
func (d *identity) wasFirst(r *Update, m *Message) bool {
	if d.isSettled() == m.Join { // only one of them is
		return d.isSettled()
	}
	var theirs time.Duration
	if len(m.Members) > 0 {
		theirs = m.Members[0].Age
	}
	ahead := time.Second
	if d.members.self.claim.Addr.Compare(r.Addr) > 0 {
		ahead = -ahead
	}
	return d.standing()+ahead > theirs
}

// standing returns how long this member has been in a pool with others, without a long pause.
func (d *identity) standing() time.Duration { return max(0, d.now-d.company) }

// keepCompany notes since when there are other live members.
func (d *identity) keepCompany() {
	switch {
	case d.members.others() == 0:
		d.company = tick.Never
	case d.company == tick.Never:
		d.company = d.now
	}
}

// onPause restarts the standing after a long pause, in which this member may have been replaced on purpose.
func (d *identity) onPause(length time.Duration) {
	if length >= settleTime && d.company != tick.Never {
		d.company = d.now
	}
}
