package swim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// A member that leaves does not rely on gossip alone. If most others failed a moment ago, all gossip may go to them,
// and the rest would declare the member failed. So it pings some members until they confirm the departure.

// Leave departs from the pool. Output.Left is set when other members have acknowledged the departure, or after
// Config.LeaveTimeout. Then the driver can stop.
func (n *Node) Leave(now time.Duration) {
	n.advance(now)
	n.members.watch.begin(Input{Left: true})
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
		n.queries.expire(true)
		n.net.queue.put(&c)
		n.net.gossip()
		n.farewell.choose(true)
		n.farewell.round()
		n.checkLeft()
	}
	n.check()
}

// goodbyeAcked reports whether an ack belongs to a goodbye. It may be the last one that the departure waits for.
func (n *Node) goodbyeAcked(seq uint64) bool {
	known, confirmed := n.farewell.onAck(seq)
	if confirmed {
		n.checkLeft()
	}
	return known
}

func (n *Node) checkLeft() {
	if n.farewell.done() {
		n.finishLeave()
	}
}

func (n *Node) finishLeave() {
	if n.members.left {
		return
	}
	n.members.left, n.out.Left = true, true
	n.event(EventLeave, &n.members.self)
	n.joins.failAll(ErrLeft)
	for t := range timers {
		n.timers.Clear(t)
	}
}

const (
	// goodbyesAtOnce is how many members get a goodbye first, besides the keepers, and how many more in each round while
	// nobody responds.
	goodbyesAtOnce = 32
	// maxGoodbyes bounds the members that get one.
	maxGoodbyes = 64
	// goodbyeTries is how often a silent member is pinged once another has responded. For keepers there is no limit.
	goodbyeTries = 3
)

// farewell collects the confirmations of this member's departure.
type farewell struct {
	tools
	goodbyes  []goodbye
	confirmed bool // by any member
}

// goodbye is a request to confirm the departure. It is a ping with the claim, so members of all releases respond.
type goodbye struct {
	name        string
	addr        netip.AddrPort
	keeper      bool
	seq         uint64 // a nonce
	incarnation uint64 // of the claim that it carried
	tries       int
	over        bool // the member has confirmed, or no process listens at its address
}

// choose adds members that are to confirm the departure: all keepers, or some of the others.
func (f *farewell) choose(keepers bool) {
	all := f.members.others()
	start, most := f.rng.IntN(max(1, all)), maxGoodbyes
	if !keepers {
		most = min(most, len(f.goodbyes)+goodbyesAtOnce)
	}
	for i := 0; i < all && len(f.goodbyes) < most; i++ {
		c := f.members.at((start+i)%all, live).claim
		isKeeper := f.cfg.Keeper != nil && f.cfg.Keeper(c)
		if isKeeper == keepers && !slices.ContainsFunc(f.goodbyes, func(g goodbye) bool { return g.name == c.Name }) {
			f.goodbyes = append(f.goodbyes, goodbye{name: c.Name, addr: c.Addr, keeper: isKeeper})
		}
	}
}

// round pings the members that have not confirmed yet. A datagram may be lost, so retries also go over a stream.
func (f *farewell) round() {
	if !f.confirmed {
		f.choose(false)
	}
	f.timers.Set(timerGoodbye, f.now+f.cfg.GossipInterval)
	for i := range f.goodbyes {
		g, own := &f.goodbyes[i], f.members.self.claim
		if g.tries++; !f.awaits(*g) {
			continue
		}
		if g.incarnation != own.Incarnation {
			g.seq, g.incarnation = nonce(f.rng), own.Incarnation
		}
		f.net.send(g.addr, f.ping(g.name, g.seq), own)
		if g.tries > 1 && f.cfg.has(TCPPings) {
			f.net.sendStream(g.addr, f.ping(g.name, g.seq), own)
		}
	}
}

// awaits reports whether the departure waits for the response to a goodbye.
func (f *farewell) awaits(g goodbye) bool {
	return !g.over && f.members.present(g.name) != nil && (g.keeper || !f.confirmed || g.tries <= goodbyeTries)
}

// onAck reports whether an ack belongs to a goodbye, and whether it confirms the departure. It does not if this member
// has raised its incarnation since.
func (f *farewell) onAck(seq uint64) (known, confirms bool) {
	i := slices.IndexFunc(f.goodbyes, func(g goodbye) bool { return g.seq == seq })
	if i < 0 || f.goodbyes[i].incarnation != f.members.self.claim.Incarnation {
		return i >= 0, false
	}
	f.goodbyes[i].over, f.confirmed = true, true
	return true, true
}

// onRefused gives up the goodbyes to an address where no process listens, and reports whether that may complete the
// departure. If nobody has confirmed it yet, the next round chooses more members.
func (f *farewell) onRefused(addr netip.AddrPort) bool {
	for i := range f.goodbyes {
		f.goodbyes[i].over = f.goodbyes[i].over || f.goodbyes[i].addr == addr
	}
	return f.confirmed
}

// done reports whether the departure was sent as often as any claim is, and no response is missing.
func (f *farewell) done() bool {
	unsent := f.net.queue.has(f.cfg.Name) && f.cfg.gossips() // no other packet takes it from the queue
	return f.members.others() == 0 || !unsent && !slices.ContainsFunc(f.goodbyes, f.awaits)
}

// ForceLeave turns the named member from failed to left, for all members. With prune they forget it at once. A member
// that is alive refutes, and comes back. It fails with ErrUnknownMember or ErrSelf.
func (n *Node) ForceLeave(now time.Duration, name string, prune bool) error {
	n.advance(now)
	n.members.watch.begin(Input{Forced: name, Prune: prune})
	if name == n.cfg.Name {
		return ErrSelf
	}
	m := n.members.get(name)
	if m == nil || m.isHidden() {
		return fmt.Errorf("%w: %q; the members command lists those known", ErrUnknownMember, name)
	}
	c := *m.statement(n.now)
	c.State, c.Prune, c.From, c.Age = StateLeft, prune, n.cfg.Name, 0
	n.learn(&c, true)
	if m.isLeaving() {
		n.net.sendClaim(c.Addr, &c)
	}
	n.check()
	return nil
}

// force gives a live member that an operator forces to leave the shortest suspicion timeout to refute that.
func (n *Node) force(m *member, tagsAt uint64, spread bool) {
	timeout := newSuspicion(&n.cfg, n.members.size(), n.now, m.claim.From).min
	n.members.deadlines.start(m, n.now, n.now+timeout, tagsAt)
	if spread {
		n.net.queue.put(gossiped(m.claim))
	}
}

// letGo removes a member that was forced to leave and has not refuted that in time.
func (n *Node) letGo(m *member) {
	n.depart(m, m.deadline.tagsAt)
	n.event(EventLeave, m)
	if m.claim.Prune {
		n.event(EventReap, m)
	}
	n.wake()
}
