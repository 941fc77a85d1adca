package swim

// refuses tells whether a claim is about a node that cannot be in this pool. It can judge only claims with tags. A new
// member always comes with tags, unless it failed.
func (n *Node) refuses(u *Update) bool {
	if n.cfg.Refuse == nil || !tellsTags(u) {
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

// foreign tells why a full state cannot be from this pool, judged by its members; nil if it can be.
func (n *Node) foreign(m *Message) error {
	for _, u := range m.Members {
		if u.Name == m.From && n.refuses(u) {
			return n.cfg.Refuse(u)
		}
	}
	return nil
}

// onForeign answers a node that cannot be in this pool, and tells it only this member's own claim. So the join ends
// with the reason on both sides, and no news of one pool gets into the other.
func (n *Node) onForeign(p *Packet, why error) {
	m := &p.Message
	switch m.Type {
	case MsgPushPull:
		n.net.sendStream(p.Addr, Message{Type: MsgPushPullReply, Seq: m.Seq, From: n.cfg.Name, Join: m.Join, Members: []*Update{n.members.self.claim}}, nil)
	case MsgPushPullReply:
		n.joined(m.Seq&^seqAsking, why)
	}
}
