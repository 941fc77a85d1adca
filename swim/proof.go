package swim

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Without encryption, anyone who reaches a pool can make claims about any member. Gossip recovers from that, because
// members refute. The consequences of a claim may not recover: a deregistered node, a removed server. So before a
// driver does something final because of a claim, the member itself is asked, at its claimed address. The question has
// the claim with it, and a number that only its receiver knows.

// Proof is the result of asking a member about itself.
type Proof uint8

const (
	// Unproven: there is no answer yet. Output.Proofs tells that there may be one.
	Unproven Proof = iota
	// Confirmed: the member itself says the same.
	Confirmed
	// Unanswered: nobody answers to its name there. Only a member that is gone can get this result; others are asked until
	// they are gone.
	Unanswered

	asked // Unproven, and the question is under way
)

// inquiry is a question under way.
type inquiry struct {
	seq   uint64
	claim *Update       // who is asked
	until time.Duration // then it is asked again
	tries int
	early bool // of a suspect (early.go): it lasts until the suspicion ends, and no Prove waits for it
}

const (
	// maxInquiries bounds the questions under way.
	maxInquiries = 4096
	// proofTries is how many questions a member that is gone must leave unanswered.
	proofTries = 2
	// maxPressed is how many members at a time are also asked over a stream.
	maxPressed = 16
)

// Prove tells whether the named member itself confirms its ID, address and tags, or that it has left. If that is not
// known yet, it asks the member. If another live node had the name before, it asks that one first, and nothing is
// proven while it answers.
func (n *Node) Prove(now time.Duration, name string) Proof {
	if name == n.cfg.Name {
		return Confirmed
	}
	m := n.members.get(name)
	switch {
	case m == nil:
		return Unanswered
	case m.proof == asked:
		return Unproven
	case m.proof != Unproven:
		return m.proof
	}
	n.advance(now)
	if len(n.inquiries) < maxInquiries {
		m.proof = asked
		q := inquiry{seq: nonce(n.rng), claim: m.claim}
		holder := n.holders[name]
		if holder != nil {
			q.claim = holder
		}
		n.inquire(q, m, holder != nil || m.isGone())
	}
	return Unproven
}

// inquire asks a member. With press it does so over a stream as well, and from the second time on through witnesses.
func (n *Node) inquire(q inquiry, m *member, press bool) {
	again := q.until != 0
	q.tries++
	q.until = n.now + n.cfg.ProbeTimeout
	n.inquiries = append(n.inquiries, q)
	n.timers.Set(timerProof, n.inquiries[0].until)
	ping := Message{Type: MsgPing, Seq: q.seq, Target: m.claim.Name, From: n.cfg.Name}
	if !press {
		n.net.send(q.claim.Addr, ping, m.statement(n.now))
		return
	}
	n.net.sendBoth(q.claim.Addr, ping, m.statement(n.now))
	if again {
		n.askWitnesses(&q, m)
	}
}

// asksHolder tells whether the question is for the former holder of a member's name.
func (n *Node) asksHolder(q *inquiry) bool { return n.holders[q.claim.Name] == q.claim }

// proved takes the answer to an inquiry, and tells whether there is one of that number. The answer brought the member's
// corrections, which this member has learned before. If it does not believe them, it asks again.
func (n *Node) proved(p *Packet) bool {
	i := slices.IndexFunc(n.inquiries, func(q inquiry) bool { return q.seq == p.Message.Seq })
	if i < 0 {
		return false
	}
	q := &n.inquiries[i]
	if q.early {
		n.inquiries = slices.Delete(n.inquiries, i, i+1)
		return true
	}
	if n.asksHolder(q) {
		n.members.get(q.claim.Name).proof = Unproven // the two settle it between them
		n.inquiries = slices.Delete(n.inquiries, i, i+1)
		return true
	}
	if m := n.members.get(q.claim.Name); m != nil && sameStatement(m.claim, q.claim) && !confirms(p.Updates, m.claim) {
		q.tries = 0 // it answers, so it is not gone
		return true
	}
	n.conclude(i, Confirmed)
	return true
}

// confirms tells whether a member's answer agrees with the present claim about it. By answering, the member refutes
// that it is gone, unless it says so itself.
func confirms(answer []*Update, believed *Update) bool {
	if u := claimIn(answer, believed.Name); u != nil {
		return sameStatement(u, believed) || u.State == StateLeft && believed.State == StateLeft
	}
	return isLive(believed)
}

// conclude ends inquiry i.
func (n *Node) conclude(i int, p Proof) {
	q := n.inquiries[i]
	n.inquiries = slices.Delete(n.inquiries, i, i+1)
	m := n.members.get(q.claim.Name)
	switch {
	case m == nil || m.proof != asked || q.early:
	case n.asksHolder(&q):
		delete(n.holders, q.claim.Name)
		m.proof = Unproven
	case sameStatement(m.claim, q.claim):
		m.proof = p
	}
	n.out.Proofs = true
}

// pressInquiries repeats the questions that got no answer in time.
func (n *Node) pressInquiries() {
	pressed := 0
	for len(n.inquiries) > 0 && n.inquiries[0].until <= n.now {
		q := n.inquiries[0]
		m := n.members.get(q.claim.Name)
		if m == nil || n.isOver(&q, m) {
			n.conclude(0, Unanswered)
			continue
		}
		n.inquiries = slices.Delete(n.inquiries, 0, 1)
		pressed++
		n.inquire(q, m, pressed <= maxPressed)
	}
	n.timers.Clear(timerProof)
	if len(n.inquiries) > 0 {
		n.timers.Set(timerProof, n.inquiries[0].until)
	}
}

// isOver tells whether a question without an answer need not be repeated.
func (n *Node) isOver(q *inquiry, m *member) bool {
	if q.early {
		return m.claim.State != StateSuspect
	}
	holder := n.asksHolder(q)
	stale := m.proof != asked || !holder && !sameStatement(m.claim, q.claim)
	return stale || (holder || m.isGone()) && q.tries >= proofTries
}

// nobodyAt ends the inquiries at an address where no process listens, if they are about departed members or former
// holders of names.
func (n *Node) nobodyAt(addr netip.AddrPort) {
	for i := len(n.inquiries) - 1; i >= 0; i-- {
		if q := &n.inquiries[i]; q.claim.Addr == addr && (!isLive(q.claim) || n.asksHolder(q)) {
			n.conclude(i, Unanswered)
		}
	}
}

// sameStatement tells whether two claims about a member mean the same to a driver that acts on them.
func sameStatement(a, b *Update) bool {
	return a == b || a.ID == b.ID && a.Addr == b.Addr && (a.State == b.State || isLive(a) && isLive(b)) && maps.Equal(a.Tags, b.Tags)
}
