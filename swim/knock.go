package swim

import "slices"

// A knock asks who is at an address, and costs the same in a pool of any size. It has the sender's digest and its own
// claim, by which the receiver can refuse another pool. Neither side learns of a member from it: retry.go decides
// whether a push/pull follows.
//
// It has the form of a push/pull of one bucket, so the reply takes the same connection.

// seqKnock marks a knock in Message.Seq, which the reply repeats.
const seqKnock = 1 << 61

// smallestBucket is the least that a push/pull can ask for. The empty set would bring all recent user events.
var smallestBucket = bucketSet{0: 1, maxBuckets/64 - 1: 0}

// IsKnock reports whether the message is a knock, or the reply to a knock. A knock is a small push/pull that only asks
// which member is at an address. IsKnock is false for the reply that refuses a node of another pool.
func (m *Message) IsKnock() bool {
	return m.Seq == seqKnock && len(m.Buckets) > 0 && (m.Type == MsgPushPull || m.Type == MsgPushPullReply)
}

// knock sends a knock. With join, a join will follow.
func (s *joins) knock(to Peer, join bool) {
	m := Message{Type: MsgPushPull, Seq: seqKnock, Target: to.Name, TargetID: to.ID, From: s.cfg.Name, Join: join,
		Digest: Digest{Members: s.members.digest}, Buckets: smallestBucket}
	if !s.askFirst {
		m.Members = []*Update{s.members.self.claim}
	}
	s.net.sendOver(conn{addr: to.Addr}, m, nil)
}

// onKnock takes a knock or its reply. A member with another ID than the target responds only if it remembers the
// sender, as when the hosts of a pool have got each other's addresses.
func (n *Node) onKnock(p *Packet) {
	m := &p.Message
	sender := claimIn(m.Members, m.From)
	switch {
	case n.members.leaving():
	case m.Type == MsgPushPullReply:
		if p.Conn == 0 {
			n.guards.ring.Received(p.Addr)
			n.retries.onResponse(responder{addr: p.Addr, name: m.From, claim: sender, join: m.Join})
		}
	case n.cfg.isTarget(m) && (m.TargetID == "" || m.TargetID == n.cfg.ID), sender != nil && n.remembers(sender):
		reply := Message{Type: MsgPushPullReply, Seq: seqKnock, From: n.cfg.Name, Join: m.Join, Buckets: bucketSet{1}}
		if m.Digest.Members != n.members.digest { // with an equal one, the sender has this claim
			reply.Members = []*Update{n.members.self.claim}
		}
		n.net.sendStream(p.Addr, reply, nil)
	default:
		n.stats.InvalidMessages++
	}
}

// remembers reports whether a node of that name and ID is a member, or was one.
func (n *Node) remembers(u *Update) bool {
	same := func(p Peer) bool { return p.Name == u.Name && p.ID == u.ID }
	m := n.members.get(u.Name)
	return m != nil && same(peerOf(m.claim)) || slices.ContainsFunc(n.exiles, same) ||
		slices.ContainsFunc(n.retries.missing, func(t turn) bool { return same(t.Peer) })
}
