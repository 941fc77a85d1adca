package swim

import "time"

// A member skips the events that are older than it is. It knows its own age from the monotonic clock, which no step of
// the wall clock changes, but which stands still while the machine is suspended.

// ClockAhead reports that the clock which the driver passes as now has jumped ahead by the given duration, although no
// time has passed. A member does not deliver user events that were fired before it started, and after such a jump they
// would otherwise look newer than its start. Do not call ClockAhead just because the wall clock has fallen behind the
// driver's clock: the wall clock may have been set back, and events that are in transit would be lost.
func (n *Node) ClockAhead(by time.Duration) {
	if n.events.since != beginning {
		n.events.since += by
	}
}

// minSuspend is how far the wall clock must gain between two inputs. The two clocks are not read at the same moment.
const minSuspend = 100 * time.Millisecond

// watchForSuspends is called when a push/pull has brought the events that the pool remembers. A step of the wall clock
// ahead looks like a suspend, so before that it would let those old events in.
func (s *events) watchForSuspends() {
	if s.cfg.Wall != nil {
		s.watchesWall, s.wallOffset = true, s.readWallOffset()
	}
}

// readWallOffset avoids Time.Sub, which would use the monotonic clock.
func (s *events) readWallOffset() int64 { return s.cfg.Wall().UnixNano() - int64(s.now) }

// correctStart precedes each input. It keeps this member's start out of the future, and moves it back by the length of
// a suspend, so that the events of that time are delivered.
func (s *events) correctStart() {
	s.since = min(s.since, s.now)
	if !s.watchesWall || s.since == beginning {
		return
	}
	before := s.wallOffset
	s.wallOffset = s.readWallOffset()
	if missed := time.Duration(s.wallOffset - before); missed >= minSuspend {
		s.since = max(s.since, beginning+missed+1) - missed // many large steps must not overflow
	}
}
