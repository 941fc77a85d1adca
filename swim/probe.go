package swim

import "time"

// The failure detector (SWIM section 3.1). In each protocol period a member pings one other. Without an ack after
// Config.ProbeTimeout, it asks helpers to ping that one too (relay.go). Without any ack by the end of the period, it
// suspects it (suspicion.go).

// probe is that of the current protocol period.
type probe struct {
	active         bool // it waits for an ack
	seq            uint64
	target         *member
	begun          time.Duration
	helpers, nacks int // how many were asked, and how many of them reported that they got no ack either
	reprobe
}

// startProbe begins a protocol period: "Mi selects a random member [...] and a ping message is sent to it". It selects
// round-robin (section 4.3).
func (n *Node) startProbe() {
	n.net.fallback.count(&n.probe, n.members.len())
	m := n.members.next(n.rng)
	if m == nil || n.members.leaving() {
		return
	}
	n.stats.Probes++
	if n.health.scale(n.cfg.ProbeInterval) > n.cfg.ProbeInterval {
		n.measure(MetricSlowProbe, 1)
	}
	n.seq++
	n.probe = probe{active: true, seq: n.seq, target: m, begun: n.now}
	n.timers.Set(timerProbe, n.now+n.health.scale(n.cfg.ProbeInterval))
	n.timers.Set(timerIndirect, n.now+n.health.scale(n.cfg.ProbeTimeout))
	ping := n.ping(m.claim.Name, n.seq)
	ping.Digest = n.sync.dueDigest()
	n.probe.digest = ping.Digest != Digest{}
	n.net.send(m.claim.Addr, ping, n.net.buddyNotice(m))
}

// onPing sends the ack, unless the ping is for a member that had this address before. The ack corrects a false claim
// about this member that came with the ping, or else tells a suspected sender of its suspicion.
func (n *Node) onPing(p *Packet, stream bool) {
	m := &p.Message
	if n.identity.intercepts(p, stream, n) {
		return
	}
	if m.Target != n.cfg.Name {
		n.stats.InvalidMessages++
		return
	}
	// A ping may also come back over a connection that this member has opened, which shows nothing about its address.
	n.out.Probed = n.out.Probed || !stream || n.net.inbound.id != 0
	first := n.net.correction(n.members.get(m.From))
	// Its own claim goes first if the ping was wrong about it. cfg.has(Corrections) would also require the rule Buddy.
	if n.owesCorrection && n.cfg.Without&Corrections == 0 || n.members.leaving() {
		first, n.owesCorrection = n.members.self.claim, false
	}
	ack := Message{Type: MsgAck, Seq: m.Seq, From: n.cfg.Name, Coordinate: n.locator.own(), Digest: n.sync.digestFor(m)}
	n.identity.onPing(m, &ack)
	n.net.respond(p, stream, ack, first)
	if n.identity.inDoubt || !n.joins.greet(p) {
		n.sync.compare(p)
	}
}

// onAck reports whether an ack completes the probe. It may come from the target, or through a helper.
func (n *Node) onAck(m *Message, stream bool) bool {
	p := &n.probe
	if !p.sent(m.Seq) {
		return false
	}
	p.datagramAck, p.streamAck = p.datagramAck || !stream, p.streamAck || stream
	if !p.active {
		return false
	}
	p.active = false
	n.stats.ProbesAnswered++
	n.measure(MetricProbe, int64(n.now-p.begun))
	n.timers.Clear(timerIndirect)
	n.timers.Clear(timerRepeat)
	n.health.add(-1)
	if !stream && m.Seq == p.seq && m.From == p.target.claim.Name { // no other ack shows the distance
		n.locator.sample(m, n.now-p.begun, &n.env)
	}
	return true
}

// probeIndirectly follows a ping that has timed out: "Mi selects k members at random and sends each a ping-req(Mj)
// message".
func (n *Node) probeIndirectly() {
	m := n.probe.target
	if !n.probe.active || m.isGone() {
		return
	}
	helpers := n.members.random(n.cfg.IndirectChecks, m, n.rng)
	for _, helper := range helpers {
		n.net.send(helper.claim.Addr, n.pingReq(m.claim.Name, m.claim.Addr, n.probe.seq), n.net.correction(helper))
	}
	n.probe.helpers = len(helpers)
	n.stats.IndirectProbes += uint64(len(helpers))
	n.pingAgain()
}

// onNack reports whether a nack is from a helper of this probe.
func (p *probe) onNack(seq uint64) bool {
	expected := p.active && seq == p.seq && p.nacks < p.helpers
	if expected {
		p.nacks++
	}
	return expected
}

// finishProbe ends the protocol period. Without an ack, the target becomes suspect.
func (n *Node) finishProbe() {
	p := &n.probe
	failed := p.active && !p.target.isGone() && !n.members.leaving()
	if p.active = false; !failed {
		return
	}
	n.stats.ProbesFailed++
	n.measure(MetricProbe, int64(n.now-p.begun))
	// A nack shows that this member's own network works, so only missing ones raise its score (Lifeguard section IV-A).
	missed := 1
	if p.helpers > 0 && n.cfg.has(Nacks) {
		missed = p.helpers - p.nacks
		n.stats.NacksMissed += uint64(missed)
	}
	n.health.add(missed)
	if !p.refused {
		n.accuse(p.target)
	}
}
