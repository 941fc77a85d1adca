package node

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"concord/swim"
	"concord/transport"
	"concord/wire"
)

// A call without a response goes to another server. A write that may have arrived does so only if it has an ID, and
// only from the agent that the client asked: no other node knows whether the client still waits.

const (
	// patience is how long a response takes if all is well. The target begins within promptly.
	patience = promptly + 200*time.Millisecond
	// slowLink is the time for a byte on the slowest link that requests are expected to take: 0.8 Mbit/s.
	slowLink = 10 * time.Microsecond
)

// identify gives a write of this agent's own client its ID.
func (n *Node) identify(c *call) {
	if c.write.HasID() || c.relayed || c.term != 0 || !c.req.Logged() {
		return
	}
	binary.BigEndian.PutUint64(c.write.ID[:], n.calls.ids.Uint64())
	binary.BigEndian.PutUint64(c.write.ID[8:], n.calls.ids.Uint64()^uint64(n.wall)) // a cloned machine draws the same
}

// ageOf is the wire.Write.Age of a call now.
func (n *Node) ageOf(c *call) time.Duration {
	if c.doubt == "" && c.write.Age <= 0 {
		return 0
	}
	return 1 + c.write.Age + n.elapsed() - c.arrived
}

// retried tries a write again whose outcome is unknown, if that is safe.
func (n *Node) retried(c *call, resp *wire.Response) bool {
	if resp.Code != wire.Unknown || resp.Final || c.relayed || !c.write.HasID() || n.now >= c.deadline {
		return false
	}
	c.doubt, c.short = cmp.Or(c.doubt, resp.Err), true
	c.hold = min(c.deadline, n.now+max(n.cfg.HoldTimeout, servedFor))
	n.holdAndRetry(c)
	return true
}

// inDoubt is the response to a write. The failure of one attempt says nothing about an earlier one.
func inDoubt(c *call, resp *wire.Response) *wire.Response {
	if c.doubt == "" || resp.Code == wire.OK || resp.Code == wire.Missing || resp.Final {
		return resp
	}
	return &wire.Response{Code: wire.Unknown, Err: c.doubt}
}

// unknown is the response to a write that may have taken effect, or may still do so.
func unknown(why string) *wire.Response {
	return &wire.Response{Code: wire.Unknown, Err: why + "; the write may still take effect"}
}

// withoutID goes on with a write that would reach a server of a release without IDs.
func (n *Node) withoutID(c *call) {
	n.stopRunning(c)
	switch {
	case c.relayed:
		n.answer(c, emptyRequest())
	case c.write.Key != nil || c.doubt != "":
		n.answer(c, noKeys())
	default:
		c.write, c.short = wire.Write{}, false
		n.route(c)
	}
}

func noKeys() *wire.Response {
	return &wire.Response{Code: wire.Overloaded,
		Err: "a server runs an earlier release that does not support idempotency keys: " + errUpgrade.Error()}
}

// knowIDs tells whether all live servers of a call's next hop know write IDs. That only saves a refusal: gossip may be
// out of date.
func (n *Node) knowIDs(c *call) bool {
	if n.server != nil && n.forOtherDatacenter(c.req) {
		return n.remotes.KnowIDs(c.req.Datacenter)
	}
	return n.router.KnowIDs()
}

// expectResponse sets the time at which a call that was just sent is overdue. It grows with each silence, so that a
// busy cluster gets few calls twice.
func (n *Node) expectResponse(c *call) {
	_, renewal := c.req.Procedure.(*wire.RenewSession)
	asksAgain := !c.relayed && (n.server == nil || c.target == n.server.detour.via)
	c.overdue = 0
	if c.write.HasID() && c.req.Procedure == nil || asksAgain && (renewal || c.req.Read != nil) {
		way := n.clock.RoundTrip(c.target) + slowLink*time.Duration(n.calls.bytes)
		n.overdueIn(c, max(0, c.blocked-n.now)+patience<<min(c.silences, 2)+way)
	}
}

func (n *Node) overdueIn(c *call, d time.Duration) {
	c.overdue = n.now + d
	n.calls.overdue = min(n.calls.overdue, c.overdue)
}

// callsPerMillisecond is how many waiting calls delay the next look for overdue ones by a millisecond.
const callsPerMillisecond = 100

func (n *Node) retryOverdue() {
	if n.now < n.calls.overdue {
		return
	}
	next := never
	due := n.calls.sentWhere(func(c *call) bool {
		if c.overdue > n.now {
			next = min(next, c.overdue)
		}
		return c.overdue != 0 && c.overdue <= n.now
	})
	// One look takes time for all calls. A look for each of them would cost the square of their number.
	n.calls.overdue = max(next, n.now+time.Duration(len(n.calls.sent)/callsPerMillisecond)*time.Millisecond)
	for _, c := range due {
		switch {
		case c.overdue > n.now: // one before it has made it begin anew
		case !c.req.Once() || c.bytes > bulkRequest:
			n.askForSign(c)
		case c.relayed:
			c.overdue = 0
			n.targetFailed(c.target)
		default:
			n.giveUpAttempt(c)
		}
	}
}

// giveUpAttempt stops waiting for the target of a write.
func (n *Node) giveUpAttempt(c *call) {
	n.calls.setAside(c)
	n.targetFailed(c.target)
	n.answer(c, noAnswer(c))
}

// setAside frees a call for another attempt. The response to this one still counts.
func (cs *calls) setAside(c *call) {
	c.silences++
	c.earlier, cs.earlier[c.sentAs] = append(c.earlier, c.sentAs), attempt{c, c.target, c.sent}
	cs.forget(c)
}

// attempt is an overdue one. Its server may only be slow, and the others out of reach.
type attempt struct {
	call   *call
	target transport.Addr
	sent   time.Duration
}

// onEarlierResponse ends a call that waits for another attempt, if an overdue one brings the outcome.
func (n *Node) onEarlierResponse(e *transport.Envelope, resp *wire.Response) {
	a, ok := n.calls.earlier[resp.ID]
	if !ok || a.target != e.From || e.Conn != 0 {
		return
	}
	n.learnClock(a.target, a.sent, resp) // on a long link all attempts are overdue until its round trip is known
	switch {
	case a.call.timer == nil:
	case resp.Code == wire.Late:
		n.endsWithoutWay(a.call, a.sent, resp.Why())
	case resp.Code == wire.OK || resp.Final:
		n.router.Prefer(a.target)
		n.noteWay(a.target, a.call.req, resp)
		n.calls.forget(a.call)
		resp.From = string(a.target)
		n.noteEpoch(a.call.req, resp)
		n.answer(a.call, resp)
	}
}

// finish drops what a call that has ended keeps from one attempt to the next.
func (cs *calls) finish(c *call) {
	cs.hearing.watched.Remove(c.watch)
	c.watch = nil
	for _, id := range c.earlier {
		delete(cs.earlier, id)
	}
}

// askForSign moves a read, a renewal or a large write away from a server that gives no sign of life. One that is only
// busy with a long request or response keeps it. A page of a list is nowhere else, so its client hears that.
func (n *Node) askForSign(c *call) {
	sentAs, wait := c.sentAs, max(promptly, (n.now-c.sent)/4)+n.clock.RoundTrip(c.target)
	n.overdueIn(c, 2*wait)
	sign := &call{req: &wire.Request{Procedure: &wire.WhoAreYou{}}, deadline: n.now + wait}
	if n.server != nil && !n.isDetour(c.target, c.req) {
		sign.req.Datacenter = c.req.Datacenter
	}
	sign.done = func(resp *wire.Response) {
		switch {
		case resp.From != "" || n.calls.sent[sentAs] != c:
		case c.req.Once():
			n.giveUpAttempt(c)
		case c.req.At != "":
			n.calls.forget(c)
			n.answer(c, noAnswer(c))
		case n.target(c) != c.target:
			n.calls.setAside(c)
			n.sendAgain(c)
		}
		if resp.From == "" && n.server == nil && !n.calls.seeking {
			n.seekServer(n.router.Len() - 1)
		}
	}
	n.sendOn(sign, c.target)
}

// seekServer tries up to so many servers in turn, until one responds. Calls alone would take long to find it: a
// blocking read is overdue only after its wait, and its client may give up before.
func (n *Node) seekServer(tries int) {
	target := n.router.Pick(n.now)
	if n.calls.seeking = tries > 0 && target != ""; !n.calls.seeking {
		return
	}
	n.askAt(target, &wire.WhoAreYou{}, 2*promptly+n.clock.RoundTrip(target), func(resp *wire.Response) {
		if n.calls.seeking = false; resp.From == "" {
			n.seekServer(tries - 1)
		}
	})
}

// targetFailed puts a server that did not answer, or could not, behind the others.
func (n *Node) targetFailed(a transport.Addr) {
	n.router.Failed(a)
	n.remotes.Failed(n.now, a)
	n.prober.Failed(n.now, a)
	if n.server != nil && n.server.detour.via == a {
		n.server.detour.via = ""
	}
	for _, lost := range n.router.Probes(n.now, a) {
		n.probe(lost, "", func(*wire.Response) {})
	}
}

// probe tests the link to a server of a datacenter. The router learns the result as from any other call.
func (n *Node) probe(server transport.Addr, dc string, done func(*wire.Response)) {
	req := &wire.Request{Datacenter: dc, Procedure: &wire.WhoAreYou{}}
	n.sendOn(&call{req: req, deadline: n.now + servedFor, done: done}, server)
}

// sendAgain repeats a call that changed nothing at its first target. If that had it for long, the call may wait for a
// leader as long as a new one. Otherwise its time goes on: a client agent may still believe in servers that are gone.
func (n *Node) sendAgain(c *call) {
	if n.server != nil && n.forOtherDatacenter(c.req) && n.now < c.hold {
		n.sendToNextRemote(c)
		return
	}
	if n.now-c.sent > servedFor {
		n.renewHold(c)
	}
	n.holdAndRetry(c)
}

// onPeerLost reacts to a server that cannot be reached.
func (n *Node) onPeerLost(ev transport.Event) {
	if n.server == nil {
		n.router.Lost(ev.Peer)
	}
	n.targetFailed(ev.Peer)
	n.clock.Forget(ev.Peer)
	if n.server != nil {
		n.server.onPeerLost(ev)
	}
	if ev.Class != transport.RPC {
		return
	}
	n.remotes.Lost(ev.Peer)
	unsent := unsentIDs(ev.Unsent)
	for _, id := range slices.Sorted(maps.Keys(unsent)) {
		if a, ok := n.calls.earlier[id]; ok && a.call.timer != nil && n.server != nil && n.forOtherDatacenter(a.call.req) {
			n.endsWithoutWay(a.call, a.sent, wire.ReasonNoPath)
		}
	}
	for _, c := range n.calls.sentWhere(func(c *call) bool { return c.target == ev.Peer }) {
		again := unsent[c.sentAs]
		n.calls.forget(c)
		if !again && c.req.Once() {
			n.answer(c, unknown("lost the connection to "+string(ev.Peer)))
			continue
		}
		n.sendAgain(c)
	}
}

// askOthersThan stops waiting for servers that have failed, and asks others instead. If a machine or the network is
// gone, connections may seem healthy for minutes. A write keeps waiting until it is overdue.
func (n *Node) askOthersThan(events []swim.Event) {
	for _, ev := range events {
		if info, ok := serverAt(ev.Member); ok && ev.Type == swim.EventFailed {
			n.targetFailed(info.Addr)
			n.recall(func(c *call) bool { return c.target == info.Addr })
		}
	}
}

// recall routes some of the sent calls again, except for writes.
func (n *Node) recall(which func(*call) bool) {
	for _, c := range n.calls.sentWhere(func(c *call) bool { return !c.req.Once() && which(c) }) {
		n.calls.forget(c)
		n.sendAgain(c)
	}
}

// unsentIDs are the numbers of the requests in payloads that never left this machine.
func unsentIDs(payloads [][]byte) map[uint64]bool {
	ids := map[uint64]bool{}
	for _, p := range payloads {
		if len(p) > 0 && p[0] == rpcRequest {
			if id, ok := wire.RequestID(p[1:]); ok {
				ids[id] = true
			}
		}
	}
	return ids
}

// sentWhere lists some of the calls that wait for a response, in the order they were sent.
func (cs *calls) sentWhere(so func(*call) bool) (out []*call) {
	for _, c := range cs.sent {
		if so(c) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b *call) int { return cmp.Compare(a.sentAs, b.sentAs) })
	return out
}
