package swim

import (
	"net/netip"
	"time"
)

// Calls for a driver whose Config.Refuse changes its mind, as when the member moves to another pool.

// Expel forgets the members for which out is true, and tells nobody. Config.Refuse has to keep them out. It also
// forgets the exiles, whose tags are not known.
func (n *Node) Expel(now time.Duration, out func(*Update) bool) {
	n.advance(now)
	var expelled []*member
	for list := range lists {
		for i := range n.members.lists[list] {
			if m := n.members.at(i, list); out(m.claim) {
				expelled = append(expelled, m)
			}
		}
	}
	for _, m := range expelled {
		n.reap(m)
	}
	if len(expelled) > 0 {
		n.exiles = nil
	}
	n.check()
}

// Contact exchanges full states with whoever is at the address. Unlike Join it has no result, and the receiver can tell
// that no operator asked for it.
func (n *Node) Contact(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	if !n.members.leaving() && !n.doubt && validAddr(addr) && addr != n.members.self.claim.Addr {
		n.pushPull(addr, 0, false)
	}
	n.check()
}

// AskFirst makes each full exchange that this member begins take two steps. The first sends no claim, so the driver can
// see who replies, and call TurnAway. Otherwise a member that joins several addresses would be taken in at all of them,
// even if they are of different pools.
func (n *Node) AskFirst(on bool) { n.askFirst = on }

// seqAsking marks the first step in Message.Seq, which the reply repeats.
const seqAsking = 1 << 62

// introduces takes the second step of AskFirst, if the packet is the reply to the first.
func (n *Node) introduces(p *Packet) bool {
	m := &p.Message
	if m.Type != MsgPushPullReply || m.Seq&seqAsking == 0 {
		return false
	}
	if p.Conn == 0 && !n.members.leaving() && !n.doubt {
		n.pushState(p.Addr, m.Seq&^seqAsking, m.Join)
	}
	return true
}

// Resync exchanges full states with a live member, although their digests may be equal. Digests do not cover tags, so
// they miss a member that has lost its incarnation and has reached it again with other tags.
func (n *Node) Resync(now time.Duration, name string) {
	n.advance(now)
	if m := n.members.present(name); m != nil && !n.members.leaving() {
		n.net.sendState(m.claim.Addr, Message{Type: MsgPushPull, Target: name}, nil)
	}
	n.check()
}

// TurnAway handles a message from a connection whose sender cannot be in this pool. The member learns nothing from it.
// A join ends on both sides, here with the given reason.
func (n *Node) TurnAway(now time.Duration, p Packet, why error) {
	n.advance(now)
	n.net.inbound = conn{p.Addr, p.Conn}
	defer func() { n.net.inbound = conn{} }()
	n.stats.StrangersRefused++
	n.onForeign(&p, why)
	n.check()
}
