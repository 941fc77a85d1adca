package swim

import (
	"maps"
	"net/netip"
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
	locator *locator
	health  awareness
	guards  guards

	events  events
	queries queries

	exiles   exiles
	sync     antiEntropy
	probe    probe
	demand   demand
	relays   relays
	prover   prover
	joins    joins
	identity identity
	farewell farewell

	// tellSelf is set while the node handles a packet with a false or old claim about this member.
	tellSelf bool
	// believed is the highest incarnation of this member that checkInvariants saw.
	believed uint64
	// accusedAt is when the node may report a false claim about this member again.
	accusedAt time.Duration
}

// New returns a member that knows only itself. Its incarnation is one above cfg.Incarnation, or 1 if others would not
// believe that one. The first Output has it, to be kept on disk, and this member's own EventJoin. Zero settings of cfg
// have their defaults; an error wraps ErrConfig.
//
// rng decides which members are probed and told, so each member needs another seed. With nil the seed follows from
// cfg.Name and cfg.Incarnation. That suits tests; on a real network use a random seed, which strangers cannot guess.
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

// Tick does everything that is due.
func (n *Node) Tick(now time.Duration) {
	n.advance(now)
	n.expireWatches()
	if n.timers.Fired(timerIndirect, n.now) {
		n.probeIndirectly()
	}
	if n.timers.Fired(timerProbe, n.now) {
		n.finishProbe()
		n.startProbe()
	}
	if n.timers.Fired(timerRepeat, n.now) {
		n.repeatPing()
	}
	if n.timers.Fired(timerGossip, n.now) {
		n.net.gossip()
	}
	if n.timers.Fired(timerPushPull, n.now) {
		n.members.sorted = nil // frees the cache of Members
		n.sync.tick()
		n.wake()
	}
	if n.timers.Fired(timerReconnect, n.now) {
		n.reconnect()
	}
	if n.timers.Fired(timerRelay, n.now) {
		n.relays.expire()
	}
	if n.timers.Fired(timerJoin, n.now) {
		n.joins.expire()
	}
	if n.timers.Fired(timerLeave, n.now) {
		n.finishLeave()
	}
	if n.timers.Fired(timerGoodbye, n.now) {
		n.farewell.round()
		n.checkLeft()
	}
	if n.timers.Fired(timerHeld, n.now) {
		n.events.expire()
	}
	if n.timers.Fired(timerQuery, n.now) {
		n.queries.expire(false)
	}
	if n.timers.Fired(timerRival, n.now) {
		n.identity.onTimeout(n)
	}
	if n.timers.Fired(timerProof, n.now) {
		n.prover.retry()
	}
	if n.guards.ring.Due() <= n.now && !n.members.leaving() {
		n.guards.visit()
	}
	n.check()
}

// HandlePacket takes in a datagram.
func (n *Node) HandlePacket(now time.Duration, p Packet) {
	n.advance(now)
	n.stats.PacketsReceived++
	n.learnAll(p.Updates)
	m := &p.Message
	if n.members.get(m.From) == nil {
		p.Events = nil // events from a stranger wait for the exchange of states, which also brings the members
	}
	n.takeBroadcasts(&p)
	switch m.Type {
	case MsgPing:
		n.guards.pingers.note(m.From)
		n.onPing(&p, false)
	case MsgPingReq:
		n.relays.onPingReq(&p)
	case MsgAck:
		n.onAck(&p, false)
		n.sync.compare(&p)
	case MsgNack:
		n.onNack(m)
	case MsgAnswer:
		n.queries.onAnswer(m)
	case MsgGossip:
	default:
		n.stats.InvalidMessages++
	}
	n.answerClaims(&p)
	n.check()
}

// HandleStream takes in a message from a connection. The answer leaves as a stream to p.Addr, over the same connection.
func (n *Node) HandleStream(now time.Duration, p Packet) {
	n.advance(now)
	n.net.inbound = conn{p.Addr, p.Conn}
	defer func() { n.net.inbound = conn{} }()
	n.stats.StreamsReceived++
	if m := &p.Message; m.Type == MsgPushPullReply && m.Seq&seqAsking != 0 {
		if p.Conn == 0 && !n.members.leaving() && !n.identity.inDoubt {
			n.joins.introduce(p.Addr, m.Seq&^seqAsking, m.Join)
		}
		n.check()
		return
	}
	if err := n.foreign(&p.Message); err != nil {
		n.onForeign(&p, err)
		n.check()
		return
	}
	if p.Conn == 0 {
		n.guards.ring.Received(p.Addr)
	}
	m := &p.Message
	if n.members.get(m.From) == nil && !bringsEvents(m) {
		p.Events = nil // as in a datagram
	}
	n.takeBroadcasts(&p) // its events and its members are in one Output, the members first
	n.learnAll(p.Updates)
	switch m.Type {
	case MsgPing:
		n.guards.guardians.note(m.From)
		n.onPing(&p, true)
	case MsgPingReq:
		n.relays.onPingReq(&p)
	case MsgAck:
		n.onAck(&p, true)
		n.sync.compare(&p)
	case MsgNack:
		n.onNack(m)
	case MsgAnswer:
		n.queries.onAnswer(m)
	case MsgGossip:
	case MsgPushPull:
		n.onPushPull(&p)
	case MsgPushPullReply:
		n.onPushPullReply(&p)
	case MsgBuckets:
		n.sync.onBuckets(&p)
	default:
		n.stats.InvalidMessages++
	}
	n.answerClaims(&p)
	n.check()
}

// Output returns everything to do since the last call, and forgets it.
func (n *Node) Output() Output {
	out := n.out
	n.out = Output{}
	return out
}

// HasOutput tells whether Output has anything.
func (n *Node) HasOutput() bool {
	o := &n.out
	return len(o.Packets)+len(o.Streams)+len(o.Events)+len(o.Joined)+len(o.Notices)+len(o.UserEvents)+len(o.Questions)+len(o.Replies) > 0 || o.Incarnation != 0 || o.Left || o.Proofs || o.Stop != nil
}

// Never is the deadline of a Node that waits for nothing.
const Never = tick.Never

// NextDeadline returns when Tick wants to be called next; Never if there is nothing to wait for.
func (n *Node) NextDeadline() time.Duration {
	return min(n.timers.Next(), n.members.deadlines.next(), n.guards.ring.Due())
}

// Members returns all members by name, including this one, but not pruned ones.
func (n *Node) Members() []Member {
	others := n.members.ordered()
	members := make([]Member, 0, len(others)+1)
	own := false
	for _, slot := range others {
		m := n.members.member(slot)
		if !own && m.claim.Name > n.cfg.Name {
			members, own = append(members, n.Local()), true
		}
		if !m.isHidden() {
			members = append(members, m.view())
		}
	}
	if !own {
		members = append(members, n.Local())
	}
	return members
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
	return m.view(), true
}

// Changes grows whenever Members may have another answer. Unlike Output.Events, it also counts suspicions.
func (n *Node) Changes() uint64 { return n.members.changes }

// NumAlive returns the number of members that are alive or suspect, this one included.
func (n *Node) NumAlive() int { return n.members.size() }

// Local returns this member.
func (n *Node) Local() Member { return n.members.self.view() }

// advance moves the clock. If the driver did not call for long (a paused process or machine), missing answers from that
// time say nothing about the others.
func (n *Node) advance(now time.Duration) {
	late := now - max(n.now, n.NextDeadline())
	n.now = max(n.now, now)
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
}

// expireWatches ends suspicions, and forgets members that have been gone long enough.
func (n *Node) expireWatches() {
	for m := n.members.deadlines.due(n.now); m != nil; m = n.members.deadlines.due(n.now) {
		switch {
		case m.claim.State == StateSuspect:
			n.declareDead(m)
		case m.isLeaving():
			n.letGo(m)
		case m.age(n.now) >= n.reapAfter(m.claim):
			n.reap(m)
		default:
			n.members.move(m, gone, n.rng)
			n.members.deadlines.set(m, m.deadline.since+n.reapAfter(m.claim))
		}
	}
}

// TagPatience is the tag in which a member asks others to forget it sooner if it fails, such as after "15m".
const TagPatience = "rc_tm"

// reapAfter returns how long this member remembers one that is gone.
func (n *Node) reapAfter(u *Update) time.Duration {
	if u.State == StateLeft {
		return n.cfg.TombstoneTimeout
	}
	if own, err := time.ParseDuration(u.Tags[TagPatience]); err == nil && own > 0 {
		return min(own, n.cfg.ReconnectTimeout) // else a liar would be remembered for good
	}
	return n.cfg.ReconnectTimeout
}

func (n *Node) reap(m *member) {
	if !m.claim.Prune {
		n.event(EventReap, m)
	}
	if m.claim.State == StateDead {
		n.exiles.add(m.claim, n.rng)
	}
	n.forget(m)
	n.wake()
}

// forget removes all that this member knows of another.
func (n *Node) forget(m *member) {
	if m.claim.State == StateDead {
		n.members.failed--
	}
	if n.probe.target == m {
		n.probe.active, n.probe.target = false, nil // another member will use the slot that it points to
	}
	n.members.toggle(m)
	n.sync.onChange()
	n.members.deadlines.clear(m)
	n.net.queue.drop(m.claim.Name)
	n.guards.ring.Remove(n.now, m.claim.Name)
	n.locator.forget(m.claim.Name)
	delete(n.prover.holders, m.claim.Name)
	n.members.remove(m)
}

// StreamFailed tells that a stream to addr could not be delivered. A join to it has failed then.
func (n *Node) StreamFailed(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	n.guards.ring.Closed(n.now, addr)
	n.joins.onUnreachable(addr)
	n.check()
}

// SetTags replaces this member's tags and tells all others. The map must not be changed afterwards. It fails with
// ErrUpdate if the tags are larger than MaxTags, and with ErrLeft after Leave.
func (n *Node) SetTags(now time.Duration, tags map[string]string) error {
	n.advance(now)
	if n.members.leaving() {
		return ErrLeft
	}
	c := *n.members.self.claim
	c.Tags = tags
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
