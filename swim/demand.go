package swim

import "time"

// A driver may need to know of one member sooner than the round of probes tells: a follower that misses its leader's
// heartbeats, for example. A probe on demand only gathers evidence. It starts no suspicion and changes no local health,
// so it cannot make a member fail.

// Reach is the result of Node.Probe. Each field is the time at which the last response of its kind arrived, or 0 if no
// such response has arrived.
type Reach struct {
	// Ack is when the probed member last responded, directly or through a helper.
	Ack time.Duration
	// Nack is when a helper last reported that it got no response. A nack shows that this member's own network works.
	Nack time.Duration
}

// demand has the probes on demand of one member.
type demand struct {
	name string
	seq  uint64
	Reach
}

// Probe pings the named member now, directly and through Config.IndirectChecks helpers, and returns when the responses
// to earlier calls arrived. It never starts a suspicion. The driver repeats the call as often as it needs. A call for
// another member discards the recorded responses.
func (n *Node) Probe(now time.Duration, name string) Reach {
	n.advance(now)
	m, d := n.members.get(name), &n.demand
	if m == nil || n.members.leaving() {
		return Reach{}
	}
	if d.name != name {
		n.seq++
		*d = demand{name: name, seq: n.seq}
	}
	// The packets piggyback no broadcasts, which would be lost on a dead member.
	n.net.emit(Packet{Addr: m.claim.Addr, Message: n.ping(name, d.seq)})
	for _, helper := range n.members.random(n.cfg.IndirectChecks, m, n.rng) {
		n.net.emit(Packet{Addr: helper.claim.Addr, Message: n.pingReq(name, m.claim.Addr, d.seq)})
	}
	return d.Reach
}

// take reports whether an ack or a nack belongs to a probe on demand, and records it.
func (d *demand) take(m *Message, now time.Duration) bool {
	switch {
	case d.name == "" || m.Seq != d.seq:
		return false
	case m.Type == MsgAck:
		d.Ack = now
	default:
		d.Nack = now
	}
	return true
}
