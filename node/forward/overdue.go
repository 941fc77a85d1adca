package forward

import (
	"time"

	"concord/wire"
)

// A server may be paused or cut off while its connections stay open. So a call whose response is overdue moves to
// another server, long before its own timeout.

const (
	// AttemptTimeout is how long a response takes if all is well, besides the time on the network.
	AttemptTimeout = MaxTransit + 200*time.Millisecond
	// Bulk is the size in bytes above which a request holds up others on its link: a quarter of a second at 1 Mbit/s.
	Bulk = 32 << 10
	// byteTime is the time for a byte on the slowest link that requests are expected to take: 0.8 Mbit/s.
	byteTime = 10 * time.Microsecond
	// besideBulk is how long large requests delay a small one at the most. They share its link, but not its connection.
	besideBulk = 2 * time.Second
	// callsPerMillisecond is how many sent calls delay the next check for overdue ones by a millisecond.
	callsPerMillisecond = 100
)

// earlierAttempt is an attempt that was given up. Its target may only be slow, and all other servers out of reach.
type earlierAttempt struct {
	attempt
	call *Call
}

// expectResponse sets the time at which a new attempt is overdue, if the call could then move on or fail. The
// time doubles with each of the first two overdue attempts, so that a busy cluster gets few calls twice.
func (f *Forwarder) expectResponse(c *Call) {
	hasChoice := !c.relayed && (!f.isServer() || c.attempt.target == f.detour.via) ||
		c.attempt.target == f.standIn.server && MayMove(c.Req) && !f.crosses(c.Req)
	if canRetry(c) || sentOnce(c) || hasChoice && (isRenewal(c.Req) || c.Req.Read != nil) {
		network := f.host.Clock.RoundTrip(c.attempt.target) + byteTime*time.Duration(f.bytes)
		if c.attempt.bytes <= Bulk {
			network -= max(0, byteTime*time.Duration(f.bulk)-besideBulk)
		}
		f.overdueIn(c, max(0, c.BlockUntil-f.now)+AttemptTimeout<<min(len(c.retries.overdue), 2)+network)
	}
}

// canRetry tells whether a call is a write that may be sent again while an attempt is under way.
func canRetry(c *Call) bool { return c.Write.HasID() && c.Req.Procedure == nil }

// sentOnce tells whether a call is a procedure that depends on its one attempt. That may take long, so the call waits
// for as long as its target is alive.
func sentOnce(c *Call) bool { return c.Req.Procedure != nil && c.Req.Once() && !c.Write.HasID() }

func (f *Forwarder) overdueIn(c *Call, d time.Duration) {
	c.attempt.overdue = f.now + d
	f.checkAt = min(f.checkAt, c.attempt.overdue)
}

func (f *Forwarder) checkOverdue() {
	if f.now < f.checkAt {
		return
	}
	next := never
	due := f.attemptsOf(func(c *Call) bool {
		if c.attempt.overdue > f.now {
			next = min(next, c.attempt.overdue)
		}
		return c.attempt.overdue != 0 && c.attempt.overdue <= f.now
	})
	// One check visits all sent calls. A check for each of them would cost the square of their number.
	f.checkAt = max(next, f.now+time.Duration(len(f.sent)/callsPerMillisecond)*time.Millisecond)
	for _, id := range due {
		f.stepAttempt(id, overdue, input{})
	}
}

// onOverdue retries a small write at once. A read or a large write may just take long, so its target is probed first.
func (f *Forwarder) onOverdue(c *Call, in input) {
	switch {
	case !canRetry(c) || c.attempt.bytes > Bulk || in.doubted:
		f.probeTarget(c)
	case c.relayed: // the first agent retries, and this relay should then choose another target
		c.attempt.overdue = 0
		f.demote(c.attempt.target)
	default:
		f.giveUpWrite(c)
	}
}

// giveUpWrite stops waiting for the target of a write. The outcome is then unknown, so respond may retry it.
func (f *Forwarder) giveUpWrite(c *Call) {
	f.setAside(c)
	f.demote(c.attempt.target)
	f.respond(c, noResponse(c))
}

// setAside frees a call for another attempt. The response to this one is still accepted.
func (f *Forwarder) setAside(c *Call) {
	c.retries.overdue = append(c.retries.overdue, c.attempt.id)
	f.earlier[c.attempt.id] = earlierAttempt{c.attempt, c}
	f.leave(c)
}

// onBelated completes a call if an attempt that was given up brings its result after all.
func (f *Forwarder) onBelated(c *Call, in input) {
	switch resp := in.resp; {
	case resp.Code == wire.Late:
		f.failUnreachable(c, in.attempt, resp.Why())
	case resp.Code == wire.OK || resp.Final:
		f.host.Local.Prefer(in.attempt.target)
		f.leave(c)
		f.noteResponse(c, in.attempt, resp)
		f.respond(c, resp)
	}
}

// probeTarget checks whether the target of an overdue attempt is alive. The longer the attempt lasts, the less often.
func (f *Forwarder) probeTarget(c *Call) {
	a := c.attempt
	limit := max(MaxTransit, (f.now-a.sent)/4) + f.host.Clock.RoundTrip(a.target)
	f.overdueIn(c, 2*limit)
	c.state, c.attempt.probes = probing, a.probes+1
	f.Ask(a.target, f.probeFor(c), limit, func(resp *wire.Response) {
		if !responded(resp) {
			f.noteSilent(a.target)
		}
		f.stepAttempt(a.id, probed, input{resp: resp})
		if !responded(resp) && !f.isServer() && !f.seeking {
			f.seekServer(f.host.Local.Len() - 1)
		}
	})
}

// onProbed leaves a call with a target that is alive, or that is the only choice. Otherwise the call moves on.
func (f *Forwarder) onProbed(c *Call, in input) {
	if c.attempt.probes--; c.attempt.probes == 0 {
		c.state = sent
	}
	switch {
	case responded(in.resp):
		c.attempt.heard = f.now
	case sentOnce(c) && f.now < max(c.attempt.sent, c.attempt.heard)+f.silenceLimit(c):
	case c.Req.Once():
		f.giveUpWrite(c)
	case c.Req.At != "": // no other server has what it asks for, such as the next page of a list
		f.leave(c)
		f.respond(c, noResponse(c))
	case f.pick(c) != c.attempt.target:
		c.noteUnknown(noResponse(c))
		f.setAside(c)
		f.resend(c)
	}
}

// seekServer probes up to so many servers in turn, until one responds. Calls alone would take long to find it: a
// blocking query is overdue only after its wait, and its client may give up before.
func (f *Forwarder) seekServer(tries int) {
	target := f.host.Local.Pick(f.now)
	if f.seeking = tries > 0 && target != ""; !f.seeking {
		return
	}
	f.Ask(target, probeOf(""), 2*MaxTransit+f.host.Clock.RoundTrip(target), func(resp *wire.Response) {
		if f.seeking = false; !responded(resp) {
			f.noteSilent(target)
			f.seekServer(tries - 1)
		}
	})
}
