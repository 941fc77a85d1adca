package swim

import (
	"math/bits"
	"net/netip"
	"time"
)

// The failure detector (SWIM section 3.1, Lifeguard section IV-A).

// probe is the one of the current protocol period.
type probe struct {
	active   bool // waits for an ack
	seq      uint64
	target   *member
	begun    time.Duration
	helpers  int  // indirect probes asked for
	nacks    int  // helpers that reported that they got no answer either
	digest   bool // the ping had one
	streamed bool // was also tried over a stream
	refused  bool // over the stream: it is suspected already

	datagramAck, streamAck bool // which acks came, also after the first

	repeats   int           // pings that are still to be repeated
	repeatSeq uint64        // of those, 0 if none; an ack may answer any of them, so it shows no distance
	pause     time.Duration // between two of them
}

// asked tells whether an ack with the number answers this probe.
func (p *probe) asked(seq uint64) bool { return seq == p.seq || seq == p.repeatSeq && seq != 0 }

// wake sets the timers that the present state needs.
func (n *Node) wake() {
	n.identity.keepCompany()
	n.net.armGossip()
	if n.members.leaving() {
		return
	}
	if n.members.others() > 0 {
		n.arm(timerProbe, 0, n.cfg.ProbeInterval)
		if n.cfg.has(PushPull) {
			n.arm(timerPushPull, n.cfg.PushPullInterval/2, n.cfg.PushPullInterval)
		}
	}
	if n.members.failed+len(n.exiles) > 0 && n.cfg.has(Reconnects) {
		n.arm(timerReconnect, n.cfg.ReconnectInterval/2, n.cfg.ReconnectInterval)
	}
}

// startProbe begins a protocol period: "Mi selects a random member [...] and a ping message is sent to it" (SWIM
// section 3.1). It selects round-robin (section 4.3).
func (n *Node) startProbe() {
	n.net.fallback.count(&n.probe, n.members.len())
	m := n.members.next(n.rng)
	if m == nil || n.members.leaving() {
		return
	}
	n.stats.Probes++
	n.seq++
	n.probe = probe{active: true, seq: n.seq, target: m, begun: n.now}
	n.timers.Set(timerProbe, n.now+n.health.scale(n.cfg.ProbeInterval))
	n.timers.Set(timerIndirect, n.now+n.health.scale(n.cfg.ProbeTimeout))
	ping := n.ping(m.claim.Name, n.probe.seq)
	ping.Digest = n.sync.dueDigest()
	n.probe.digest = ping.Digest != Digest{}
	n.net.send(m.claim.Addr, ping, n.net.buddyNotice(m))
}

// probeIndirectly asks for help: "Mi selects k members at random and sends each a ping-req(Mj) message" (SWIM section
// 3.1). At the same time it sends a ping over a stream, because the network may lose or block datagrams alone.
func (n *Node) probeIndirectly() {
	m := n.probe.target
	if !n.probe.active || m.isGone() {
		return
	}
	helpers := n.members.random(n.cfg.IndirectChecks, m, n.rng)
	req := Message{Type: MsgPingReq, Seq: n.probe.seq, Target: m.claim.Name, Addr: m.claim.Addr, From: n.cfg.Name}
	for _, helper := range helpers {
		n.net.send(helper.claim.Addr, req, n.net.correction(helper))
	}
	n.probe.helpers, n.probe.streamed = len(helpers), n.cfg.has(TCPPings)
	n.stats.IndirectProbes += uint64(len(helpers))
	ping := n.ping(m.claim.Name, n.probe.seq)
	if n.probe.digest {
		ping.Digest = n.sync.ownDigest()
	}
	if n.probe.streamed {
		n.net.sendStream(m.claim.Addr, ping, n.net.buddyNotice(m))
	}
	n.planRepeats()
	if n.probe.digest && n.cfg.has(Repeats) {
		n.sync.left = newsChecks // where packets are lost, gossip misses more members, and so do digests
	}
}

// planRepeats spreads more pings over the rest of the period: one for each doubling of the pool, from 8 members on.
//
// On a lossy network a share of all probes fails, and every member passes on each false suspicion and its refutation.
// With a fixed share, the load of a member grows with the pool. Each repeat at least halves the share, as long as less
// than 29 % of the packets are lost. Few probes get so far, and the period stays as long as it is.
func (n *Node) planRepeats() {
	p := &n.probe
	if !n.cfg.has(Repeats) || n.NumAlive() < 8 {
		return
	}
	n.seq++
	p.repeats, p.repeatSeq = bits.Len(uint(n.NumAlive()/8)), n.seq
	p.pause = (n.timers.At(timerProbe) - n.now) / time.Duration(p.repeats+1)
	if p.pause > 0 {
		n.timers.Set(timerRepeat, n.now+p.pause)
	}
}

// repeatPing pings the target again, unless it is a suspect already: then there is no gossip to save, and it may be
// overloaded. The ping takes no news along, which would be lost on a dead member.
func (n *Node) repeatPing() {
	p := &n.probe
	if !p.active || p.repeats == 0 || p.target.claim.State != StateAlive {
		return
	}
	ping := Packet{Addr: p.target.claim.Addr, Message: n.ping(p.target.claim.Name, p.repeatSeq)}
	n.net.emit(ping)
	if p.repeats--; p.repeats > 0 {
		n.timers.Set(timerRepeat, n.now+p.pause)
	}
}

// finishProbe ends the protocol period: without an answer the target becomes suspect.
func (n *Node) finishProbe() {
	p := &n.probe
	if !p.active {
		return
	}
	p.active = false
	m := p.target
	if m.isGone() || n.members.leaving() {
		return
	}
	n.stats.ProbesFailed++
	n.blameSelf(p.helpers - p.nacks)
	if !p.refused {
		n.accuse(m)
	}
}

// accuse makes this member suspect m, or declare it failed if there are no suspicions.
func (n *Node) accuse(m *member) {
	if !n.cfg.has(Suspicion) {
		n.notice(Warn, m.claim.Name, "Marking %s as failed, no acks received", m.claim.Name)
		n.declareFailed(m)
		return
	}
	c := *m.claim
	c.State, c.From, c.Tags = StateSuspect, n.cfg.Name, nil
	n.learn(&c, true)
}

// StreamRefused tells that the machine at addr answers, but that no process listens there. If a member there is being
// probed, this one suspects it at once: it tried the stream only because a datagram got no answer in time. Otherwise it
// is like StreamFailed.
func (n *Node) StreamRefused(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	p := &n.probe
	pinged := p.active && p.streamed && n.cfg.has(Refusals)
	if pinged && !p.refused && p.target.claim.Addr == addr && !p.target.isGone() && !n.members.leaving() {
		p.refused = true // the period goes on, for nacks and for an answer through a helper
		n.accuse(p.target)
	}
	n.identity.onRefused(addr, n)
	n.prover.onRefused(addr)
	if n.farewell.onRefused(addr) {
		n.checkLeft()
	}
	n.relays.onRefused(addr)
	n.guards.onRefused(addr, n)
	n.joins.onUnreachable(addr)
	n.check()
}

// blameSelf counts a failed probe against this member's own health. A helper's nack shows that its packets arrive. So
// it blames itself only for answers that are missing altogether (Lifeguard section IV-A).
func (n *Node) blameSelf(missed int) {
	if n.probe.helpers == 0 || !n.cfg.has(Nacks) {
		n.health.add(1)
		return
	}
	n.stats.NacksMissed += uint64(missed)
	n.health.add(missed)
}

// onPing answers a ping that is meant for this member.
func (n *Node) onPing(p *Packet, stream bool) {
	m := &p.Message
	if m.Target != n.cfg.Name {
		n.stats.InvalidMessages++
		return
	}
	tell := n.net.correction(n.members.get(m.From))
	if n.tellSelf && n.cfg.Without&Corrections == 0 || n.members.leaving() { // in the ack it needs no Buddy
		tell, n.tellSelf = n.members.self.claim, false
	}
	ack := Message{Type: MsgAck, Seq: m.Seq, From: n.cfg.Name, Coordinate: n.locator.own(), Digest: n.sync.digestFor(m)}
	n.identity.onPing(m, &ack)
	n.net.respond(p, stream, ack, tell)
	if n.identity.inDoubt || !n.joins.greet(p) {
		n.sync.compare(p)
	}
}

// onAck ends the probe under way, or passes the answer on to the member that asked for it.
func (n *Node) onAck(p *Packet, stream bool) {
	m := &p.Message
	if own := &n.probe; own.asked(m.Seq) {
		own.datagramAck, own.streamAck = own.datagramAck || !stream, own.streamAck || stream
	}
	if n.probe.active && n.probe.asked(m.Seq) {
		n.probe.active = false
		n.stats.ProbesAnswered++
		n.timers.Clear(timerIndirect)
		n.timers.Clear(timerRepeat)
		n.health.add(-1)
		if !stream && m.Seq == n.probe.seq && m.From == n.probe.target.claim.Name { // else it shows no distance
			n.locator.sample(m, n.now-n.probe.begun, &n.stats)
		}
		return
	}
	if n.identity.onAck(m, n) {
		return
	}
	if n.prover.onAck(p) || n.guards.ring.Acked(n.now, m.Seq) || n.goodbyeAcked(m.Seq) || n.demand.take(m, n.now) {
		return
	}
	if !n.relays.onAck(p, stream) && !n.probe.asked(m.Seq) {
		n.stats.UnknownAcks++
	}
}

// onNack notes that a helper is well but got no answer from the target.
func (n *Node) onNack(m *Message) {
	if n.guards.onNack(m, n) || n.demand.take(m, n.now) {
		return
	}
	if !n.probe.active || m.Seq != n.probe.seq || n.probe.nacks >= n.probe.helpers {
		n.stats.UnknownAcks++
		return
	}
	n.probe.nacks++
}
