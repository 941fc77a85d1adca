package forward

import (
	"cmp"
	"time"

	"concord/agent/node/clock"
	"concord/agent/wire"
	"concord/transport"
)

// A client that gives up on a write may send a newer one through another agent. The first write must not be applied
// after the second, and overwrite it. So each attempt carries a deadline by which a server must begin with it. After
// that, servers refuse it as Late, and the first agent sends it again if its client still waits.
//
// The deadline is on the receiver's clock, which its responses reveal (see package clock).

// MaxTransit is how long an attempt of a write may be on its way, besides the usual round trips of its links.
const MaxTransit = 500 * time.Millisecond

// longPast is a deadline that is over on every clock. 0 would mean that there is none.
const longPast = 1

// prepareWrite completes the request of a write's new attempt. If the target's clock is not known yet, the attempt is
// late on purpose, and the refusal reveals the clock.
func (f *Forwarder) prepareWrite(c *Call, req *wire.Request) {
	r, target := &c.retries, c.attempt.target
	left, trip := MaxTransit, f.allowedRoundTrip(c)
	if req.Write = c.Write; f.Age(c) > 0 {
		req.Write.Age = f.Age(c) + f.host.Clock.RoundTrip(target)
	} else if r.waitedAtRelay && c.Write.HasID() { // see allowedRoundTrip
		req.Write.Age = min(f.elapsed()-c.times.arrived, clock.MaxRoundTrip)
	}
	if r.idOnly = r.idOnly && c.Write.HasID() && len(req.Command) >= longCommand; r.idOnly {
		req.Command = nil
	}
	if r.idOnly && !f.isServer() { // without the command, no server knows that it belongs in the primary datacenter
		req.Datacenter = cmp.Or(r.parkedIn, req.Datacenter)
	}
	switch {
	case c.relayed && c.times.startBy == 0: // its first agent has set no time
		return
	case c.relayed:
		left = c.times.startBy - f.elapsed()
	case !c.Write.HasID(): // no server parks it, so it needs the time for its bytes
		left += byteTime * time.Duration(len(req.Command))
	}
	if req.Until = longPast; f.host.Clock.Of(target, f.now) != 0 {
		req.Until = f.host.Clock.Of(target, f.now) + left + trip
	}
}

// allowedRoundTrip is the time that an attempt gets for the link to its target. On a very long link, it gets the whole
// round trip only once its client has waited as long, so the write of an impatient client still expires soon. A write
// without an ID does not show a relay how long that was.
func (f *Forwarder) allowedRoundTrip(c *Call) time.Duration {
	if !c.Write.HasID() {
		return f.host.Clock.RoundTrip(c.attempt.target)
	}
	return min(f.usualRoundTrip(c.attempt.target), max(time.Second, c.Write.Age+f.elapsed()-c.times.arrived))
}

// usualRoundTrip is the shortest recent one, except on a congested link. Most round trips there exceed the shortest by
// more than MaxTransit allows.
func (f *Forwarder) usualRoundTrip(server transport.Addr) time.Duration {
	if trip := f.host.Clock.RoundTrip(server); trip <= MaxTransit {
		return trip
	}
	return f.host.Clock.MedianRoundTrip(server)
}

// queueBytes is how many bytes of commands must be under way to form a queue: about one packet.
const queueBytes = 1 << 10

// learnClock notes what a response reveals of its sender's clock. A probe counts too: the estimate falls behind while a
// write waits, and on a lossy link the refusal that would renew it may take seconds.
//
// It also notes the round trip. A server's checkups measure that in advance, which spares its first write on a congested
// link several late attempts. They do not count while writes may be queueing, because they overtake those.
func (f *Forwarder) learnClock(a *attempt, resp *wire.Response) {
	if resp.Now == 0 {
		return
	}
	f.host.Clock.LearnDate(resp.Date, f.now)
	f.host.Clock.Learn(a.target, resp.Now, f.now)
	if !isCheckup(resp) || f.isServer() && f.bytes < queueBytes {
		f.host.Clock.Measure(a.target, a.sent, f.now, resp.Took)
	}
}

func isCheckup(resp *wire.Response) bool { return resp.Reply != nil && resp.Reply.Condition != nil }

// receiveWrite takes over the deadline of a relayed write. What the sender allowed for the link may not be spent here.
func (f *Forwarder) receiveWrite(c *Call) {
	t := &c.times
	if t.startBy = c.Req.Until; !c.Write.HasID() {
		return
	}
	if !clock.Over(t.startBy, t.arrived) {
		t.startBy = min(t.startBy, t.arrived+MaxTransit)
	}
	if c.Req.Command == nil && c.Req.Procedure == nil {
		f.parking.unpark(c)
	}
}

// pause is the last time that this machine did not run. Clients may have left meanwhile, which it notices only later.
type pause struct {
	ended   time.Duration // by Elapsed
	settled time.Duration // when the cancellations of that time have arrived
}

// OnResume notes that this machine runs again after a pause.
func (f *Forwarder) OnResume() { f.pause = pause{ended: f.elapsed(), settled: f.now + retryInterval} }

// RefuseOrDelay takes a call that must not go on now, and reports whether it did. It refuses a late one. After a pause,
// it holds a write until it is clear that its client is still there. It does so only once for each write, because an
// overloaded machine pauses all the time. It also holds a write for the pause of noteQueueing.
func (f *Forwarder) RefuseOrDelay(c *Call) bool {
	if f.IsLate(c) {
		f.RefuseLate(c)
		return true
	}
	t := &c.times
	if !c.retries.delayed && f.now >= t.notBefore && f.now < f.pause.settled && c.Origin.Token != 0 && c.Req.Once() {
		c.retries.delayed, t.notBefore = true, f.now+retryInterval
		f.renewHold(c)
	}
	if f.now >= t.notBefore {
		return false
	}
	f.holdUntil(c, t.notBefore)
	return true
}

// RefuseLate responds to a call for which IsLate holds.
func (f *Forwarder) RefuseLate(c *Call) { f.respond(c, f.tooLate(c)) }

// Expired reports whether nobody waits for a call any more. Work that a server has begun for it must not commit then.
func (f *Forwarder) Expired(c *Call) bool { return c.Abandoned() || f.now >= c.Deadline }

// IsLate reports whether a relayed write has missed its deadline. One that was sent before a pause ended is late even
// if it has time left: its client may have left, and that client's next write may be first in line.
func (f *Forwarder) IsLate(c *Call) bool {
	by := c.times.startBy
	return by != 0 && (clock.Over(by, f.elapsed()) || by-MaxTransit < f.pause.ended)
}

// tooLate refuses an attempt. It gives the reason if the servers of another datacenter did not take the write.
func (f *Forwarder) tooLate(c *Call) *wire.Response {
	resp := &wire.Response{Err: "the request expired in transit"}
	switch {
	case f.isDown(c):
		return noPath()
	case c.retries.remote > 0 && c.retries.leaderless:
		resp = NoLeader()
	case c.retries.remote > 0 || c.silence.noPath:
		resp = noPath()
	}
	resp.Parked = f.park(c)
	return asLate(resp)
}

// resendLate repeats a write that arrived too late. If the target had it for long, it may have been paused, and the
// time to find a leader starts again. A relay repeats a write only once, because it may not have known the target's
// clock. Only the first agent knows whether the client still waits.
func (f *Forwarder) resendLate(c *Call, resp *wire.Response) {
	if resp.Parked != "" {
		c.retries.idOnly, c.retries.parkedIn = true, resp.Parked
	}
	if f.failUnreachable(c, &c.attempt, resp.Why()) {
		return
	}
	if c.relayed && (c.retries.wasLate || lacksPosition(c, resp)) {
		refusal := f.tooLate(c)
		refusal.Position = resp.Position
		f.respond(c, refusal)
		return
	}
	c.retries.wasLate = true
	f.noteQueueing(c, &c.attempt, resp)
	f.route(c)
}

// noteQueueing takes the refusal of an attempt that may have been late because it has queued. The next attempt follows
// at once: the leader may keep its turn, and it is allowed a longer round trip. If that one fares no better, the write
// pauses, or the servers would do nothing but refuse. The pause grows with the square of the time in the queue. So it
// is short after a stall of one link, and a crowd waits at its agents until the queues are short enough.
func (f *Forwarder) noteQueueing(c *Call, a *attempt, resp *wire.Response) {
	r, t, took := &c.retries, &c.times, f.now-a.sent
	if c.relayed || took <= AttemptTimeout {
		return
	}
	if a.bytes <= Bulk {
		r.waitedAtRelay = r.waitedAtRelay || resp.Took > AttemptTimeout
		if a.sent < r.queuedUntil { // it has waited beside the last one, so both show the same queue
			f.prolongHold(c, f.HoldTimeout)
			return
		}
		r.queuedUntil = f.now
		if r.queued, took = took, min(took, r.queued); took > 0 {
			longest := took * (took / time.Millisecond) / 1000
			r.queued, t.notBefore = 0, min(f.now+f.jitter.Duration(0, longest), c.Deadline-took)
		}
	}
	f.prolongHold(c, f.HoldTimeout)
}

// failUnreachable fails a write whose late attempts have found no path to another datacenter, or no leader there, for
// HoldTimeout in all. No single attempt may wait that long. It reports whether the write has failed.
func (f *Forwarder) failUnreachable(c *Call, a *attempt, why wire.Reason) bool {
	var failure *wire.Response
	switch why {
	case wire.ReasonNoPath:
		f.noteNoPath(c)
		failure, c.retries.pathless = noPath(), true
	case wire.ReasonNoLeader:
		failure = NoLeader()
	default:
		return false
	}
	from := a.sent
	if c.Origin.Token != 0 {
		from = min(from, f.holdFrom(c))
	}
	if c.retries.giveUpAt = cmp.Or(c.retries.giveUpAt, from+f.HoldTimeout); f.now < c.retries.giveUpAt {
		return false
	}
	f.leave(c)
	f.respond(c, failure)
	return true
}

// Delegate returns a new call that has another datacenter apply the write that this server is serving, with the same ID
// and deadline. done gets the response, unless that calls for another attempt of the original write, which is still in
// the state serving.
func (f *Forwarder) Delegate(c *Call, datacenter string, done func(*wire.Response)) *Call {
	req := &wire.Request{Command: c.Req.Command, Token: c.Req.Token, Datacenter: datacenter,
		Timeout: c.Deadline - f.now, Write: c.Write, Origin: c.Req.Origin}
	req.Write.Age = f.Age(c)
	startBy := cmp.Or(c.times.startBy, f.elapsed()+MaxTransit)
	return &Call{Req: req, relayed: true, times: times{startBy: startBy}, Done: func(resp *wire.Response) {
		if !c.relayed && resp.Code == wire.Late {
			f.step(c, response, input{resp: resp})
			return
		}
		done(resp)
	}}
}

func (f *Forwarder) onDelegateFailed(c *Call, in input) {
	f.learnPosition(c, in.resp)
	f.resendOrRespond(c, in.resp)
}
