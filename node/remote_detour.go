package node

import (
	"concord/transport"
	"concord/wire"
)

// A server that reaches no server of another datacenter sends its calls through another server of its own, as a client
// agent does. So a secondary replicates as long as one of its servers has a link to the primary.

// wayTo is the next hop of a call for a server of another datacenter.
func (n *Node) wayTo(target transport.Addr, c *call) transport.Addr {
	dc := c.req.Datacenter
	if n.router.Len() < 2 {
		return target
	}
	if n.remotes.Unreachable(dc) && c.req.Hops < maxHops && !n.fromServer(c) {
		n.router.Pick(n.now) // it may shuffle
		n.router.Failed(n.cfg.RPCAddr)
		target = n.router.Pick(n.now)
	}
	for _, addr := range n.remotes.Probes(n.now, dc) {
		if addr != target { // the failure of a probe would leave the outcome of a write unknown
			n.probe(addr, dc, func(*wire.Response) {})
		}
	}
	return target
}

// isDetour tells whether a server sends a request for another datacenter to one of its own.
func (n *Node) isDetour(to transport.Addr, req *wire.Request) bool {
	return n.server != nil && n.forOtherDatacenter(req) && n.router.Has(to)
}

// noteWay takes in what a response shows about links and detours.
func (n *Node) noteWay(from transport.Addr, req *wire.Request, resp *wire.Response) {
	n.router.Responded(from)
	n.remotes.Responded(from)
	if resp.Why() == wire.ReasonNoPath && n.isDetour(from, req) {
		n.router.Failed(from)
	}
}
