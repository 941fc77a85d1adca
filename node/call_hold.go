package node

import "concord/wire"

// hold keeps a call until there is a leader, as Consul does for rpc_hold_timeout.
func (n *Node) hold(c *call) {
	n.stopRunning(c)
	until, left := c.hold, c.arrived+promptly-n.elapsed()
	if n.server == nil {
		until = min(until, n.router.WaitUntil(n.cfg.HoldTimeout))
	}
	if n.sendsBack(c) && (c.blocked == 0 || left > 0) {
		until = min(until, n.now+left)
	}
	if n.now >= until {
		n.answer(c, n.noServer(c))
		return
	}
	if c.until != 0 {
		until = min(until, n.now+c.until-n.elapsed())
	}
	n.calls.wait(c, until)
	n.calls.held = append(n.calls.held, c)
}

// sendsBack tells whether another agent should take its call to the next server soon, which may have a leader.
func (n *Node) sendsBack(c *call) bool {
	return c.relayed && n.server != nil && n.server.detour.cutOff() && !n.forOtherDatacenter(c.req) && n.now < c.hold
}

// stopRunning notes that the leader does not work on a write any more.
func (n *Node) stopRunning(c *call) {
	if c.running {
		n.server.dedup.end(c)
	}
}

// renewHold gives a call the whole time to wait for a leader.
func (n *Node) renewHold(c *call) { c.hold = min(c.deadline, n.now+n.cfg.HoldTimeout) }

// tryAgain holds a call that did not find the leader where it looked. If the call was served for a while before, it may
// wait its whole time again.
func (n *Node) tryAgain(c *call) {
	if c.blocked != 0 {
		n.renewHold(c)
	}
	n.holdAndRetry(c)
}

// holdAndRetry holds a call for the rest of its time, and tries it again soon.
func (n *Node) holdAndRetry(c *call) {
	n.hold(c)
	n.calls.retry = min(n.calls.retry, n.now+retryInterval)
}

// noServer is the answer to a call that no node could serve.
func (n *Node) noServer(c *call) *wire.Response {
	if n.sendsBack(c) {
		return &wire.Response{Code: wire.NotLeader, Reason: wire.ReasonNoLeader, Err: noLeader().Err}
	}
	if n.late(c) {
		return n.tooLate(c)
	}
	if n.server != nil && n.forOtherDatacenter(c.req) && !c.leaderless {
		return noPath()
	}
	if n.server == nil && n.target(c) == "" {
		return &wire.Response{Code: wire.Failed, Err: "No known Consul servers"}
	}
	return noLeader()
}

func noLeader() *wire.Response {
	return &wire.Response{Code: wire.NoLeader, Reason: wire.ReasonNoLeader, Err: "No cluster leader"}
}

// releaseHeld tries the held calls again.
func (n *Node) releaseHeld() {
	n.calls.retry = never
	held := n.calls.held
	n.calls.held = nil
	for _, c := range held {
		n.calls.forget(c)
		n.route(c)
	}
}
