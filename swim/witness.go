package swim

// A broken link must not keep a member from being proven. So a question that gets no answer also goes to the witnesses
// (Config.Witnesses). It is a ping-req over a stream, with the claim. The witness shows the claim to the member, and
// returns the ack with the member's correction. Older releases ignore such a request.

// askWitnesses repeats a question through the witnesses.
func (n *Node) askWitnesses(q *inquiry, m *member) {
	if n.cfg.Witnesses == nil {
		return
	}
	req := Message{Type: MsgPingReq, Seq: q.seq, Target: m.claim.Name, Addr: q.claim.Addr, From: n.cfg.Name,
		Members: []*Update{m.statement(n.now)}}
	for _, name := range n.cfg.Witnesses() {
		if w := n.members.get(name); w != nil && w != m && !w.isGone() {
			n.net.sendStream(w.claim.Addr, req, nil)
		}
	}
}

// claimIn returns the first claim about a member, nil if there is none.
func claimIn(updates []*Update, name string) *Update {
	for _, u := range updates {
		if u.Name == name && name != "" {
			return u
		}
	}
	return nil
}
