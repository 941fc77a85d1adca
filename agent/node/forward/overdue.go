package forward

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// A server may be paused or cut off while its connections stay open. So a call whose response is overdue probes its
// target, and leaves a silent one long before its own timeout. It stays with one that responds: another attempt would
// only lengthen the queue in which the first one waits.

const (
	// AttemptTimeout is how long a response takes if all is well, besides the time on the network.
	AttemptTimeout = MaxTransit + 200*time.Millisecond
	// Bulk is the size in bytes above which a request holds up others on its link: a quarter of a second at 1 Mbit/s.
	Bulk = 32 << 10
	// headerBytes is more than the request of a write takes besides its command and its token.
	headerBytes = 1 << 10
	// byteTime is the time for a byte on the slowest link that requests are expected to take: 0.8 Mbit/s.
	byteTime = 10 * time.Microsecond
	// besideBulk is how long large requests delay a small one at the most. They share its link, but not its connection.
	besideBulk = 2 * time.Second
	// maxDoublings bounds the growth of the times between probes, and so the time for which a call stays with a target
	// that has fallen silent. Only overload makes them longer (pace.go).
	maxDoublings = 2
	// contactKeptFor is longer than any call waits for a silent server.
	contactKeptFor = time.Hour
	// callsPerMillisecond is how many sent calls delay the next check for overdue ones by a millisecond.
	callsPerMillisecond = 100
)

// earlierAttempt is an attempt that was given up. Its target may only be slow, and all other servers out of reach.
type earlierAttempt struct {
	attempt
	call *Call
}

// watch is the part of an attempt that looks for signs of life of its target.
type watch struct {
	quiet     time.Duration // for how long the target may be silent before it is probed
	probed    time.Duration // when that last happened
	limit     time.Duration // how long the target has to respond after that
	probes    int           // how often it has
	inquireAt time.Duration // see inquiry.go; 0: never
	confirmed bool          // this relay has told an inquirer that the write is under way
}

// contact is what all calls together know about one server.
type contact struct {
	heard   time.Duration // when it last responded to anything
	doubted time.Duration // when it was first probed after that; 0: it was not
	fastest time.Duration // the least time that a probe has taken, which is that of the link; see pace.go
	inquiry inquiryState
}

func (k *contact) hear(now time.Duration) { k.heard, k.doubted = now, 0 }

// contactOf also forgets the servers that are gone, whenever there is a new one.
func (f *Forwarder) contactOf(server transport.Addr) *contact {
	if f.contacts[server] == nil {
		maps.DeleteFunc(f.contacts, func(_ transport.Addr, k *contact) bool {
			return f.now-max(k.heard, k.doubted) > contactKeptFor
		})
		f.contacts[server] = &contact{}
	}
	return f.contacts[server]
}

// expectResponse sets the time at which a new attempt is overdue, if the call could then move on or fail. The target of
// a small write is probed halfway, so that the write can leave a silent one after AttemptTimeout.
func (f *Forwarder) expectResponse(c *Call) {
	a := &c.attempt
	trip, transfer := f.host.Clock.RoundTrip(a.target), byteTime*time.Duration(f.bytes)
	if a.bytes <= Bulk {
		transfer -= max(0, byteTime*time.Duration(f.bulk)-besideBulk)
	}
	hasChoice := !c.relayed && (!f.isServer() || a.target == f.detour.via) ||
		a.target == f.standIn.server && MayMove(c.Req) && !f.crosses(c.Req)
	switch {
	case isSmallWrite(c):
		a.watch.quiet = AttemptTimeout/2 + transfer
		a.watch.inquireAt = f.now + AttemptTimeout<<min(c.retries.lost, maxLostDoublings) + trip + transfer
	case canRetry(c) || sentOnce(c) || hasChoice && (isRenewal(c.Req) || c.Req.Read != nil):
		a.watch.quiet = AttemptTimeout<<min(len(c.retries.overdue), maxDoublings) + trip + transfer
	default:
		return
	}
	f.overdueIn(c, max(0, c.BlockUntil-f.now)+a.watch.quiet)
}

// isSmallWrite tells whether the attempt of a call can be retried, and takes the same connection as an inquiry.
func isSmallWrite(c *Call) bool {
	return canRetry(c) && c.attempt.bytes+len(c.Req.Token)+headerBytes <= Bulk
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

// onOverdue probes the target of an attempt, unless that has lately responded to anything.
func (f *Forwarder) onOverdue(c *Call, in input) {
	if in.doubted || f.now >= f.probeAt(c) {
		f.probeTarget(c)
		return
	}
	f.stay(c, f.probeAt(c))
}

// probeAt is when the target of an attempt has been quiet for too long. The longer it has had the attempt and was alive,
// the longer that takes.
func (f *Forwarder) probeAt(c *Call) time.Duration {
	a, heard := &c.attempt, f.contactOf(c.attempt.target).heard
	if isSmallWrite(c) {
		return heard + max(a.watch.quiet, f.patience(c))
	}
	return heard + max(a.watch.quiet, (heard-max(a.sent, c.BlockUntil))/2, f.leeway())
}

// patience is for how long the target of a small write may be quiet before a probe, and again after it.
func (f *Forwarder) patience(c *Call) time.Duration {
	const least = AttemptTimeout / 2
	alive := max(0, f.contactOf(c.attempt.target).heard-c.attempt.sent)
	return max(f.leeway(), least<<min(max(c.attempt.watch.probes, bits.Len64(uint64(alive/least))), maxDoublings))
}

// stay leaves a call with its target until some time, or until an inquiry is due.
func (f *Forwarder) stay(c *Call, until time.Duration) {
	if c.state == sent {
		f.inquireIfDue(c)
	}
	if at := c.attempt.watch.inquireAt; at > f.now {
		until = min(until, at)
	}
	f.overdueIn(c, max(0, until-f.now))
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
	f.earlier[c.attempt.id] = &earlierAttempt{c.attempt, c}
	f.leave(c)
}

// resume returns a call to the attempt that may still wait at a target, and reports whether there is one. An overloaded
// server misses probes too, so calls go round. Each server then has at most one attempt of each. Only an inquiry can
// show that an attempt was lost, so other calls than small writes are sent again once the target has been heard.
func (f *Forwarder) resume(c *Call, target transport.Addr) bool {
	i := slices.IndexFunc(c.retries.overdue, func(id uint64) bool {
		a := f.earlier[id]
		return a.target == target && !a.lost && (a.watch.inquireAt != 0 || f.contactOf(target).doubted != 0)
	})
	if i < 0 || c.BlockUntil != 0 {
		return false
	}
	c.attempt = f.earlier[c.retries.overdue[i]].attempt
	c.retries.overdue = slices.Delete(c.retries.overdue, i, i+1)
	delete(f.earlier, c.attempt.id)
	f.await(c)
	f.overdueIn(c, 0)
	return true
}

// onBelated completes a call if an attempt that was given up brings its result after all.
func (f *Forwarder) onBelated(c *Call, in input) {
	switch resp := in.resp; {
	case resp.Code == wire.Late:
		f.noteQueueing(c, in.attempt, resp)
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
	a, w := &c.attempt, &c.attempt.watch
	limit := max(MaxTransit, (f.now-a.sent)/4, f.leeway())
	if w.quiet = 2 * limit; isSmallWrite(c) {
		limit, w.quiet = f.patience(c), 0
	}
	limit += f.usualRoundTrip(a.target)
	c.state, w.probed, w.limit, w.probes = probing, f.now, limit, w.probes+1
	k := f.contactOf(a.target)
	k.doubted = cmp.Or(k.doubted, f.now)
	f.stay(c, f.now+limit)
	f.probeLiveness(livenessProbe{a.target, f.named(f.probeFor(c).Datacenter)}, max(MaxTransit, limit))
}

// onProbed leaves a call with a target that has responded since the probe, or that is the only choice. Otherwise the
// call moves on. A small write allows a probe too little time to count the link as lost.
func (f *Forwarder) onProbed(c *Call, _ input) {
	target, w := c.attempt.target, &c.attempt.watch
	heard := f.contactOf(target).heard
	if heard < w.probed && f.now < w.probed+w.limit { // only an inquiry is due
		f.stay(c, w.probed+w.limit)
		return
	}
	if c.state = sent; heard >= w.probed {
		f.stay(c, f.probeAt(c))
		return
	}
	f.overdueIn(c, w.limit)
	if isSmallWrite(c) {
		f.distrust(c)
		return
	}
	f.demote(target)
	f.noteSilent(target)
	switch {
	case sentOnce(c) && f.now < max(c.attempt.sent, heard)+f.silenceLimit(c):
	case c.Req.Once():
		f.giveUpWrite(c)
	case c.Req.At != "": // no other server has what it asks for, such as the next page of a list
		f.leave(c)
		f.respond(c, noResponse(c))
	case f.pick(c) != target:
		c.noteUnknown(noResponse(c))
		f.setAside(c)
		f.resend(c)
	}
	if !f.isServer() && !f.seeking {
		f.seekServer(f.host.Local.Len() - 1)
	}
}

// distrust gives up the target of a small write. A relay waits on, because the response may still come. The first agent
// learns of the trouble by its next inquiry, and this relay should choose another target for the retry. But after a
// confirmation that inquiry is seconds away, so the relay then reports a loss at once. Silence alone is no loss: the
// retry would join the queue of an overloaded target.
func (f *Forwarder) distrust(c *Call) {
	if c.relayed && !(c.attempt.lost && c.attempt.watch.confirmed) {
		f.demote(c.attempt.target)
		return
	}
	f.giveUpWrite(c)
}

// seekServer probes up to so many servers in turn, until one responds. Calls alone would take long to find it: a
// blocking query is overdue only after its wait, and its client may give up before.
func (f *Forwarder) seekServer(tries int) {
	target := f.host.Local.Pick(f.now)
	if f.seeking = tries > 0 && target != ""; !f.seeking {
		return
	}
	f.Ask(target, probeOf(""), 2*MaxTransit+f.leeway()+f.host.Clock.RoundTrip(target), func(resp *wire.Response) {
		if f.seeking = false; !responded(resp) {
			f.noteSilent(target)
			f.seekServer(tries - 1)
		}
	})
}
