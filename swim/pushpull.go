package swim

import (
	"net/netip"
	"slices"
)

// answerClaims tells the truth to the sender of an old or false claim about this member, at once.
func (n *Node) answerClaims(p *Packet) {
	if n.tellSelf && p.Addr.IsValid() && n.cfg.has(Corrections) {
		n.net.send(p.Addr, Message{Type: MsgGossip, From: n.cfg.Name}, n.members.self.claim)
	}
	n.tellSelf = false
}

// pushPull sends this member's full state to the address, and asks for the other's.
func (n *Node) pushPull(to netip.AddrPort, seq uint64, join bool) {
	if n.askFirst {
		n.net.sendStream(to, Message{Type: MsgPushPull, Seq: seq | seqAsking, From: n.cfg.Name, Join: join}, nil)
	} else {
		n.pushState(to, seq, join)
	}
}

// pushState is pushPull at once, also with AskFirst.
func (n *Node) pushState(to netip.AddrPort, seq uint64, join bool) {
	var tell *Update
	if n.before != nil {
		tell = n.members.self.claim
	}
	n.net.sendState(to, Message{Type: MsgPushPull, Seq: seq, Join: join}, tell)
}

// isMeant tells whether a message is for this member, and not for one that had its address before. The sender may know
// it by a former name.
func (n *Node) isMeant(m *Message) bool {
	return m.Target == "" || m.Target == n.cfg.Name || m.TargetID != "" && m.TargetID == n.cfg.ID
}

func (n *Node) onPushPull(p *Packet) {
	m := &p.Message
	if !bucketSet(m.Buckets).valid() || !n.isMeant(m) {
		n.stats.InvalidMessages++
		return
	}
	if n.admits(m) {
		n.merge(m, true)
		n.settled = n.settled || !n.doubt && n.rival.claim == nil
	}
	n.net.sendState(p.Addr, Message{Type: MsgPushPullReply, Seq: m.Seq, Join: m.Join, Buckets: m.Buckets}, nil)
	n.tellSelf = false // the state did
}

// newcomersTell is the largest pool in which new members pass on the members that they met. When a pool forms, its
// members join through different ones, and each of those knows only a part of the pool.
const newcomersTell = 32

func (n *Node) onPushPullReply(p *Packet) {
	if twin := n.twinIn(p.Message.Members); twin != nil && p.Message.Join {
		if n.challenge(twin); n.rival.claim == nil || n.rival.claim.Name != twin.Name {
			n.joined(p.Message.Seq, n.takenBy(twin))
		} else {
			other := func(u *Update) bool { return isLive(u) && u.ID != n.cfg.ID }
			n.rival.inPool = slices.ContainsFunc(p.Message.Members, other)
		}
		return // the join waits for the answer
	}
	// A member that joins first has only itself to tell of, unless others join elsewhere at the same time.
	spread := n.members.others() > 0 || len(p.Message.Members) <= newcomersTell
	n.merge(&p.Message, spread && n.cfg.has(Piggyback))
	n.settled = n.settled || n.rival.claim == nil
	n.joined(p.Message.Seq, nil)
}

func (n *Node) merge(m *Message, spread bool) {
	n.stats.PushPulls++
	if more := min(len(m.Members), n.cfg.MaxMembers) - n.members.len(); more > n.members.len() {
		n.members.reserve(more) // a pool that was joined
		n.out.Events = slices.Grow(n.out.Events, more)
	}
	for _, u := range m.Members {
		n.learnFromState(u, spread)
	}
}
