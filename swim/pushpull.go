package swim

import (
	"slices"
	"time"
)

// A push/pull exchanges membership lists over a stream. A join does one (join.go), as does anti-entropy (digest.go).

// isTarget reports whether a push/pull is for this member, and not for one that had its address before. The sender may
// know it by a former name.
func (c *Config) isTarget(m *Message) bool {
	return m.Target == "" || m.Target == c.Name ||
		m.TargetID != "" && m.TargetID == c.ID && c.sameScope(m.Target, c.Name)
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
	n.owesCorrection = false // the reply has the correction
}

// admits reports whether to merge a push/pull. A node cannot join while a live member has its ID or its name. But it
// may have been renamed, so its claim that its former name has left is merged first.
func (n *Node) admits(m *Message) bool {
	joiner := claimIn(m.Members, m.From)
	if !m.Join || joiner == nil {
		return true
	}
	for _, u := range m.Members {
		if n.cfg.sameID(u, joiner) && u.State == StateLeft {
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
	waits := p.Message.Join && n.identity.meetsCopy(&p.Message)
	// A member that joins first has only its own claim to disseminate, unless others join elsewhere at the same time.
	spread := n.members.others() > 0 || len(p.Message.Members) <= newcomersTell
	n.merge(&p.Message, spread && n.cfg.has(Piggyback))
	if n.identity.onMerged(true); waits {
		return
	}
	n.joins.onReply(p.Message.Seq, nil)
	if p.Message.Join {
		n.retries.onJoined(p.Message.From)
	}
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
// they do not reveal a member that has lost its stored incarnation, and has reached the same incarnation again with
// different tags.
func (n *Node) Resync(now time.Duration, name string) {
	n.advance(now)
	if m := n.members.present(name); m != nil && !n.members.leaving() {
		n.net.sendState(m.claim.Addr, Message{Type: MsgPushPull, Target: name}, nil)
	}
	n.check()
}

// learnFromState merges a claim of a push/pull. If it says that a live member has failed or was forced to leave, that
// only starts a suspicion: after a partition each side lists the other as failed, and members need time to refute.
func (n *Node) learnFromState(u *Update, spread bool) {
	m := n.members.get(u.Name)
	if m != nil && m.tagsAt() == u.Incarnation && u.State == StateAlive && m.claim.State == StateAlive &&
		(u == m.claim || u.Incarnation == m.claim.Incarnation && u.ID == m.claim.ID && u.Addr == m.claim.Addr) {
		return // a shortcut, because nearly all claims of a push/pull are known
	}
	accused := u.State == StateDead || u.State == StateLeft && u.From != u.Name
	if m != nil && !m.isGone() && accused && n.cfg.has(Suspicion) && u.Validate() == nil {
		c := *u
		c.State, c.From, c.Tags, c.Age, c.Prune = StateSuspect, n.cfg.Name, nil, 0, false
		n.learn(&c, spread)
		return
	}
	n.learn(u, spread)
}
