package node

import (
	"cmp"
	"slices"
	"time"

	"concord/internal/tick"
	"concord/transport"
	"concord/wire"
)

// The holder of a lock steps down only when its release or renewal returns. So a write or a renewal fails once no
// server has responded for HoldTimeout, however many attempts are left. A server that is only slow still responds to
// liveness checks, and the call then has its whole time.

// hearing has what this node knows about which servers respond.
type hearing struct {
	watched tick.Queue[*call]
	local   time.Duration            // when a server of this datacenter was last heard
	remote  map[string]time.Duration // the same for other datacenters, at a server
	asking  map[[2]string]bool       // the liveness checks under way, by server and datacenter
}

// checksPerSilence is how often a call looks for signs of life before it fails.
const checksPerSilence = 4

// hear notes a response, also one that comes too late for its call.
func (n *Node) hear(from transport.Addr) {
	if h := &n.calls.hearing; n.server == nil || n.router.Has(from) {
		h.local = n.now
	} else if dc := n.remotes.DatacenterOf(from); dc != "" {
		h.remote[dc] = n.now
	}
}

// watchSilence begins to watch a write or a renewal of a client. An agent watches those of its own clients. A server
// also watches those that it relays to another datacenter, because their agents hear only this one.
func (n *Node) watchSilence(c *call) {
	_, renewal := c.req.Procedure.(*wire.RenewSession)
	if c.watch == nil && (renewal || c.req.Once()) && (c.origin.Token != 0 || c.relayed && n.forOtherDatacenter(c.req)) {
		c.heard = n.now - max(0, c.write.Age) // a retry has waited that long already
		c.watch = n.calls.hearing.watched.Add(max(n.now, c.heard+n.silenceLimit(c)/checksPerSilence), c)
	}
}

// silenceLimit is HoldTimeout, unless a server that is well could not be heard within that.
func (n *Node) silenceLimit(c *call) time.Duration {
	limit := max(n.cfg.HoldTimeout, 2*promptly, 3*n.clock.RoundTrip(c.target))
	if n.server != nil {
		limit = max(limit, 2*n.cfg.Raft.HeartbeatInterval)
	}
	if c.relayed {
		limit -= limit / hopShare
	}
	return limit
}

// notePathless takes a server's word that it found no path to the datacenter of a write. That server responds, so
// silence would not end the write. It ends as if the silence had been here.
func (n *Node) notePathless(c *call) {
	if left := c.arrived + n.silenceLimit(c) - n.elapsed(); c.watch != nil && left > 0 {
		n.calls.hearing.watched.Remove(c.watch)
		c.pathless, c.watch = true, n.calls.hearing.watched.Add(n.now+left, c)
	}
}

func (n *Node) checkSilences() {
	for {
		c, due := n.calls.hearing.watched.Due(n.now)
		if !due {
			return
		}
		if c.watch = nil; c.pathless {
			n.endInSilence(c)
		} else {
			n.checkSilence(c)
		}
	}
}

func (n *Node) checkSilence(c *call) {
	h, limit := &n.calls.hearing, n.silenceLimit(c)
	dc, heard, servers := "", h.local, n.router.All()
	switch {
	case n.server == nil:
	case n.forOtherDatacenter(c.req):
		dc = c.req.Datacenter
		if heard = h.remote[dc]; !n.isDetour(c.target, c.req) {
			servers = n.remotes.All(dc)
		}
	case n.server.leads() && n.server.otherVoters() == 0:
		heard = n.now
	}
	if heard > c.heard {
		c.heard, c.asked = heard, 0
	}
	step, first := limit/checksPerSilence, c.asked == 0
	if n.now < c.heard+step {
		c.watch = h.watched.Add(c.heard+step, c)
		return
	}
	// The servers get time to respond to a liveness check, also if this machine has stood still until now.
	c.asked = cmp.Or(c.asked, n.now)
	end := max(c.heard+limit, c.asked+step)
	if c.doubt == "" && c.sentAs != 0 && c.sent+retryInterval > end && c.req.Once() {
		end += retryInterval // its connection may be refused, and then the write has failed for certain
	}
	if n.now >= end {
		n.endInSilence(c)
		return
	}
	c.watch = h.watched.Add(min(n.now+step, end), c)
	for _, addr := range servers {
		// At first only the call's own target is asked, so that a slow cluster gets few new connections.
		if (addr == c.target || !first) && addr != n.cfg.RPCAddr {
			n.checkLiveness(addr, dc)
		}
	}
}

// checkLiveness asks for a sign of life of a datacenter, unless that is under way. On a detour, the check passes
// through the server to that datacenter.
func (n *Node) checkLiveness(server transport.Addr, dc string) {
	h, check := &n.calls.hearing, [2]string{string(server), dc}
	if h.asking[check] {
		return
	}
	h.asking[check] = true
	n.probe(server, dc, func(resp *wire.Response) {
		if delete(h.asking, check); dc != "" && resp.Code == wire.OK {
			h.remote[dc] = n.now
		}
	})
}

// endInSilence fails a call for good, wherever it waits.
func (n *Node) endInSilence(c *call) {
	resp := noAnswer(c)
	switch held := slices.Contains(n.calls.held, c); {
	case c.doubt != "":
		resp = &wire.Response{Code: wire.Unknown, Err: c.doubt}
	case held && c.pathless:
		resp = noPath()
	case held:
		resp = n.noServer(c)
	case c.sentAs == 0 && c.req.Once(): // this server works on it
		resp = unknown("no response from the other servers in time")
	case c.sentAs == 0:
		resp = noLeader()
	}
	resp.Final = resp.Code == wire.Unknown // so that the agent of a relayed write does not retry it
	if c.sentAs != 0 {
		n.targetFailed(c.target)
	}
	n.calls.forget(c)
	n.reply(c, resp)
	c.abandoned, c.failed = true, true // a leader may still have it among its proposals
}
