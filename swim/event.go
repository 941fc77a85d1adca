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
	LTime    uint64 // Lamport time at which the event was fired
	Name     string
	Payload  []byte
	Coalesce bool // handlers need only the last event of a burst with the same name: see Coalescer

	From   string // the member that fired it
	Number uint32 // tells two events of one member and one Lamport time apart, in case the member lost its clock
	// Prev is the Lamport time of the sender's previous event if that event may still be in transit, and otherwise 0.
	Prev uint64
	// Age is how long ago the event was fired, without the time on the network.
	Age time.Duration
}

// ErrEvent is wrapped by the errors of FireEvent.
var ErrEvent = errors.New("swim: bad user event")

// EventClock returns the Lamport time that the next user event will have. A member may keep it on disk and restart with
// it as Config.EventClock. Then it does not deliver again what it delivered before.
func (n *Node) EventClock() uint64 { return uint64(n.events.clock) }

// FireEvent sends a user event to all members, including this one. It fails with ErrEvent if the name is empty, if name
// and payload are larger than Config.MaxEvent, or if too many events and queries are queued for broadcast. After Leave
// it fails with ErrLeft, and while this member joins a pool with ErrJoining.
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
	case n.isJoining():
		return fmt.Errorf("%w: %w", ErrEvent, ErrJoining)
	case n.net.broadcasts.len() >= maxBurst:
		return fmt.Errorf("%w: %d events and queries are queued for broadcast; try again in a few seconds",
			ErrEvent, n.net.broadcasts.len())
	}
	e := n.events.stamp(name, slices.Clone(payload), coalesce, n.DefaultQueryTimeout())
	n.events.last = n.rememberEvent(e, true)
	n.check()
	return nil
}

// rememberEvent takes in a new event, and with spread broadcasts it. The event waits for an earlier one of its sender
// for as long as a query may take: by then gossip has brought that one to all members, if it ever does.
func (n *Node) rememberEvent(e UserEvent, spread bool) *heardEvent {
	h := n.events.add(e, n.DefaultQueryTimeout())
	n.sync.onChange()
	if spread {
		n.net.broadcast(&broadcast{event: h, size: e.Size()})
	}
	return h
}

// takeBroadcasts takes in the Lamport clocks, user events and queries of a packet.
func (n *Node) takeBroadcasts(p *Packet) {
	m := &p.Message
	state := m.Type == MsgPushPull || m.Type == MsgPushPullReply
	if n.members.left || state && n.foreign(m) != nil {
		return
	}
	n.events.clock.witness(p.Clocks.Event)
	n.queries.clock.witness(p.Clocks.Query)
	if m.Type == MsgPushPullReply && m.Join && n.members.others() == 0 && n.events.since != beginning {
		// Events from before the join are not delivered, because this member may have done so before a restart.
		n.events.recent.raise(uint64(n.events.clock))
	}
	for _, e := range p.Events {
		if n.events.isNew(&e) {
			e.Payload = slices.Clone(e.Payload)
			n.rememberEvent(e, !state)
		}
	}
	if bringsEvents(m) && len(m.Members) > 0 {
		n.events.watchForSuspends()
	}
	for _, q := range p.Queries {
		n.queries.receive(q)
	}
}

const (
	// maxBurst is how many events and queries may be queued when this member fires another one. It is about half of
	// what other members remember, so no event of a burst is too old when it arrives.
	maxBurst = 256
	// maxHeld bounds the events that wait for an earlier one of the same sender.
	maxHeld = 256
	// digestSpan is for how many Lamport times back members compare events: as many as one member may have queued.
	digestSpan = maxBurst
	// beginning is the value of events.since with which events of any age are delivered.
	beginning = math.MinInt64
)

// events delivers each user event once, and those of one sender in order. It sends nothing.
type events struct {
	*env
	clock  lamport
	since  time.Duration // events that were fired earlier, before this member started, are not delivered
	recent history[*heardEvent]
	held   []*heardEvent // not delivered yet, in order of arrival
	last   *heardEvent   // this member's own last one

	watchesWall bool  // see watchForSuspends
	wallOffset  int64 // nanoseconds by which the wall clock was ahead of now at the last input
}

// heardEvent is an event that is remembered.
type heardEvent struct {
	UserEvent
	fired     time.Duration // on this node's clock
	until     time.Duration // how long it waits for the event before it
	delivered bool
	skipped   bool // because it was fired before this member started
}

// asOf returns the event with its age at the given time.
func (h *heardEvent) asOf(now time.Duration) UserEvent {
	e := h.UserEvent
	e.Age = max(0, now-h.fired)
	return e
}

func newEvents(e *env) events {
	return events{env: e, clock: lamport(max(1, e.cfg.EventClock)),
		since: e.now, recent: newHistory[*heardEvent](e.cfg.EventBuffer, e.cfg.EventClock)}
}

// stamp returns the next event of this member. It names the previous one, if that was fired less than hold ago.
func (s *events) stamp(name string, payload []byte, coalesce bool, hold time.Duration) UserEvent {
	s.stats.EventsFired++
	e := UserEvent{LTime: s.clock.next(), Name: name, Payload: payload, Coalesce: coalesce,
		From: s.cfg.Name, Number: uint32(s.rng.Uint64())}
	if s.last != nil && s.now-s.last.fired < hold {
		e.Prev = s.last.LTime
	}
	return e
}

// isNew reports whether an event from another member is valid and not known yet.
func (s *events) isNew(e *UserEvent) bool {
	same := func(h *heardEvent) bool { return h.From == e.From && h.Number == e.Number }
	switch {
	case e.Validate() != nil || len(e.Name)+len(e.Payload) > s.cfg.MaxEvent || !s.clock.witness(e.LTime):
		s.stats.EventsInvalid++
	case e.LTime < s.recent.floor:
		s.stats.EventsOld++
	case slices.ContainsFunc(s.recent.at(e.LTime), same):
		s.stats.EventsDuplicate++
	default:
		return true
	}
	return false
}

// add remembers a new event and delivers it. If the sender's previous event is missing, it waits for that up to hold.
func (s *events) add(e UserEvent, hold time.Duration) *heardEvent {
	h := &heardEvent{UserEvent: e, fired: s.now - e.Age, until: s.now + hold}
	h.skipped = h.fired < s.since
	s.recent.follow(e.LTime)
	s.recent.add(e.LTime, h)
	if s.mustWait(h) && len(s.held) < maxHeld {
		s.held = append(s.held, h)
		s.armHeld()
	} else {
		s.deliver(h)
	}
	return h
}

func (s *events) mustWait(h *heardEvent) bool {
	return h.Prev != 0 && h.Prev >= s.recent.floor &&
		!slices.ContainsFunc(s.recent.at(h.Prev), func(p *heardEvent) bool { return p.From == h.From && p.delivered })
}

// deliver hands an event to the driver, and after it the events that waited for it.
func (s *events) deliver(h *heardEvent) {
	for h != nil {
		h.delivered = true
		if h.skipped {
			s.stats.EventsOld++
		} else {
			s.emit(h)
		}
		h = s.release(func(w *heardEvent) bool { return w.From == h.From && w.Prev == h.LTime })
	}
}

func (s *events) emit(h *heardEvent) {
	s.stats.EventsDelivered++
	s.measure(MetricUserEvent, 1)
	e := h.asOf(s.now)
	e.Payload = s.handOut(e.Payload)
	s.out.UserEvents = append(s.out.UserEvents, e)
}

// release removes the first held event that matches, and returns it or nil.
func (s *events) release(matches func(*heardEvent) bool) *heardEvent {
	i := slices.IndexFunc(s.held, matches)
	if i < 0 {
		return nil
	}
	h := s.held[i]
	s.held = slices.Delete(s.held, i, i+1)
	return h
}

// expire delivers the events that have waited long enough: the event before them is lost, or comes late.
func (s *events) expire() {
	overdue := func(h *heardEvent) bool { return h.until <= s.now }
	for h := s.release(overdue); h != nil; h = s.release(overdue) {
		s.stats.EventsOutOfOrder++
		s.deliver(h)
	}
	s.armHeld()
}

func (s *events) armHeld() {
	s.timers.Clear(timerHeld)
	for _, h := range s.held {
		s.timers.Set(timerHeld, min(s.timers.At(timerHeld), h.until))
	}
}

// replay makes this member deliver events from before it started. That includes those that it has already skipped:
// another member may have sent them before this one joined.
func (s *events) replay() {
	s.since = beginning
	for _, t := range slices.Sorted(maps.Keys(s.recent.slots)) {
		for _, h := range s.recent.at(t) {
			if h.skipped && h.delivered {
				s.emit(h)
			}
			h.skipped = false
		}
	}
}

// digestFrom returns the first Lamport time of the events that a digest covers, 0 if there never were any. This member
// may have forgotten older ones, and a member that joined since may never have received them.
func (s *events) digestFrom() uint64 {
	if s.clock == 1 {
		return 0
	}
	return max(s.recent.floor, max(uint64(s.clock), digestSpan)-digestSpan, 1)
}

// digest returns the digest of the remembered events of Lamport time from and later.
func (s *events) digest(from uint64) (sum uint64) {
	for t, list := range s.recent.slots { // XOR does not depend on the order
		for _, h := range list {
			if t >= from {
				sum ^= hashUint(hashUint(hashString(0, h.From), t), uint64(h.Number))
			}
		}
	}
	return sum
}

// differ reports whether another member's digest shows that one of the two missed an event. If this member has
// forgotten more than the other, it leaves the comparison to the other.
func (s *events) differ(d *Digest) bool {
	return d.EventsFrom != 0 && d.EventsFrom >= s.recent.floor && d.Events != s.digest(d.EventsFrom)
}

// list returns the remembered events for a push/pull, by Lamport time. Of too many, it returns the newest.
func (s *events) list() (list []UserEvent) {
	times := slices.Sorted(maps.Keys(s.recent.slots))
	budget := s.cfg.MaxState / 8
	for i := len(times) - 1; i >= 0 && budget > 0; i-- {
		for _, h := range s.recent.at(times[i]) {
			e := h.asOf(s.now)
			budget -= e.Size()
			list = append(list, e)
		}
	}
	slices.Reverse(list)
	return list
}
