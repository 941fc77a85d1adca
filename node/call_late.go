package node

import (
	"cmp"
	"slices"
	"time"

	"concord/node/clock"
	"concord/transport"
	"concord/wire"
)

// A client that gives up on a write may write something else through another agent. The first write must not come after
// the second one, and undo it. So each attempt has a time until which a server may begin with it. Later, servers refuse
// it, and the agent that the client asked sends it again, if the client still waits.
//
// The time is that of the receiver's clock, which its responses tell (see package clock).

// promptly is how long an attempt may be on its way, besides the usual round trips of its links.
const promptly = 500 * time.Millisecond

// prepareWrite completes the next attempt of a write. If the target's clock is not known, the attempt is late, and the
// response tells the clock.
func (n *Node) prepareWrite(c *call, req *wire.Request) {
	left, way := promptly, n.wayOf(c)
	if req.Write = c.write; n.ageOf(c) > 0 {
		req.Write.Age = n.ageOf(c) + n.clock.RoundTrip(c.target)
	}
	if c.short = c.short && c.write.HasID() && len(req.Command) >= longWrite; c.short {
		req.Command = nil
	}
	if c.short && n.server == nil { // without the command no server knows that it belongs in the primary datacenter
		req.Datacenter = cmp.Or(c.parkedIn, req.Datacenter)
	}
	switch {
	case c.relayed && c.until == 0: // an earlier release sent it
		return
	case c.relayed:
		left = c.until - n.elapsed()
	case !c.write.HasID(): // no server parks it
		left += slowLink * time.Duration(len(req.Command))
	}
	if req.Until = 1; n.clock.Of(c.target, n.now) != 0 {
		req.Until = n.clock.Of(c.target, n.now) + left + way
	}
}

// wayOf is the time that an attempt gets for the way to its target. On a very long link it gets the whole round trip
// only once its client has waited as long, so the write of an impatient client still ends soon. A write without an ID
// does not tell a relay how long that was.
func (n *Node) wayOf(c *call) time.Duration {
	trip := n.clock.RoundTrip(c.target)
	if !c.write.HasID() {
		return trip
	}
	return min(trip, max(time.Second, c.write.Age+n.elapsed()-c.arrived))
}

// learnClock takes in what a response tells of its sender's clock, and of the way there.
func (n *Node) learnClock(from transport.Addr, sent time.Duration, resp *wire.Response) {
	if resp.Now != 0 {
		n.clock.Learn(from, resp.Now, n.now)
		n.clock.Measure(from, sent, n.now, resp.Took)
	}
}

// receiveWrite takes in what another node says of a write. The time that it gave for the way is none to wait here.
func (n *Node) receiveWrite(c *call) {
	if c.until = c.req.Until; !c.write.HasID() {
		return
	}
	if !clock.Over(c.until, c.arrived) {
		c.until = min(c.until, c.arrived+promptly)
	}
	if c.req.Command == nil && c.req.Procedure == nil {
		n.calls.parking.unpark(c)
	}
}

// stoodStill is how late a timer has to be for the machine to have stood still.
const stoodStill = 250 * time.Millisecond

// noteWakeUp notes that the node runs again after its machine stood still. Clients may have left meanwhile, and the
// node hears of that only now. So their writes wait for a moment.
func (n *Node) noteWakeUp() {
	if n.due != 0 && n.now-n.due > stoodStill {
		n.wakingUntil, n.woke = n.now+retryInterval, n.elapsed()
	}
}

// inTime tells whether to go on with a call now. Otherwise it was refused, or it waits until it is clear that its
// client is still there. It does so once, because a machine that is too busy stands still all the time.
func (n *Node) inTime(c *call) bool {
	switch {
	case n.late(c):
		n.answer(c, n.tooLate(c))
	case c.sure == 0 && n.now < n.wakingUntil && c.origin.Token != 0 && c.req.Once():
		c.sure = n.now + retryInterval
		n.renewHold(c)
		n.holdAndRetry(c)
	case n.now < c.sure:
		n.holdAndRetry(c)
	default:
		return true
	}
	return false
}

// late tells whether this node may not begin with a call any more. A call that was sent before the node woke up is
// late, even if only just. Its client may have left, and the next write of that client may be first in line.
func (n *Node) late(c *call) bool {
	return c.until != 0 && (clock.Over(c.until, n.elapsed()) || c.until-promptly < n.woke)
}

// tooLate refuses an attempt. It says so if the servers of another datacenter did not take it.
func (n *Node) tooLate(c *call) *wire.Response {
	resp := &wire.Response{Err: "the request expired in transit"}
	switch {
	case c.tries > 0 && c.leaderless:
		resp = noLeader()
	case c.tries > 0 || c.pathless:
		resp = noPath()
	}
	resp.Code, resp.Parked = wire.Late, n.park(c)
	return resp
}

// sendInTime repeats a call that came too late. It has all the time again that calls have to find a leader, because the
// one that it waited for may have stood still. A node that only passes the call on tries that once, because it may not
// have known the clock. Only the client's own agent knows whether the client still waits.
func (n *Node) sendInTime(c *call, late *wire.Response) {
	if late.Parked != "" {
		c.short, c.parkedIn = true, late.Parked
	}
	if n.endsWithoutWay(c, c.sent, late.Why()) {
		return
	}
	if c.relayed && c.wasLate {
		n.answer(c, n.tooLate(c))
		return
	}
	c.wasLate = true
	if n.now-c.sent > servedFor {
		n.renewHold(c)
	}
	n.route(c)
}

// endsWithoutWay ends a write whose attempts have found no path to another datacenter, or no leader there, for as long
// as a call waits for one. No single attempt waits that long. why is the failure of the one that was sent at that time.
func (n *Node) endsWithoutWay(c *call, sent time.Duration, why wire.Reason) bool {
	if why == wire.ReasonNoPath {
		n.notePathless(c)
	}
	for _, failure := range []*wire.Response{noLeader(), noPath()} {
		if why != failure.Reason {
			continue
		}
		if c.noWay = cmp.Or(c.noWay, sent+n.cfg.HoldTimeout); n.now >= c.noWay {
			n.calls.forget(c)
			n.answer(c, failure)
			return true
		}
	}
	return false
}

// fromServer tells whether another server of this datacenter sent a call. One that sends a write without an ID takes
// this server for the leader, and asks the next one itself, if its client still waits. This server may have been
// paused, and others may have written since.
func (n *Node) fromServer(c *call) bool {
	return n.server != nil && c.origin.Peer != "" &&
		slices.ContainsFunc(n.servers(), func(s serverInfo) bool { return s.Addr == c.origin.Peer })
}
