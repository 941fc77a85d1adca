package swim

import (
	"net/netip"
	"time"
)

// Metric names a value for Config.Measure. Times are in nanoseconds, and an event has the value 1.
type Metric uint8

const (
	MetricJoin       Metric = iota + 1 // a member has joined, or is back
	MetricFailed                       // a member has failed
	MetricLeft                         // a member has left
	MetricUpdate                       // a member has other tags, or another address
	MetricFlap                         // a member is back within FlapWindow after it failed
	MetricAlive                        // a claim that another member is alive was accepted
	MetricUserEvent                    // a user event was delivered
	MetricSlowProbe                    // a probe began with timeouts that Lifeguard has stretched
	MetricGossip                       // a round of gossip begins; its packets are in the next Output
	MetricProbe                        // the time from a ping to its ack, or to the end of its protocol period
	MetricPushPull                     // the time from the request of a push/pull to its reply
	MetricAdjustment                   // the time by which a round trip moved this member's coordinate
	MetricSent                         // the bytes of a claim, a user event or a query that left in a datagram
	MetricReceived                     // the bytes of a claim, a user event or a query that arrived in a datagram
)

// FlapWindow is the time within which the return of a failed member counts as a flap, as in Serf.
const FlapWindow = time.Minute

var eventMetrics = map[EventType]Metric{EventJoin: MetricJoin, EventFailed: MetricFailed, EventLeave: MetricLeft,
	EventUpdate: MetricUpdate}

// maxTimedPushPulls bounds the requests that wait for a reply to be timed. Some never get one.
const maxTimedPushPulls = 16

func (e *env) measure(m Metric, value int64) {
	if e.cfg.Measure != nil {
		e.cfg.Measure(m, value)
	}
}

func (e *env) measureEvent(t EventType) {
	if e.cfg.Measure != nil && eventMetrics[t] != 0 {
		e.measure(eventMetrics[t], 1)
	}
}

// measureClaim counts a claim that is about to replace the present one of m, which is nil for a new member.
func (e *env) measureClaim(m *member, c *Update) {
	if c.State == StateAlive {
		e.measure(MetricAlive, 1)
	}
	if m != nil && m.claim.State == StateDead && isLive(c) && m.age(e.now) < FlapWindow {
		e.measure(MetricFlap, 1)
	}
}

// measureBroadcasts tells the size of all that is piggybacked on a packet.
func (e *env) measureBroadcasts(m Metric, p *Packet) {
	if e.cfg.Measure == nil {
		return
	}
	for _, u := range p.Updates {
		e.measure(m, int64(u.Size()))
	}
	for i := range p.Events {
		e.measure(m, int64(p.Events[i].Size()))
	}
	for i := range p.Queries {
		e.measure(m, int64(p.Queries[i].Size()))
	}
}

// beginPushPull notes when a request left for an address.
func (s *sender) beginPushPull(to netip.AddrPort) {
	if s.cfg.Measure == nil {
		return
	}
	if s.pushPulls == nil || len(s.pushPulls) >= maxTimedPushPulls {
		s.pushPulls = map[netip.AddrPort]time.Duration{}
	}
	s.pushPulls[to] = s.now
}

func (s *sender) endPushPull(from netip.AddrPort) {
	if begun, waits := s.pushPulls[from]; waits {
		delete(s.pushPulls, from)
		s.measure(MetricPushPull, int64(s.now-begun))
	}
}
