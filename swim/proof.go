package swim

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Without encryption, anyone who reaches a pool can forge claims. Gossip recovers, because members refute. But what a
// driver did because of a claim may be final, such as removing a server. So the driver first has the member confirm the
// claim: a ping to its claimed address carries the claim and a nonce, and the ack corrects the claim if it is wrong.
// Only the node with the claimed ID acks. Another one of that name sends a nack with its own claim.

// Proof is the result of Node.Prove, which asks a member directly to confirm what gossip says about it.
type Proof uint8

const (
	// Unproven means that there is no result yet. Call Prove again when Output.Proofs is set.
	Unproven Proof = iota
	// Confirmed means that the member itself has confirmed the claim about it.
	Confirmed
	// Unanswered means that no node with the member's name responds at its address, or that the name is unknown. A live
	// member never gets this result: it is pinged until it responds, fails or leaves.
	Unanswered

	asked // Unproven, and the question is under way
)

// Prove tells whether the named member itself confirms its ID, address and tags, or confirms that it has left. Call it
// before acting irreversibly on gossip, which can be forged in a pool without encryption. If the result is not known
// yet, Prove pings the member and returns Unproven. If another live node had the name before, Prove pings that former
// holder first, and the result stays Unproven for as long as the former holder responds.
func (n *Node) Prove(now time.Duration, name string) Proof {
	switch m := n.members.get(name); {
	case name == n.cfg.Name:
		return Confirmed
	case m == nil:
		return Unanswered
	case m.proof == Unproven:
		if n.advance(now); n.members.get(name) == nil { // after a very long pause, the node forgets all members
			return Unanswered
		}
		n.prover.start(m, name)
	case m.proof != asked:
		return m.proof
	}
	return Unproven
}

// Unconfirmed returns, sorted by name, the live members that have long failed to respond to the pings of Prove or
// Config.ProveEarly. Such a member stays alive because it refutes each suspicion, or because other members reach it.
// But neither this node nor any of Config.Witnesses reaches it.
func (n *Node) Unconfirmed() (list []Member) {
	for i := range n.prover.inquiries {
		if q := &n.prover.inquiries[i]; q.overdue {
			if m := n.members.get(q.claim.Name); m != nil && isLive(m.claim) && !n.prover.isOver(q, m) {
				list = append(list, n.view(m))
			}
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(list, func(a, b Member) bool { return a.Name == b.Name })
}

const (
	// maxInquiries bounds the inquiries under way.
	maxInquiries = 4096
	// proofTries is how many pings a member that is gone must leave without a response.
	proofTries = 2
	// unconfirmedTries is how many pings a live member must leave without a response until Unconfirmed lists it.
	unconfirmedTries = 20
	// maxPressed is how many members at a time are also pinged over a stream.
	maxPressed = 16
	// maxEarly bounds the inquiries under way at which another one starts early.
	maxEarly = 64
	// slowFor is how long a member is treated as slow after it refuted a suspicion.
	slowFor = 10 * time.Minute
	// doubtFor is how long a doubt outlasts the member's failure. A member that nobody can probe often fails and returns.
	doubtFor = time.Minute
	// maxSlow bounds the members that are treated as slow. At the bound, all are.
	maxSlow = 1024
)

// prover has members confirm the claims about them. The result is in member.proof.
type prover struct {
	tools
	inquiries []inquiry                // the oldest first
	holders   map[string]*Update       // former holders of members' names, which may still respond
	slow      map[string]time.Duration // members that refuted a suspicion, and until when they are treated as slow
}

// inquiry is a request for confirmation that is under way.
type inquiry struct {
	seq   uint64
	claim *Update       // whose address is pinged
	until time.Duration // then it is retried
	tries int
	early bool // of a suspect: it lasts as long as the suspicion, and no Prove waits for it
	// doubt marks an early inquiry that goes on after the suspect's refutation, only so that Unconfirmed can list the member.
	doubt bool
	// overdue tells that Unconfirmed lists the member. A later suspicion does not end that, because such members get many.
	overdue bool
}

// start begins an inquiry. If another live node had the member's name before, it goes to that one.
func (v *prover) start(m *member, name string) {
	if len(v.inquiries) < maxInquiries {
		m.proof = asked
		holder := v.holders[name]
		v.inquire(inquiry{seq: nonce(v.rng), claim: cmp.Or(holder, m.claim)}, m, holder != nil || m.isGone())
	}
}

// inquire pings a member. With press it also does so over a stream, and from the second time on through witnesses.
func (v *prover) inquire(q inquiry, m *member, press bool) {
	again := q.until != 0
	q.tries++
	q.until = v.now + v.cfg.ProbeTimeout
	v.inquiries = append(v.inquiries, q)
	v.timers.Set(timerProof, v.inquiries[0].until)
	ping := v.ping(m.claim.Name, q.seq)
	ping.TargetID = q.claim.ID
	if !press {
		v.net.send(q.claim.Addr, ping, m.statement(v.now))
		return
	}
	v.net.sendBoth(q.claim.Addr, ping, m.statement(v.now))
	if again && v.cfg.Witnesses != nil {
		v.askWitnesses(&q, m)
	}
}

// askWitnesses repeats an inquiry as a ping-req that carries the claim, so that one broken link does not block it. A
// witness shows the claim to the member, and returns the ack with its correction.
func (v *prover) askWitnesses(q *inquiry, m *member) {
	req := v.pingReq(m.claim.Name, q.claim.Addr, q.seq)
	req.TargetID, req.Members = q.claim.ID, []*Update{m.statement(v.now)}
	for _, name := range v.cfg.Witnesses() {
		if w := v.members.present(name); w != nil && w != m {
			v.net.sendStream(w.claim.Addr, req, nil)
		}
	}
}

// asksHolder reports whether the inquiry goes to the former holder of a member's name.
func (v *prover) asksHolder(q *inquiry) bool { return v.holders[q.claim.Name] == q.claim }

// onResponse reports whether an ack or a nack belongs to an inquiry. The node has already merged the corrections that
// it brought. If the claim about the member still differs from them, the inquiry continues.
func (v *prover) onResponse(p *Packet) bool {
	i := slices.IndexFunc(v.inquiries, func(q inquiry) bool { return q.seq == p.Message.Seq })
	if i < 0 {
		return false
	}
	q, nack := &v.inquiries[i], p.Message.Type == MsgNack
	switch m := v.members.get(q.claim.Name); {
	case nack && !showsOtherNode(p.Updates, q.claim): // a helper got no response
	case q.early:
		v.out.Proofs = v.out.Proofs || q.overdue
		v.inquiries = slices.Delete(v.inquiries, i, i+1)
	case v.asksHolder(q) && nack:
		v.conclude(i, Unanswered)
	case v.asksHolder(q):
		m.proof = Unproven // both nodes are alive, and resolve the conflict between them
		v.inquiries = slices.Delete(v.inquiries, i, i+1)
	case m != nil && sameStatement(m.claim, q.claim) && (nack || !confirms(p.Updates, m.claim)):
		q.tries, q.overdue = 0, false // it responds, so it is not gone
	default:
		v.conclude(i, Confirmed)
	}
	return true
}

// confirms reports whether a member's ack agrees with the present claim about it. By responding, the member refutes
// that it is gone, unless the ack itself claims that.
func confirms(ack []*Update, present *Update) bool {
	if u := claimIn(ack, present.Name); u != nil {
		return sameStatement(u, present) || u.State == StateLeft && present.State == StateLeft
	}
	return isLive(present)
}

// conclude removes inquiry i, and records its result unless the claim has changed meanwhile.
func (v *prover) conclude(i int, p Proof) {
	q := v.inquiries[i]
	v.inquiries = slices.Delete(v.inquiries, i, i+1)
	switch m := v.members.get(q.claim.Name); {
	case m == nil || m.proof != asked || q.early:
	case v.asksHolder(&q):
		delete(v.holders, q.claim.Name)
		m.proof = Unproven
	case sameStatement(m.claim, q.claim):
		m.proof = p
	}
	v.out.Proofs = true
}

// retry repeats the inquiries that have timed out.
func (v *prover) retry() {
	pressed := 0
	for len(v.inquiries) > 0 && v.inquiries[0].until <= v.now {
		q := v.inquiries[0]
		m := v.members.get(q.claim.Name)
		if m == nil || v.isOver(&q, m) {
			v.conclude(0, Unanswered)
			continue
		}
		v.inquiries = slices.Delete(v.inquiries, 0, 1)
		if q.doubt && m.isGone() { // it waits for the member's return
			q.until = v.now + v.cfg.ProbeTimeout
			v.inquiries = append(v.inquiries, q)
			continue
		}
		pressed++
		// A member that has died is a suspect by now, and cannot refute that.
		if !q.overdue && (!q.early || q.doubt) && q.tries >= unconfirmedTries && m.claim.State == StateAlive {
			q.overdue, v.out.Proofs = true, true
		}
		v.inquire(q, m, pressed <= maxPressed)
	}
	v.timers.Clear(timerProof)
	if len(v.inquiries) > 0 {
		v.timers.Set(timerProof, v.inquiries[0].until)
	}
}

// isOver reports whether an inquiry that has timed out need not be retried.
func (v *prover) isOver(q *inquiry, m *member) bool {
	if q.doubt {
		moved := m.claim.ID != q.claim.ID || m.claim.Addr != q.claim.Addr
		return moved || m.isGone() && m.age(v.now) > doubtFor || !v.cfg.ProveEarly(q.claim)
	}
	if q.early {
		return m.claim.State != StateSuspect
	}
	holder := v.asksHolder(q)
	stale := m.proof != asked || !holder && !sameStatement(m.claim, q.claim)
	return stale || (holder || m.isGone()) && q.tries >= proofTries
}

// onRefused concludes the inquiries about departed members and former holders at an address where no process listens.
func (v *prover) onRefused(addr netip.AddrPort) {
	for i := len(v.inquiries) - 1; i >= 0; i-- {
		if q := &v.inquiries[i]; q.claim.Addr == addr && (!isLive(q.claim) || v.asksHolder(q)) {
			v.conclude(i, Unanswered)
		}
	}
}

// onChange voids a member's proof after its claim has changed. If the name has passed from one live node to another, it
// remembers the first known holder, until the name is back at its ID or at its address, which has only one node.
func (v *prover) onChange(m *member, old *Update) {
	if !sameStatement(old, m.claim) {
		m.proof = Unproven
	}
	switch holder := v.holders[old.Name]; {
	case holder != nil && (holder.ID == m.claim.ID || holder.Addr == m.claim.Addr):
		delete(v.holders, old.Name)
	case holder == nil && v.cfg.areTwins(old, m.claim):
		v.holders[old.Name] = old
	}
	if old.State == StateSuspect {
		v.concludeEarly(m, old)
		v.startDoubt(m)
	}
}

// startDoubt keeps asking a member that has refuted a suspicion. A refutation shows that the member can send, and not that
// anybody reaches its address.
func (v *prover) startDoubt(m *member) {
	asks := func(q inquiry) bool { return q.doubt && q.claim.Name == m.claim.Name }
	if m.claim.State == StateAlive && v.cfg.ProveEarly != nil && v.cfg.ProveEarly(m.claim) && len(v.inquiries) < maxEarly &&
		!slices.ContainsFunc(v.inquiries, asks) {
		// The first ping is only a datagram, because a stream would use the connection that has brought the refutation.
		v.inquire(inquiry{seq: nonce(v.rng), claim: m.claim, early: true, doubt: true}, m, false)
	}
}

// startEarly begins an inquiry about a new suspect, if Config.ProveEarly selects it, so that the proof is ready when it
// fails. One that recently refuted a suspicion is probably only slow, and keeps the usual time after its failure.
func (v *prover) startEarly(m *member) {
	if v.cfg.ProveEarly == nil || !v.cfg.ProveEarly(m.claim) || len(v.inquiries) >= maxEarly {
		return
	}
	if v.forgetSlow(); len(v.slow) < maxSlow && v.slow[m.claim.Name] == 0 {
		v.inquire(inquiry{seq: nonce(v.rng), claim: m.claim, early: true}, m, true)
	}
}

func (v *prover) forgetSlow() {
	maps.DeleteFunc(v.slow, func(_ string, until time.Duration) bool { return until <= v.now })
}

// concludeEarly removes the early inquiry about a suspect that has a new claim.
func (v *prover) concludeEarly(m *member, old *Update) {
	c := m.claim
	if c.Incarnation > old.Incarnation && v.cfg.ProveEarly != nil {
		if v.forgetSlow(); len(v.slow) < maxSlow {
			v.slow[c.Name] = v.now + slowFor
		}
	}
	i := slices.IndexFunc(v.inquiries, func(q inquiry) bool { return q.early && !q.doubt && q.claim.Name == c.Name })
	if i < 0 {
		return
	}
	same := c.Incarnation == old.Incarnation && c.ID == old.ID && c.Addr == old.Addr && v.holders[c.Name] == nil
	if c.State == StateDead && same && v.inquiries[i].tries > proofTries {
		m.proof = Unanswered
	}
	v.inquiries = slices.Delete(v.inquiries, i, i+1)
}

// sameStatement reports whether two claims about a member mean the same to a driver that acts on them.
func sameStatement(a, b *Update) bool {
	return a == b ||
		a.ID == b.ID && a.Addr == b.Addr && (a.State == b.State || isLive(a) && isLive(b)) && maps.Equal(a.Tags, b.Tags)
}
