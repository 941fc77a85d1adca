package swim

import (
	"net/netip"
	"slices"
)

// Dissemination: news rides on every packet (SWIM section 4.1), on packets of gossip, and on exchanges of full states.

// send sends a datagram with as much news as fits. tell comes first if it is not nil.
func (n *Node) send(to netip.AddrPort, m Message, tell *Update) {
	p := Packet{Addr: to, Message: m}
	n.load(&p, tell)
	n.emit(p)
}

func (n *Node) emit(p Packet) {
	n.stats.PacketsSent++
	p.Clocks = n.clocks()
	n.out.Packets = append(n.out.Packets, p)
	if n.needsStream(p.Addr) {
		n.copyToStream(p)
	}
}

// sendStream sends a message over a connection, with tell if it is not nil.
func (n *Node) sendStream(to netip.AddrPort, m Message, tell *Update) {
	p := Packet{Addr: to, Message: m}
	if to == n.asker.addr {
		p.Conn = n.asker.conn
	}
	if p.Conn == 0 {
		n.lineUsed(to)
	}
	if tell != nil {
		p.Updates = []*Update{tell}
	}
	n.stats.StreamsSent++
	p.Clocks = n.clocks()
	if bringsEvents(&m) {
		p.Events = n.events.list()
	}
	n.out.Streams = append(n.out.Streams, p)
}

// sendLoaded is sendStream for a member that gets no datagrams: the message takes news along.
func (n *Node) sendLoaded(to netip.AddrPort, m Message, tell *Update) {
	n.sendStream(to, m, nil)
	n.load(&n.out.Streams[len(n.out.Streams)-1], tell)
}

// load fills the rest of a packet with updates, user events and queries.
func (n *Node) load(p *Packet, tell *Update) {
	budget := n.cfg.MaxPacket - p.Size()
	skip := ""
	if tell != nil {
		budget -= tell.Size()
		p.Updates = []*Update{tell}
		skip = tell.Name
	}
	limit := transmitLimit(n.cfg.RetransmitMult, n.NumAlive())
	first := n.broadcastsFirst && p.Message.Type == MsgGossip
	if first {
		budget = n.broadcasts.take(p, budget, limit, n.now)
	}
	had := len(p.Updates)
	if n.cfg.has(Piggyback) {
		p.Updates = n.queue.take(p.Updates, budget, limit, skip)
	}
	if !first && n.broadcasts.len() > 0 {
		for i := range p.Updates[had:] {
			budget -= p.Updates[had+i].Size()
		}
		n.broadcasts.take(p, budget, limit, n.now)
	}
	// In every other packet of gossip, events and queries come first. So neither they nor the updates starve.
	n.broadcastsFirst = n.broadcastsFirst != (p.Message.Type == MsgGossip)
}

// hurry brings the next round of gossip forward, at most once in each interval. So a death is known some rounds sooner,
// and gossip costs at most twice as much as without.
func (n *Node) hurry() {
	if n.now >= n.hurried+n.cfg.GossipInterval && n.cfg.has(Hurry) && n.cfg.gossips() {
		n.hurried = n.now
		n.timers.Set(timerGossip, n.now)
	}
}

// gossip sends news to some members, including recently failed ones, which may be alive after all.
func (n *Node) gossip() {
	if !n.cfg.has(Piggyback) {
		n.multicast()
	}
	if !n.cfg.gossips() {
		return
	}
	n.members.picked = n.gossipTargets(n.members.picked[:0])
	if len(n.members.picked) == 0 {
		n.queue.clear() // there are no other members; those that join later get the full state
		n.broadcasts.clear()
		return
	}
	for _, m := range n.members.picked {
		p := Packet{Addr: m.claim.Addr, Message: Message{Type: MsgGossip, From: n.cfg.Name}}
		if n.load(&p, nil); len(p.Updates)+len(p.Events)+len(p.Queries) == 0 {
			break
		}
		n.emit(p)
	}
	if n.queue.len()+n.broadcasts.len() > 0 && !n.members.left {
		n.timers.Set(timerGossip, n.now+n.cfg.GossipInterval)
	}
}

// multicast sends the queued claims once to every member that is live or failed recently (SWIM section 3.2).
func (n *Node) multicast() {
	for n.queue.len() > 0 {
		p := Packet{Message: Message{Type: MsgGossip, From: n.cfg.Name}}
		p.Updates = n.queue.take(nil, n.cfg.MaxPacket-p.Size(), 1, "")
		for i := range n.members.others() + len(n.members.lists[recent]) {
			p.Addr = n.members.at(i, live).claim.Addr
			n.emit(p)
		}
	}
}

// gossipTargets appends members to gossip to. At most one of them in each round failed or left recently. If most
// members failed at once, the news must still reach the others.
func (n *Node) gossipTargets(dst []*member) []*member {
	k, living, absent := n.cfg.GossipNodes, n.members.others(), len(n.members.lists[recent])
	if living > 0 && absent > 0 && n.rng.Chance(uint64(min(k*absent, living+absent)), uint64(living+absent)) {
		dst = n.members.pick(dst, 1, recent, recent, nil, n.rng)
	}
	if living == 0 {
		return n.members.pick(dst, k, recent, recent, nil, n.rng)
	}
	return n.members.pick(dst, max(1, k-len(dst)), live, live, nil, n.rng)
}

// answerClaims tells the truth to the sender of an old or false claim about this member, at once.
func (n *Node) answerClaims(p *Packet) {
	if n.tellSelf && p.Addr.IsValid() && n.cfg.has(Corrections) {
		n.send(p.Addr, Message{Type: MsgGossip, From: n.cfg.Name}, n.members.self.claim)
	}
	n.tellSelf = false
}

// pushPull sends this member's full state to the address, and asks for the other's.
func (n *Node) pushPull(to netip.AddrPort, seq uint64, join bool) {
	if n.askFirst {
		n.sendStream(to, Message{Type: MsgPushPull, Seq: seq | seqAsking, From: n.cfg.Name, Join: join}, nil)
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
	n.sendStream(to, Message{Type: MsgPushPull, Seq: seq, From: n.cfg.Name, Join: join, Members: n.state(nil)}, tell)
}

// isMeant tells whether a message is for this member, and not for one that had its address before. The sender may know
// it by a former name.
func (n *Node) isMeant(m *Message) bool {
	return m.Target == "" || m.Target == n.cfg.Name || m.TargetID != "" && m.TargetID == n.cfg.ID
}

func (n *Node) onPushPull(p *Packet) {
	m := &p.Message
	if !parts(m.Buckets).valid() || !n.isMeant(m) {
		n.stats.InvalidMessages++
		return
	}
	if n.admits(m) {
		n.merge(m, true)
		n.settled = n.settled || !n.doubt && n.rival.claim == nil
	}
	n.sendStream(p.Addr, Message{Type: MsgPushPullReply, Seq: m.Seq, From: n.cfg.Name, Join: m.Join,
		Buckets: m.Buckets, Members: n.state(m.Buckets)}, nil)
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

// state returns this member's knowledge of the members in the buckets which: first itself, then the living, then the
// others. If that is more than Config.MaxState, it returns a random part, again with the living first.
func (n *Node) state(which parts) []*Update {
	var state []*Update
	if which == nil {
		state = make([]*Update, 0, n.members.len()+1)
	}
	if which.has(n.cfg.Name) {
		state = append(state, n.members.self.claim)
	}
	budget := n.cfg.MaxState - n.cfg.MaxPacket - n.members.self.claim.Size()
	for list := range lists {
		total := len(n.members.lists[list])
		start := n.rng.IntN(max(1, total))
		for i := range total {
			m := n.members.at((start+i)%total, list)
			if !which.has(m.claim.Name) {
				continue
			}
			u := m.statement(n.now)
			if budget -= u.Size(); budget < 0 {
				return state
			}
			state = append(state, u)
		}
	}
	return state
}

// broadcast queues an event or a query for sending, if there are other members. Members that join later get events with
// the full state.
func (n *Node) broadcast(c *broadcast) {
	if n.members.len() == 0 {
		return
	}
	if n.broadcasts.put(c) {
		n.stats.CastsDropped++
	}
	n.wake()
}

// clocks are this member's Lamport clocks. Every packet carries them, so a member that was away learns the time before
// it fires anything.
func (n *Node) clocks() Clocks {
	return Clocks{Event: uint64(n.events.clock - 1), Query: uint64(n.queries.clock - 1)}
}
