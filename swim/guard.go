package swim

import (
	"net/netip"
	"slices"
	"strings"

	"concord/internal/prng"
	"concord/swim/internal/guard"
)

// directlyTold is how many members learn of a killed process from the guard that found it. Gossip misses a member of a
// small pool now and then, and needs some rounds in a large one.
const directlyTold = 32

// guards sends the messages that the ring of wards asks for, and turns its findings into claims. See package guard.
type guards struct {
	tools
	ring      guard.Ring
	rng       *prng.Rand
	pingers   callers // by datagrams
	guardians callers // over connections: this member's own guards
}

// judge is the part of the protocol that acts on a guard's evidence.
type judge interface {
	accuse(*member)
	declareFailed(*member)
}

func newGuards(t tools) guards {
	rng := t.rng.Fork("guards")
	return guards{tools: t, rng: rng, ring: guard.New(hashString(0, t.cfg.Name), t.cfg.ProbeInterval, rng)}
}

// consider offers a live member to the ring.
func (g *guards) consider(m *member) {
	if c := m.claim; g.cfg.has(Guards) {
		g.ring.Add(g.now, c.Name, hashString(0, c.Name), c.Addr)
	}
}

// warn sends a suspect the suspicion, if it pinged this member lately. A firewall that refuses all inbound traffic
// still lets in what looks like a response.
func (g *guards) warn(m *member) {
	if g.pingers.has(m.claim.Name) && g.cfg.has(Guards) {
		g.net.sendClaim(m.claim.Addr, gossiped(m.claim))
	}
}

// reassure sends this member's refutation to its guards, before they declare it failed.
func (g *guards) reassure() {
	for _, name := range g.guardians.names {
		if m := g.members.get(name); m != nil {
			g.net.sendClaim(m.claim.Addr, g.members.self.claim)
		}
	}
}

// visit does what is due for the wards.
func (g *guards) visit() {
	if g.ring.TakeVacancy() && g.members.others() > len(g.ring.Wards) {
		for i := range g.members.others() {
			g.consider(g.members.at(i, live))
		}
	}
	g.ring.Visit(g.now, g.isSuspect, g.keepAlive, g.canvass)
}

// isSuspect reports whether the ward has not yet refuted the guard's suspicion, and no other node has its name now.
func (g *guards) isSuspect(w *guard.Ward) bool {
	m := g.members.get(w.Name)
	return m != nil && m.claim.State == StateSuspect && m.claim.Incarnation == w.Incarnation && m.claim.ID == w.ID
}

// keepAlive pings a ward over its connection, which opens one if there is none.
func (g *guards) keepAlive(w *guard.Ward) {
	w.Seq = nonce(g.rng)
	g.net.sendStream(w.Addr, g.ping(w.Name, w.Seq), g.net.buddyNotice(g.members.get(w.Name)))
}

// canvass asks other members to connect to a suspected ward, and tries that again itself.
func (g *guards) canvass(w *guard.Ward) {
	m, req := g.members.get(w.Name), g.pingReq(w.Name, w.Addr, w.Seq)
	req.Refused = true
	for _, witness := range g.members.random(g.cfg.IndirectChecks, m, g.rng) {
		g.net.send(witness.claim.Addr, req, g.net.correction(witness))
	}
	g.net.sendStream(w.Addr, g.ping(w.Name, w.Seq), g.net.buddyNotice(m))
}

// onRefused takes a refused connection. A ward that it makes suspect is sent the suspicion, so that it can refute.
func (g *guards) onRefused(addr netip.AddrPort, j judge) {
	if w, first := g.ring.Refused(g.now, addr); first {
		m := g.members.get(w.Name)
		w.Seq, w.Incarnation, w.ID = nonce(g.rng), m.claim.Incarnation, m.claim.ID
		j.accuse(m)
		g.net.send(w.Addr, g.ping(w.Name, w.Seq), g.net.buddyNotice(m))
	} else if w != nil {
		g.conclude(w, j)
	}
}

// onNack reports whether a nack is about a ward, and counts its sender as a witness if the host refused it too.
func (g *guards) onNack(m *Message, j judge) bool {
	w := g.ring.BySeq(m.Seq)
	if w != nil && m.Refused && g.members.present(m.From) != nil && w.AddWitness(m.From) {
		g.conclude(w, j)
	}
	return w != nil
}

// conclude declares a ward failed if the evidence is complete, without waiting for the suspicion timeout.
func (g *guards) conclude(w *guard.Ward, j judge) {
	if !w.Killed(g.members.size()) || !g.isSuspect(w) {
		return
	}
	g.stats.Refusals++
	g.notice(Warn, w.Name, "Marking %s as failed, its host refuses connections: confirmed by this member, %s", w.Name,
		strings.Join(w.Witnesses, ", "))
	m := g.members.get(w.Name)
	j.declareFailed(m)
	for _, other := range g.members.random(directlyTold, nil, g.rng) {
		g.net.sendClaim(other.claim.Addr, gossiped(m.claim))
	}
}

// onPing remembers the sender of a ping, for warn and reassure.
func (g *guards) onPing(from string, stream bool) {
	c := &g.pingers
	if stream {
		c = &g.guardians
	}
	if !c.has(from) {
		c.names[c.next], c.next = from, (c.next+1)%len(c.names)
	}
}

// callers are the members that pinged this one last.
type callers struct {
	names [4]string
	next  int
}

func (c *callers) has(name string) bool { return slices.Contains(c.names[:], name) }
