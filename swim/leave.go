package swim

import (
	"net/netip"
	"slices"
	"time"
)

// A member that leaves does not trust gossip alone. If most others died a moment ago, all of it may go to them, and
// the living would take the member for failed. So it asks some members until they confirm that they know.

// goodbye is the question to one member whether it knows of the departure. The question is a ping that brings the
// claim, so members of all releases answer it.
type goodbye struct {
	name        string
	addr        netip.AddrPort
	keeper      bool
	seq         uint64 // only the receiver knows it
	incarnation uint64 // of the claim that it brought
	tries       int
	over        bool // the member knows, or no process listens at its address
}

// farewell has the goodbyes of a member that leaves.
type farewell struct {
	asked []goodbye
	heard bool // a member has confirmed the departure
}

const (
	// goodbyesAtOnce is how many members are asked first, besides the keepers, and how many more in each round while
	// nobody answers.
	goodbyesAtOnce = 32
	// maxGoodbyes bounds the members that are asked.
	maxGoodbyes = 64
	// goodbyeTries is how often a silent member is asked if another one has answered. Keepers are asked until the end.
	goodbyeTries = 3
)

// Leave departs from the pool. Output.Left is set when others have confirmed that they know it, or after
// Config.LeaveTimeout. Then the driver can stop.
func (n *Node) Leave(now time.Duration) {
	n.advance(now)
	if !n.members.leaving() {
		c := *n.members.self.claim
		c.State = StateLeft
		n.setSelf(&c)
		n.probe.active = false
		for _, t := range []int{timerProbe, timerIndirect, timerRepeat, timerPushPull, timerReconnect} {
			n.timers.Clear(t)
		}
		n.guards.ring.Stop()
		n.timers.Set(timerLeave, n.now+n.cfg.LeaveTimeout)
		n.expireQueries(true)
		n.net.queue.put(&c)
		n.net.gossip()
		n.choose(true)
		n.sayGoodbye()
	}
	n.check()
}

// choose takes more members that are to confirm the departure: all keepers, or some of the others.
func (n *Node) choose(keepers bool) {
	f, all := &n.farewell, n.members.others()
	start, most := n.rng.IntN(max(1, all)), maxGoodbyes
	if !keepers {
		most = min(most, len(f.asked)+goodbyesAtOnce)
	}
	for i := 0; i < all && len(f.asked) < most; i++ {
		c := n.members.at((start+i)%all, live).claim
		isKeeper := n.cfg.Keeper != nil && n.cfg.Keeper(c)
		if isKeeper == keepers && !slices.ContainsFunc(f.asked, func(g goodbye) bool { return g.name == c.Name }) {
			f.asked = append(f.asked, goodbye{name: c.Name, addr: c.Addr, keeper: isKeeper})
		}
	}
}

// sayGoodbye asks the members that have not confirmed the departure yet. A datagram may get lost, so the second
// question goes over a stream as well.
func (n *Node) sayGoodbye() {
	f, own := &n.farewell, n.members.self.claim
	if !f.heard {
		n.choose(false)
	}
	n.timers.Set(timerGoodbye, n.now+n.cfg.GossipInterval)
	for i := range f.asked {
		g := &f.asked[i]
		if g.tries++; !n.awaits(g) {
			continue
		}
		if g.incarnation != own.Incarnation {
			g.seq, g.incarnation = nonce(n.rng), own.Incarnation
		}
		ping := Message{Type: MsgPing, Seq: g.seq, Target: g.name, From: n.cfg.Name}
		n.net.send(g.addr, ping, own)
		if g.tries > 1 && n.cfg.has(TCPPings) {
			n.net.sendStream(g.addr, ping, own)
		}
	}
	n.checkLeft()
}

// awaits tells whether the departure waits for a member's answer.
func (n *Node) awaits(g *goodbye) bool {
	m := n.members.get(g.name)
	return !g.over && m != nil && !m.isGone() && (g.keeper || !n.farewell.heard || g.tries <= goodbyeTries)
}

// goodbyeAnswered takes the answer to a goodbye, and tells whether there is one of that number. If this member had to
// refute something meanwhile, the other one has to hear the new claim.
func (n *Node) goodbyeAnswered(seq uint64) bool {
	f := &n.farewell
	i := slices.IndexFunc(f.asked, func(g goodbye) bool { return g.seq == seq })
	if i < 0 {
		return false
	}
	if g := &f.asked[i]; g.incarnation == n.members.self.claim.Incarnation {
		g.over, f.heard = true, true
		n.checkLeft()
	}
	return true
}

// goodbyeRefused ends the goodbyes to an address where no process listens. If nobody has answered yet, the next round
// asks more members.
func (n *Node) goodbyeRefused(addr netip.AddrPort) {
	f := &n.farewell
	for i := range f.asked {
		f.asked[i].over = f.asked[i].over || f.asked[i].addr == addr
	}
	if f.heard {
		n.checkLeft()
	}
}

// checkLeft ends leaving when the departure was sent as often as any update is, and no answer is missing.
func (n *Node) checkLeft() {
	missing := slices.ContainsFunc(n.farewell.asked, func(g goodbye) bool { return n.awaits(&g) })
	unsent := n.net.queue.has(n.cfg.Name) && n.cfg.gossips() // no other packet takes it from the queue
	if n.members.others() == 0 || !missing && !unsent {
		n.finishLeave()
	}
}

func (n *Node) finishLeave() {
	if n.members.left {
		return
	}
	n.members.left = true
	n.out.Left = true
	n.event(EventLeave, &n.members.self)
	n.endJoins(ErrLeft)
	for t := range timers {
		n.timers.Clear(t)
	}
}
