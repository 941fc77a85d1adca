package swim

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/internal/prng"
)

// When a process is killed, its machine lives on. It ends the process's connections, and refuses new ones. A lost
// packet never looks like that. So each member guards a few others, its wards: it keeps a connection to each, which
// costs nothing while nothing happens. When the ward's machine ends the connection and refuses another one, the guard
// suspects the ward at once. If the machine still refuses after a while, to the guard and to other members, the ward is
// dead. Nobody waits for the end of the suspicion then. DESIGN.md tells why that is proof enough.

const (
	// maxWards is how many others a member guards, and so how many guard it.
	maxWards = 3
	// guardEvery is the longest time between two pings over a connection to a ward. Transports close idle connections
	// after some minutes.
	guardEvery = time.Minute
	// guardAgain is how long a member waits before it tries again to reach a ward that it could not connect to.
	guardAgain = 10 * time.Second
	// restartTime is how long a machine must refuse connections before the member that ran there counts as dead. A process
	// that is started again within a second is not announced as a failure.
	restartTime = 1100 * time.Millisecond
	// pressEvery is the time between two attempts to find witnesses, and maxPresses how many there are.
	pressEvery = 250 * time.Millisecond
	maxPresses = 6
	// maxWitnesses is how many other members must be refused as well, if there are so many.
	maxWitnesses = 2
	// directlyTold is how many members hear of the death from the guard that has the proof. Gossip misses a member of a
	// small pool now and then, and needs some rounds in a large one.
	directlyTold = 32
)

// line is what a guard knows of its connection to a ward.
type line uint8

const (
	lineNone    line = iota // there is none, or nobody knows
	lineAsked               // something sent over it has no answer yet
	lineQuiet               // all has an answer: if it ends now, the ward's machine ended it
	lineEnded               // it ended while it was quiet, and the guard finds out why
	lineRefused             // the machine refuses another one
)

// ward is a member that this one guards.
type ward struct {
	name  string
	addr  netip.AddrPort
	place uint64 // how far it is behind this member on the ring
	line  line
	next  time.Duration // when to act

	// only while the machine refuses connections
	seq         uint64        // of the questions; only their receivers know it
	incarnation uint64        // the one that is suspected
	since       time.Duration // when it refused first
	presses     int
	again       bool     // it refused this member a second time, after restartTime
	witnesses   []string // other members that it refused
}

// guards has the wards of a member: those that come next behind it on a ring of hashed names. So each member has as
// many guards as wards, and all members agree on who they are.
type guards struct {
	place uint64
	wards []ward // the next first
	short bool   // one is gone: look for another

	// the last machine that refused this member, and when
	refuser   netip.AddrPort
	refusedAt time.Duration

	rng *prng.Rand
}

// guard makes a live member a ward, if it is near enough behind this one.
func (n *Node) guard(m *member) {
	g, c := &n.guards, m.claim
	place := hashString(0, c.Name) - g.place
	if full := len(g.wards) == maxWards; full && place > g.wards[maxWards-1].place || !n.cfg.has(Guards) {
		return
	}
	i, known := slices.BinarySearchFunc(g.wards, place, func(w ward, place uint64) int {
		return cmp.Compare(w.place, place)
	})
	if known {
		if w := &g.wards[i]; w.name != c.Name || w.addr != c.Addr {
			*w = n.newWard(c, place)
		}
	} else {
		g.wards = slices.Insert(g.wards, i, n.newWard(c, place))
		g.wards = g.wards[:min(len(g.wards), maxWards)]
	}
	n.armGuard()
}

func (n *Node) newWard(c *Update, place uint64) ward {
	return ward{name: c.Name, addr: c.Addr, place: place, next: n.soon()}
}

// soon is when to connect to a ward. Many members may be about to join, and then it gets other guards.
func (n *Node) soon() time.Duration {
	return n.now + n.guards.rng.Duration(n.cfg.ProbeInterval, 3*n.cfg.ProbeInterval)
}

// later is when to try again to reach a ward.
func (n *Node) later() time.Duration { return n.now + n.guards.rng.Duration(guardAgain/2, guardAgain) }

// unguard forgets a ward that is gone.
func (n *Node) unguard(name string) {
	i := slices.IndexFunc(n.guards.wards, func(w ward) bool { return w.name == name })
	if i < 0 {
		return
	}
	n.guards.wards = slices.Delete(n.guards.wards, i, i+1)
	n.guards.short = true
	n.armGuard()
}

// callers are the members that pinged this one last.
type callers struct {
	names [4]string
	next  int
}

func (c *callers) note(name string) {
	if !c.has(name) {
		c.names[c.next] = name
		c.next = (c.next + 1) % len(c.names)
	}
}

func (c *callers) has(name string) bool { return slices.Contains(c.names[:], name) }

// warn tells a suspect about the suspicion, if it pinged this member lately. A firewall may refuse all that comes from
// others, but it lets in what looks like an answer.
func (n *Node) warn(m *member) {
	if n.pingers.has(m.claim.Name) && n.cfg.has(Guards) {
		n.tell(m, gossiped(m.claim))
	}
}

// tell sends a member a claim at once.
func (n *Node) tell(m *member, c *Update) {
	n.emit(Packet{Addr: m.claim.Addr, Message: Message{Type: MsgGossip, From: n.cfg.Name}, Updates: []*Update{c}})
}

// reassure tells the guards of this member that it lives. They are the ones that ping it over connections.
func (n *Node) reassure() {
	for _, name := range n.guardians.names {
		if m := n.members.get(name); m != nil {
			n.tell(m, n.members.self.claim)
		}
	}
}

func (n *Node) armGuard() {
	n.timers.Clear(timerGuard)
	if n.members.leaving() {
		return
	}
	if n.guards.short {
		n.timers.Set(timerGuard, n.now+n.cfg.ProbeInterval)
	}
	for i := range n.guards.wards {
		n.timers.Set(timerGuard, min(n.timers.At(timerGuard), n.guards.wards[i].next))
	}
}

// visitWards does what is due for the wards.
func (n *Node) visitWards() {
	if n.members.leaving() {
		return
	}
	if n.guards.short {
		n.guards.short = false
		if n.members.others() > len(n.guards.wards) {
			for _, slot := range n.members.lists[live] {
				n.guard(n.members.member(slot))
			}
		}
	}
	for i := range n.guards.wards {
		w := &n.guards.wards[i]
		if w.next > n.now {
			continue
		}
		if w.line == lineRefused {
			n.press(w)
			continue
		}
		if w.line == lineAsked {
			w.line = lineNone // the answer was lost with the connection
		}
		w.next = n.now + n.guards.rng.Duration(guardEvery/2, guardEvery)
		n.askWard(w)
	}
	n.armGuard()
}

// askWard pings a ward over the connection, or opens one.
func (n *Node) askWard(w *ward) {
	w.seq = nonce(n.guards.rng)
	n.sendStream(w.addr, n.wardPing(w), n.buddyNotice(n.members.get(w.name)))
}

func (n *Node) wardPing(w *ward) Message {
	return Message{Type: MsgPing, Seq: w.seq, Target: w.name, From: n.cfg.Name}
}

// wardAt returns the ward at an address, or nil.
func (n *Node) wardAt(addr netip.AddrPort) *ward {
	for i := range n.guards.wards {
		if n.guards.wards[i].addr == addr {
			return &n.guards.wards[i]
		}
	}
	return nil
}

// lineUsed notes that something was sent over a connection to the address.
func (n *Node) lineUsed(addr netip.AddrPort) {
	if w := n.wardAt(addr); w != nil && w.line < lineEnded {
		w.line = lineAsked
	}
}

// lineAnswers notes that something came back.
func (n *Node) lineAnswers(addr netip.AddrPort) {
	if w := n.wardAt(addr); w != nil {
		w.line = lineQuiet
	}
}

// lineFailed notes that the connection to the address ended, and that the machine does not refuse another one. If it
// was quiet, the ward may have been about to end: ask again.
func (n *Node) lineFailed(addr netip.AddrPort) {
	w := n.wardAt(addr)
	if w == nil {
		return
	}
	switch w.line {
	case lineQuiet:
		w.line, w.next = lineEnded, n.now+pressEvery/2
	case lineRefused: // a transport does not try again at once
		return
	default:
		w.line, w.next = lineNone, n.later()
	}
	n.armGuard()
}

// lineRefuses notes that the machine at the address refuses connections.
func (n *Node) lineRefuses(addr netip.AddrPort) {
	w := n.wardAt(addr)
	if w == nil || n.members.leaving() {
		return
	}
	switch w.line {
	case lineQuiet, lineEnded:
		n.doubtWard(w)
	case lineRefused:
		w.again = w.again || n.now >= w.since+restartTime
		n.judge(w)
	default: // A firewall may do that, too: a connection that ends by itself is part of the proof.
		w.line, w.next = lineNone, n.later()
		n.armGuard()
	}
}

// doubtWard begins to suspect a ward. It tells the ward, which refutes if it is alive.
func (n *Node) doubtWard(w *ward) {
	m := n.members.get(w.name)
	w.line, w.since, w.next = lineRefused, n.now, n.now+restartTime+n.guards.rng.Duration(0, restartTime/10)
	w.seq, w.incarnation = nonce(n.guards.rng), m.claim.Incarnation
	w.presses, w.again, w.witnesses = 0, false, nil
	n.accuse(m)
	n.send(w.addr, n.wardPing(w), n.buddyNotice(m))
	n.armGuard()
}

// press asks a suspected ward again, and has others ask it as well. Any answer, by any way, ends that.
func (n *Node) press(w *ward) {
	m := n.members.get(w.name)
	if !n.isDoubted(w, m) || w.presses >= maxPresses {
		w.line, w.next = lineNone, n.soon()
		return
	}
	w.presses++
	w.next = n.now + pressEvery
	req := Message{Type: MsgPingReq, Seq: w.seq, Target: w.name, Addr: w.addr, From: n.cfg.Name, Refused: true}
	for _, witness := range n.members.random(n.cfg.IndirectChecks, m, n.guards.rng) {
		n.send(witness.claim.Addr, req, n.correction(witness))
	}
	n.sendStream(w.addr, n.wardPing(w), n.buddyNotice(m))
}

// isDoubted tells whether the ward has not refuted yet that it is dead.
func (n *Node) isDoubted(w *ward, m *member) bool {
	return m != nil && m.claim.State == StateSuspect && m.claim.Incarnation == w.incarnation
}

// testify notes that a machine refused another member as well.
func (n *Node) testify(m *Message) bool {
	i := slices.IndexFunc(n.guards.wards, func(w ward) bool { return w.seq == m.Seq && w.seq != 0 })
	if i < 0 {
		return false
	}
	w, witness := &n.guards.wards[i], n.members.get(m.From)
	counts := witness != nil && !witness.isGone() && m.From != w.name && !slices.Contains(w.witnesses, m.From)
	if counts && m.Refused && w.line == lineRefused {
		w.witnesses = append(w.witnesses, m.From)
		n.judge(w)
	}
	return true
}

// judge declares a ward dead if there is proof.
func (n *Node) judge(w *ward) {
	m := n.members.get(w.name)
	needed := min(maxWitnesses, n.NumAlive()-2) // all but this member and the ward
	if !w.again || needed < 1 || len(w.witnesses) < needed || !n.isDoubted(w, m) {
		return
	}
	n.stats.Refusals++
	n.notice(Warn, w.name, "Marking %s as failed, its host refuses connections: confirmed by this member, %s", w.name,
		strings.Join(w.witnesses, ", "))
	n.bury(m)
	for _, other := range n.members.random(directlyTold, nil, n.guards.rng) {
		n.tell(other, gossiped(m.claim))
	}
}

// wardAnswers tells whether an answer with the number comes from a ward, by whatever way. Then it is not dead, although
// its machine refuses connections.
func (n *Node) wardAnswers(seq uint64) bool {
	i := slices.IndexFunc(n.guards.wards, func(w ward) bool { return w.seq == seq && seq != 0 })
	if i < 0 {
		return false
	}
	if w := &n.guards.wards[i]; w.line == lineRefused {
		w.line, w.next = lineNone, n.later()
		n.armGuard()
	}
	return true
}
