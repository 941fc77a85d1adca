package swim

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/internal/tick"
	"concord/prng"
)

// Node is one member of the pool, as a pure state machine. Every input method takes the current time, a duration that
// never goes backwards, since any origin. Output returns the effects. The driver calls Tick when NextDeadline has
// passed. A Node is not safe for concurrent use.
type Node struct {
	env
	members roster
	net     sender
	probe   probe
	relays  relays
	health  awareness

	joins    joins
	farewell farewell
	events   events
	queries  queries
	locator  *locator

	sync     antiEntropy
	guards   guards
	prover   prover
	identity identity
	exiles   exiles
	retries  retries
	demand   demand

	absentees absentees

	owesCorrection bool          // the packet at hand has a false or old claim about this member
	accusedAt      time.Duration // when such a claim may be logged again
	believed       uint64        // the highest incarnation of this member that check has seen
}

// New returns a member that knows only itself. Its incarnation is one above cfg.Incarnation, or 1 if cfg.Incarnation
// exceeds LatestIncarnation. The first Output has the new incarnation, which the driver must store on disk, and this
// member's own EventJoin. Zero settings of cfg get their defaults. An error wraps ErrConfig.
//
// rng selects the targets of probes and gossip, so each member needs a different seed. If rng is nil, the seed is
// derived from cfg.Name and cfg.Incarnation. That suits tests; on a real network use a random seed, which an attacker
// cannot guess.
func New(cfg Config, rng *prng.Rand, now time.Duration) (*Node, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if rng == nil {
		rng = prng.New(cfg.Incarnation).Fork(cfg.Name)
	}
	n := &Node{
		env:     env{cfg: cfg, rng: rng, now: now, timers: tick.New(timers), reported: make(map[string]time.Duration)},
		members: roster{table: newTable(rng.Uint64())}, health: newAwareness(&cfg),
	}
	if cfg.Observe != nil {
		n.startWatch()
	}
	n.seq = rng.Uint64() >> 33 // so that an ack to a probe from before a restart does not match a new probe
	n.events = newEvents(&n.env)
	n.locator = newLocator(&cfg, rng)
	n.net = sender{env: &n.env, members: &n.members, events: &n.events, queryClock: &n.queries.clock,
		wards: &n.guards.ring, queue: newQueue(), fallback: fallback{env: &n.env}}
	t := tools{&n.env, &n.members, &n.net}
	n.relays.tools, n.farewell.tools, n.guards, n.queries = t, t, newGuards(t), newQueries(t)
	n.joins.tools, n.sync = t, antiEntropy{tools: t, events: &n.events}
	n.identity = identity{tools: t, joins: &n.joins, born: now, company: tick.Never}
	n.prover = prover{tools: t, holders: make(map[string]*Update), slow: make(map[string]time.Duration)}
	n.absentees.tools = t
	n.retries = newRetries(t, &n.joins, &n.sync, &n.identity)
	if n.isTooHigh(cfg.Incarnation) {
		n.cfg.Incarnation = 0 // The others would not believe it. They will tell which one they believe.
	}
	own := &Update{
		State: StateAlive, Name: cfg.Name, ID: cfg.ID, Addr: cfg.Addr,
		Incarnation: n.cfg.Incarnation, Tags: maps.Clone(cfg.Tags), From: cfg.Name,
	}
	n.members.self = member{claim: own}
	n.members.toggle(&n.members.self)
	n.raise(n.cfg.Incarnation)
	n.event(EventJoin, &n.members.self)
	n.identity.start(cfg.Former, n)
	n.check()
	return n, nil
}

// onTimer has the action of each timer.
var onTimer = [timers]func(*Node){
	timerIndirect:  (*Node).probeIndirectly,
	timerProbe:     func(n *Node) { n.finishProbe(); n.startProbe() },
	timerRepeat:    (*Node).repeatPing,
	timerGossip:    func(n *Node) { n.net.gossip() },
	timerPushPull:  func(n *Node) { n.sync.tick(); n.wake() },
	timerReconnect: (*Node).reconnect,
	timerRetry:     func(n *Node) { n.retries.round(&n.exiles); n.wake() },
	timerSearch:    func(n *Node) { n.retries.search() },
	timerRelay:     func(n *Node) { n.relays.expire() },
	timerJoin:      func(n *Node) { n.joins.expire() },
	timerLeave:     (*Node).finishLeave,
	timerGoodbye:   func(n *Node) { n.farewell.round(); n.checkLeft() },
	timerHeld:      func(n *Node) { n.events.expire() },
	timerQuery:     func(n *Node) { n.queries.expire(false) },
	timerRival:     func(n *Node) { n.identity.onTimeout(n) },
	timerProof:     func(n *Node) { n.prover.retry() },
	timerAbsentees: (*Node).probeAbsentees,
}

// Tick does everything that is due.
func (n *Node) Tick(now time.Duration) {
	n.advance(now)
	n.members.watch.begin(Input{Ticked: true})
	for m := n.members.deadlines.due(n.now); m != nil; m = n.members.deadlines.due(n.now) {
		n.onDeadline(m)
	}
	for t, act := range &onTimer {
		if n.timers.Fired(t, n.now) {
			act(n)
		}
	}
	if n.guards.ring.Due() <= n.now && !n.members.leaving() {
		n.guards.visit()
	}
	n.check()
}

// onDeadline moves a member that is not alive into its next state.
func (n *Node) onDeadline(m *member) {
	switch {
	case m.claim.State == StateSuspect:
		n.expireSuspicion(m)
	case m.isLeaving():
		n.letGo(m)
	case m.age(n.now) >= n.cfg.reapAfter(m.claim):
		n.reap(m)
	default: // it gets no more gossip
		n.members.move(m, gone, n.rng)
		n.members.deadlines.set(m, m.deadline.since+n.cfg.reapAfter(m.claim))
	}
}

// HandlePacket takes in a datagram.
func (n *Node) HandlePacket(now time.Duration, p Packet) {
	n.advance(now)
	n.members.watch.receive(&p, false)
	n.stats.PacketsReceived++
	n.measureBroadcasts(MetricReceived, &p)
	n.learnAll(p.Updates)
	if n.members.get(p.Message.From) == nil {
		p.Events = nil // events from an unknown sender wait for the push/pull, which also brings the members
	}
	n.takeBroadcasts(&p)
	n.dispatch(&p, false)
	n.check()
}

// HandleStream takes in a message from a connection. The answer leaves as a stream to p.Addr, over the same connection.
func (n *Node) HandleStream(now time.Duration, p Packet) {
	n.advance(now)
	n.members.watch.receive(&p, true)
	n.net.inbound = conn{p.Addr, p.Conn}
	n.stats.StreamsReceived++
	if m := &p.Message; m.Type == MsgPushPullReply && m.Seq&seqAsking != 0 {
		if p.Conn == 0 && !n.members.leaving() && !n.identity.inDoubt {
			n.joins.introduce(p.Addr, m.Seq&^seqAsking, m.Join)
		}
	} else if err := n.foreign(m); err != nil {
		n.onForeign(&p, err)
	} else if m.IsKnock() {
		n.onKnock(&p)
	} else {
		if p.Conn == 0 {
			n.guards.ring.Received(p.Addr)
		}
		if n.members.get(m.From) == nil && !bringsEvents(m) {
			p.Events = nil // as in a datagram
		}
		n.takeBroadcasts(&p) // its events and its members are in one Output, the members first
		n.learnAll(p.Updates)
		n.dispatch(&p, true)
	}
	n.net.inbound = conn{}
	n.check()
}

// dispatch passes a message to its handler. An ack or a nack goes to whoever knows its sequence number. If the packet
// had a false claim about this member, and no response has corrected it, a packet of its own does.
func (n *Node) dispatch(p *Packet, stream bool) {
	switch m := &p.Message; {
	case m.Type == MsgPing:
		n.guards.onPing(m.From, stream)
		n.onPing(p, stream)
	case m.Type == MsgPingReq:
		n.relays.onPingReq(p)
	case m.Type == MsgAck:
		known := n.onAck(m, stream) || n.identity.onAck(m, n) || n.prover.onResponse(p) ||
			n.guards.ring.Acked(n.now, m.Seq) || n.goodbyeAcked(m.Seq) || n.demand.take(m, n.now) ||
			n.relays.onResponse(p, stream) || n.probe.sent(m.Seq) || n.absentees.onAck(m.Seq)
		if !known {
			n.stats.UnknownAcks++
		}
		n.sync.compare(p)
	case m.Type == MsgNack:
		known := n.guards.onNack(m, n) || n.demand.take(m, n.now) || n.probe.onNack(m.Seq) || n.prover.onResponse(p) ||
			n.relays.onResponse(p, stream)
		if !known {
			n.stats.UnknownAcks++
		}
	case m.Type == MsgAnswer:
		n.queries.onAnswer(*m)
	case m.Type == MsgPushPull && stream:
		n.onPushPull(p)
	case m.Type == MsgPushPullReply && stream:
		n.net.endPushPull(p.Addr)
		n.onPushPullReply(p)
	case m.Type == MsgBuckets && stream:
		n.sync.onBuckets(p)
	case m.Type != MsgGossip:
		n.stats.InvalidMessages++
	}
	if n.owesCorrection && p.Addr.IsValid() && n.cfg.has(Corrections) {
		n.net.send(p.Addr, Message{Type: MsgGossip, From: n.cfg.Name}, n.members.self.claim)
	}
	n.owesCorrection = false
}

// StreamFailed tells that a stream to addr could not be delivered. A pending join to that address then fails with
// ErrUnreachable.
func (n *Node) StreamFailed(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	n.guards.ring.Closed(n.now, addr)
	n.absentees.onUnreachable(addr, false)
	n.joins.onUnreachable(addr)
	n.check()
}

// StreamRefused reports that a connection to addr was refused: the host is up, but no process listens there. If this
// member is probing a member at addr, it suspects that member at once, because it tried the stream only after a
// datagram got no ack in time. If it guards a member at addr (see Guards), it suspects that member too, and soon
// declares it failed. In all other respects StreamRefused is like StreamFailed.
func (n *Node) StreamRefused(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	n.members.watch.begin(Input{Refused: addr})
	p := &n.probe
	pinged := p.active && p.streamed && n.cfg.has(Refusals)
	if pinged && !p.refused && p.target.claim.Addr == addr && !p.target.isGone() && !n.members.leaving() {
		p.refused = true // the period continues, for nacks and for an ack through a helper
		n.accuse(p.target)
	}
	n.identity.onRefused(addr, n)
	n.prover.onRefused(addr)
	if n.farewell.onRefused(addr) {
		n.checkLeft()
	}
	n.relays.onRefused(addr)
	n.absentees.onUnreachable(addr, true)
	n.guards.onRefused(addr, n)
	n.joins.onUnreachable(addr)
	n.check()
}

// Output returns everything to do since the last call, and forgets it.
func (n *Node) Output() Output {
	n.members.watch.endOutput()
	out := n.out
	n.out = Output{}
	return out
}

// HasOutput tells whether Output has anything.
func (n *Node) HasOutput() bool {
	o := &n.out
	return len(o.Packets)+len(o.Streams)+len(o.Events)+len(o.Joined)+len(o.Notices)+len(o.UserEvents)+len(o.Questions)+len(o.Replies) > 0 || o.Incarnation != 0 || o.Refuted || o.Probed || o.Left || o.Proofs || o.Stop != nil
}

// Never is the result of NextDeadline when no timer is running.
const Never = tick.Never

// NextDeadline returns when Tick must be called next, or Never if no timer is running.
func (n *Node) NextDeadline() time.Duration {
	return min(n.timers.Next(), n.members.deadlines.next(), n.guards.ring.Due())
}

// Members returns all members, sorted by name. It includes the local member, and omits members that ForceLeave has
// pruned.
func (n *Node) Members() []Member {
	members := make([]Member, 0, n.members.len()+1)
	for _, slot := range n.members.ordered() {
		if m := n.members.member(slot); !m.isHidden() {
			members = append(members, n.view(m))
		}
	}
	i, _ := slices.BinarySearchFunc(members, n.cfg.Name, func(m Member, s string) int { return cmp.Compare(m.Name, s) })
	return slices.Insert(members, i, n.Local())
}

// Member returns the named member, and whether it is known and not pruned.
func (n *Node) Member(name string) (Member, bool) {
	if name == n.cfg.Name {
		return n.Local(), true
	}
	m := n.members.get(name)
	if m == nil || m.isHidden() {
		return Member{}, false
	}
	return n.view(m), true
}

// Changes returns a counter that grows whenever the result of Members may have changed. Unlike Output.Events, it also
// counts suspicions.
func (n *Node) Changes() uint64 { return n.members.changes }

// NumAlive returns the number of members that are alive or suspect, this one included.
func (n *Node) NumAlive() int { return n.members.size() }

// Local returns this member.
func (n *Node) Local() Member { return n.view(&n.members.self) }

// advance moves the clock. If the driver did not call for long, this process or its host was paused. The acks that are
// missing from that time say nothing about other members.
func (n *Node) advance(now time.Duration) {
	n.members.watch.end()
	late := now - max(n.now, n.NextDeadline())
	n.now = max(n.now, now)
	n.events.correctStart()
	n.identity.onPause(late)
	if late > n.cfg.ProbeInterval && n.cfg.has(Pauses) {
		n.probe.active = false
		n.timers.Clear(timerIndirect)
		n.members.deadlines.delaySuspicions(late)
		n.health.add(1)
		n.stats.Stalls++
		n.notice(Warn, "", "this node was not scheduled for %v; is the machine overloaded or was it paused?", late)
	}
	if memory := min(n.cfg.ReconnectTimeout, n.cfg.TombstoneTimeout); late >= memory-reapSlack(memory) {
		n.beginAnew()
	}
	if late > 0 {
		n.members.watch.begin(Input{Late: late})
		n.members.watch.end()
	}
	n.members.watch.begin(Input{})
}

// SetTags replaces this member's tags and gossips them to the pool. It fails with ErrUpdate if the tags are larger
// than MaxTags, and with ErrLeft after Leave.
func (n *Node) SetTags(now time.Duration, tags map[string]string) error {
	n.advance(now)
	n.members.watch.begin(Input{Retagged: true})
	if n.members.leaving() {
		return ErrLeft
	}
	c := *n.members.self.claim
	c.Tags = maps.Clone(tags)
	if err := c.Validate(); err != nil {
		return err
	}
	if maps.Equal(tags, n.members.self.claim.Tags) {
		return nil
	}
	n.setSelf(&c)
	n.raise(0)
	n.event(EventUpdate, &n.members.self)
	n.check()
	return nil
}

// wake sets the timers that the present state needs.
func (n *Node) wake() {
	n.identity.keepCompany()
	n.net.armGossip()
	if n.members.leaving() {
		return
	}
	if n.members.others() > 0 {
		n.arm(timerProbe, 0, n.cfg.ProbeInterval)
		if n.cfg.has(PushPull) {
			n.arm(timerPushPull, n.cfg.PushPullInterval/2, n.cfg.PushPullInterval)
		}
	}
	if n.members.failed+len(n.exiles) > 0 && n.cfg.has(Reconnects) {
		n.arm(timerReconnect, n.cfg.ReconnectInterval/2, n.cfg.ReconnectInterval)
	}
}
