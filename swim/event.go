package swim

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// UserEvent is a message that reaches every member once, like Serf's user events.
type UserEvent struct {
	LTime    uint64 // Lamport time at which it was fired
	Name     string
	Payload  []byte
	Coalesce bool // handlers need only the last one of a burst with the same name: see Coalescer

	From   string // the member that fired it
	Number uint32 // tells two events of one member and one Lamport time apart, in case the member lost its clock
	// Prev is the Lamport time of the sender's previous event, if that may still be on its way; 0 if not.
	Prev uint64
	// Age is how long ago it was fired, without the time on the network.
	Age time.Duration
}

// ErrEvent is wrapped by the errors of FireEvent.
var ErrEvent = errors.New("swim: bad user event")

// maxBurst is how many events and queries may wait when this member fires another one. It is about half of what others
// remember. So no event of a burst is too old when it arrives.
const maxBurst = 256

// maxHeld bounds the events that wait for an earlier one of the same sender.
const maxHeld = 256

// events is what a Node knows of user events.
type events struct {
	clock lamport
	// since is when an event must have been fired to be delivered. This member does not deliver events from before its
	// beginning.
	since  time.Duration
	recent history[*heardEvent]
	held   []*heardEvent // not delivered yet, in order of arrival
	last   *heardEvent   // this member's own last one
}

// heardEvent is an event that is remembered.
type heardEvent struct {
	UserEvent
	fired     time.Duration // on this node's clock
	until     time.Duration // how long it waits for the event before it
	delivered bool
	skipped   bool // because it was fired before this member began
}

// told returns the event as it is sent at the given time.
func (h *heardEvent) told(now time.Duration) UserEvent {
	e := h.UserEvent
	e.Age = max(0, now-h.fired)
	return e
}

func newEvents(cfg *Config, now time.Duration) events {
	return events{clock: lamport(max(1, cfg.EventClock)), since: now, recent: newHistory[*heardEvent](cfg.EventBuffer, cfg.EventClock)}
}

// EventClock returns the Lamport time that the next user event will have. A member may keep it on disk and restart with
// it as Config.EventClock. Then it does not deliver again what it delivered before.
func (n *Node) EventClock() uint64 { return uint64(n.events.clock) }

// FireEvent sends a user event to all members, including this one. It fails with ErrEvent if the name is empty, if name
// and payload are larger than Config.MaxEvent, or if too many events wait. After Leave it fails with ErrLeft. The
// payload must not be changed afterwards.
func (n *Node) FireEvent(now time.Duration, name string, payload []byte, coalesce bool) error {
	n.advance(now)
	switch {
	case n.members.leaving():
		return ErrLeft
	case name == "":
		return fmt.Errorf("%w: it needs a name", ErrEvent)
	case len(name)+len(payload) > n.cfg.MaxEvent:
		return fmt.Errorf("%w: user event exceeds configured limit of %d bytes: name and payload have %d; "+
			"store the payload in a key and send the key's name",
			ErrEvent, n.cfg.MaxEvent, len(name)+len(payload))
	case n.casts.len() >= maxBurst:
		return fmt.Errorf("%w: %d events and queries are queued for broadcast; try again in a few seconds",
			ErrEvent, n.casts.len())
	}
	e := UserEvent{LTime: n.events.clock.next(), Name: name, Payload: payload, Coalesce: coalesce,
		From: n.cfg.Name, Number: uint32(n.rng.Uint64())}
	if last := n.events.last; last != nil && n.now-last.fired < n.holdTime() {
		e.Prev = last.LTime
	}
	n.stats.EventsFired++
	n.events.last = n.rememberEvent(e, true)
	n.check()
	return nil
}

// ClockAhead tells that this node's clock has jumped ahead by so much. Events that arrive from now on seem to have been
// fired that much later. An event from before this member began must not look like one from after it.
func (n *Node) ClockAhead(by time.Duration) {
	if n.events.since != beginning {
		n.events.since += by
	}
}

// rememberEvent takes in a new event.
func (n *Node) rememberEvent(e UserEvent, spread bool) *heardEvent {
	h := &heardEvent{UserEvent: e, fired: n.now - e.Age, until: n.now + n.holdTime()}
	n.events.recent.follow(e.LTime)
	n.events.recent.add(e.LTime, h)
	n.newsCame()
	if spread {
		n.cast(&cast{event: h, size: e.Size()})
	}
	if n.awaitsEvent(h) && len(n.events.held) < maxHeld {
		n.events.held = append(n.events.held, h)
		n.armHeld()
	} else {
		n.deliverEvent(h)
	}
	return h
}

// cast queues an event or a query for sending, if there are other members. Members that join later get events with the
// full state.
func (n *Node) cast(c *cast) {
	if n.members.len() == 0 {
		return
	}
	if n.casts.put(c) {
		n.stats.CastsDropped++
	}
	n.wake()
}

// hearEvent takes in an event from another member.
func (n *Node) hearEvent(e *UserEvent, spread bool) {
	if e.Validate() != nil || len(e.Name)+len(e.Payload) > n.cfg.MaxEvent || !n.events.clock.witness(e.LTime) {
		n.stats.EventsInvalid++
		return
	}
	r := &n.events.recent
	switch {
	case e.LTime < r.floor:
		n.stats.EventsOld++
	case slices.ContainsFunc(r.at(e.LTime), func(h *heardEvent) bool { return h.From == e.From && h.Number == e.Number }):
		n.stats.EventsDuplicate++
	default:
		own := *e
		own.Payload = slices.Clone(e.Payload)
		n.rememberEvent(own, spread)
	}
}

// deliverEvent hands an event to the driver, and after it the events that waited for it.
func (n *Node) deliverEvent(h *heardEvent) {
	for h != nil {
		h.delivered = true
		if h.fired < n.events.since {
			h.skipped = true
			n.stats.EventsOld++
		} else {
			n.emitEvent(h)
		}
		h = n.nextHeld(h)
	}
}

func (n *Node) emitEvent(h *heardEvent) {
	n.stats.EventsDelivered++
	n.out.UserEvents = append(n.out.UserEvents, h.told(n.now))
}

// replay makes this member deliver events from before it began. That includes events that it has already heard of:
// another member may have sent them before this one joined.
func (n *Node) replay() {
	n.events.since = beginning
	r := &n.events.recent
	for _, t := range slices.Sorted(maps.Keys(r.slots)) {
		for _, h := range r.at(t) {
			if h.skipped {
				h.skipped = false
				n.emitEvent(h)
			}
		}
	}
}

// nextHeld takes the event that waits for h out of the list, if there is one.
func (n *Node) nextHeld(h *heardEvent) *heardEvent {
	i := slices.IndexFunc(n.events.held, func(w *heardEvent) bool { return w.From == h.From && w.Prev == h.LTime })
	if i < 0 {
		return nil
	}
	next := n.events.held[i]
	n.events.held = slices.Delete(n.events.held, i, i+1)
	return next
}

// awaitsEvent tells whether an event of the same sender must be delivered before this one.
func (n *Node) awaitsEvent(h *heardEvent) bool {
	return h.Prev != 0 && h.Prev >= n.events.recent.floor &&
		!slices.ContainsFunc(n.events.recent.at(h.Prev), func(p *heardEvent) bool { return p.From == h.From && p.delivered })
}

// holdTime is how long an event waits for an earlier one of its sender. After that time gossip has brought the earlier
// one to all members, if it ever does.
func (n *Node) holdTime() time.Duration { return n.DefaultQueryTimeout() }

func (n *Node) armHeld() {
	n.timers.Clear(timerHeld)
	for _, h := range n.events.held {
		n.timers.Set(timerHeld, min(n.timers.At(timerHeld), h.until))
	}
}

// expireHeld delivers events that have waited long enough: the event before them is lost, or comes late.
func (n *Node) expireHeld() {
	for {
		i := slices.IndexFunc(n.events.held, func(h *heardEvent) bool { return h.until <= n.now })
		if i < 0 {
			break
		}
		h := n.events.held[i]
		n.events.held = slices.Delete(n.events.held, i, i+1)
		n.stats.EventsOutOfOrder++
		n.deliverEvent(h)
	}
	n.armHeld()
}

// clocks are this member's Lamport clocks. Every packet carries them, so a member that was away learns the time before
// it fires anything.
func (n *Node) clocks() Clocks {
	return Clocks{Event: uint64(n.events.clock - 1), Query: uint64(n.queries.clock - 1)}
}

// hear takes in the clocks, events and queries of a packet.
func (n *Node) hear(p *Packet) {
	if n.members.left {
		return
	}
	m := &p.Message
	state := m.Type == MsgPushPull || m.Type == MsgPushPullReply
	if state && n.foreign(m) != nil {
		return
	}
	n.events.clock.witness(p.Clocks.Event)
	n.queries.clock.witness(p.Clocks.Query)
	if m.Type == MsgPushPullReply && m.Join && n.members.others() == 0 && n.events.since != beginning {
		// Do not deliver events from before this member came, even if a former life of it delivered them.
		n.events.recent.raise(uint64(n.events.clock))
	}
	for i := range p.Events {
		n.hearEvent(&p.Events[i], !state)
	}
	for i := range p.Queries {
		n.hearQuery(&p.Queries[i])
	}
}

// digestSpan is for how many Lamport times back members compare events: as many as may be on their way from one member.
const digestSpan = maxBurst

// eventsFrom returns the first Lamport time of the events that a digest covers, 0 if there never were any. This member
// may have forgotten older ones, and a member that joined since may never have got them.
func (n *Node) eventsFrom() uint64 {
	clock := uint64(n.events.clock)
	if clock == 1 {
		return 0
	}
	return max(n.events.recent.floor, max(clock, digestSpan)-digestSpan, 1)
}

// eventsDigest returns the digest of the remembered events of Lamport time from and later.
func (n *Node) eventsDigest(from uint64) (sum uint64) {
	for t, list := range n.events.recent.slots { // in whatever order
		for _, h := range list {
			if t >= from {
				sum ^= hashUint(hashUint(hashString(0, h.From), t), uint64(h.Number))
			}
		}
	}
	return sum
}

// eventsDiffer tells whether another's digest shows that it or this member missed an event. If this member has
// forgotten more than the other, it leaves the comparison to the other.
func (n *Node) eventsDiffer(d *Digest) bool {
	return d.EventsFrom != 0 && d.EventsFrom >= n.events.recent.floor && d.Events != n.eventsDigest(d.EventsFrom)
}

// beginning is the value of events.since that makes old events be delivered.
const beginning = math.MinInt64

// recentEvents returns the remembered events, in the order of their Lamport times, for a member that exchanges its full
// state with this one. If there are too many, it returns the newest.
func (n *Node) recentEvents() []UserEvent {
	r := &n.events.recent
	if r.total == 0 {
		return nil
	}
	times := slices.Sorted(maps.Keys(r.slots))
	budget := n.cfg.MaxState / 8
	var told []UserEvent
	for i := len(times) - 1; i >= 0 && budget > 0; i-- {
		for _, h := range r.at(times[i]) {
			e := h.told(n.now)
			budget -= e.Size()
			told = append(told, e)
		}
	}
	slices.Reverse(told)
	return told
}
