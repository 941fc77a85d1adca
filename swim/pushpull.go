package swim

import (
	"slices"
	"time"
)

// answerClaims tells the truth to the sender of an old or false claim about this member, at once.
func (n *Node) answerClaims(p *Packet) {
	if n.tellSelf && p.Addr.IsValid() && n.cfg.has(Corrections) {
		n.net.send(p.Addr, Message{Type: MsgGossip, From: n.cfg.Name}, n.members.self.claim)
	}
	n.tellSelf = false
}

// isTarget reports whether a push/pull is for this member, and not for one that had its address before. The sender may
// know it by a former name.
func (c *Config) isTarget(m *Message) bool {
	return m.Target == "" || m.Target == c.Name || m.TargetID != "" && m.TargetID == c.ID
}

func (n *Node) onPushPull(p *Packet) {
	m := &p.Message
	if !bucketSet(m.Buckets).valid() || !n.cfg.isTarget(m) {
		n.stats.InvalidMessages++
		return
	}
	if n.admits(m) {
		n.merge(m, true)
		n.identity.onMerged(false)
	}
	n.net.sendState(p.Addr, Message{Type: MsgPushPullReply, Seq: m.Seq, Join: m.Join, Buckets: m.Buckets}, nil)
	n.tellSelf = false // the state did
}

// admits reports whether to merge a push/pull. A node cannot join while a live member has its ID or its name. But it
// may have been renamed, so its claim that its former name has left is merged first.
func (n *Node) admits(m *Message) bool {
	joiner := claimIn(m.Members, m.From)
	if !m.Join || joiner == nil {
		return true
	}
	for _, u := range m.Members {
		if u.ID == joiner.ID && u.State == StateLeft {
			n.learnFromState(u, true)
		}
	}
	return !n.identity.rejects(joiner)
}

// newcomersTell is the largest pool in which new members pass on the members that they met. When a pool forms, its
// members join through different ones, and each of those knows only a part of the pool.
const newcomersTell = 32

func (n *Node) onPushPullReply(p *Packet) {
	if p.Message.Join && n.identity.isTaken(&p.Message) {
		return
	}
	// A member that joins first has only itself to tell of, unless others join elsewhere at the same time.
	spread := n.members.others() > 0 || len(p.Message.Members) <= newcomersTell
	n.merge(&p.Message, spread && n.cfg.has(Piggyback))
	n.identity.onMerged(true)
	n.joins.onReply(p.Message.Seq, nil)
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

// Resync exchanges full states with a live member, although their digests may be equal. Digests do not cover tags, so
// they miss a member that has lost its incarnation and has reached it again with other tags.
func (n *Node) Resync(now time.Duration, name string) {
	n.advance(now)
	if m := n.members.present(name); m != nil && !n.members.leaving() {
		n.net.sendState(m.claim.Addr, Message{Type: MsgPushPull, Target: name}, nil)
	}
	n.check()
}
