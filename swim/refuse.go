package swim

import "time"

// Config.Refuse keeps the nodes of other pools out. A driver whose Refuse changes, as when the member moves to another
// pool, also calls Expel and TurnAway.

// refuses reports whether a claim is about a node that cannot be in this pool. It can judge only claims with tags. A
// new member always comes with tags, unless it failed.
func (n *Node) refuses(u *Update) bool {
	if n.cfg.Refuse == nil || !hasTags(u) {
		return false
	}
	err := n.cfg.Refuse(u)
	if err == nil {
		return false
	}
	n.stats.StrangersRefused++
	if n.mayReport(u.Name) {
		n.notice(Warn, u.Name, "%v; it is rejected", err)
	}
	return true
}

// foreign returns why a push/pull cannot be from this pool, judged by its sender's claim, or nil if it can be.
func (n *Node) foreign(m *Message) error {
	for _, u := range m.Members {
		if u.Name == m.From && n.refuses(u) {
			return n.cfg.Refuse(u)
		}
	}
	return nil
}

// onForeign responds to a node that cannot be in this pool with only this member's own claim. So the join fails with
// the reason on both sides, and no claim of one pool gets into the other.
func (n *Node) onForeign(p *Packet, why error) {
	m := &p.Message
	switch m.Type {
	case MsgPushPull:
		n.net.sendStream(p.Addr, Message{Type: MsgPushPullReply, Seq: m.Seq, From: n.cfg.Name, Join: m.Join,
			Members: []*Update{n.members.self.claim}}, nil)
		n.out.Streams[len(n.out.Streams)-1].Events = nil // a member would get the recent user events with this reply
	case MsgPushPullReply:
		n.joins.onReply(m.Seq&^seqAsking, why)
	}
}

// TurnAway takes the place of HandleStream for a message whose sender must not be in this pool. The member merges
// nothing from the message. If the message is part of a join, the join fails on both sides; a join of this member fails
// with the error why.
func (n *Node) TurnAway(now time.Duration, p Packet, why error) {
	n.advance(now)
	n.net.inbound = conn{p.Addr, p.Conn}
	defer func() { n.net.inbound = conn{} }()
	n.stats.StrangersRefused++
	n.onForeign(&p, why)
	n.check()
}

// Expel removes the members for which out returns true from the local member list, and tells no other member.
// Config.Refuse must keep them from returning. If Expel removes any member, it also forgets the reaped members that
// this member still tries to reconnect to, because their tags are not known.
func (n *Node) Expel(now time.Duration, out func(*Update) bool) {
	n.advance(now)
	n.members.watch.begin(Input{Expelled: true})
	var expelled []*member
	for i := range n.members.len() {
		if m := n.members.at(i, live); out(m.claim) {
			expelled = append(expelled, m)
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
