package node

import (
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

type (
	// call is a request from its arrival at this node until its response. Package forward decides where it goes.
	call = forward.Call
	// Origin says where a request came from.
	Origin = forward.Origin
	// Meter counts the response to another node's request.
	Meter = forward.Meter
)

// ask makes a request by this node itself.
func (n *Node) ask(req *wire.Request, done func(*wire.Response)) {
	n.origins.sign(&req.Origin, false)
	n.start(&call{Done: done, Req: req})
}

// askAt asks a certain server, which need not be the leader.
func (n *Node) askAt(server transport.Addr, p wire.Procedure, timeout time.Duration, done func(*wire.Response)) {
	n.calls.Ask(server, &wire.Request{Procedure: p}, timeout, done)
}

// start takes in a new call, whatever its origin.
func (n *Node) start(c *call) {
	c.Req = n.epochs.withCluster(c.Req)
	if c.Req.Task != 0 {
		n.server.bindToTask(c)
	}
	n.calls.Accept(c)
	if c.Origin.Peer != "" && asksForSecret(c.Req) {
		n.calls.Respond(c, &wire.Response{Code: wire.Denied, Err: "Permission denied: only a server itself may read that"})
		return
	}
	if c.Origin.Peer != "" && n.cfg.Admit != nil {
		if resp := n.cfg.Admit(c.Req); resp != nil {
			n.calls.Respond(c, resp)
			return
		}
	}
	switch {
	case standsForReads(c.Req) && !n.forOtherDatacenter(c.Req): // it takes no room, and lets readers leave a full relay
		n.calls.Route(c)
	case n.calls.Len() >= n.cfg.MaxRequests:
		n.calls.Respond(c, busy())
	case n.server == nil:
		n.calls.Route(c)
	case c.Req.Task != 0 && c.Term == 0:
		n.calls.Respond(c, refused("the procedure of this command has ended"))
	case !n.cfg.copiesACLs() || !n.server.lookups.awaitToken(c):
		n.server.proceed(c)
	}
}

// proceed chooses the datacenter of a call and routes it, once this server knows its token or has asked for it.
func (s *server) proceed(c *call) {
	switch {
	case s.n.forOtherDatacenter(c.Req):
		s.routeAbroad(c)
	case !s.sendHome(c):
		s.n.calls.Route(c)
	}
}

func refused(why string) *wire.Response { return &wire.Response{Code: wire.Refused, Err: why} }

// afterFirstStep is the response to a write whose first step was applied, given that to its last step. A refusal would
// tell the client that nothing has changed.
func afterFirstStep(last *wire.Response) *wire.Response {
	if last.Code == wire.OK || last.Code == wire.Unknown {
		return last
	}
	return final(forward.Unknown("the leader has completed only the first step"))
}

func busy() *wire.Response {
	return &wire.Response{Code: wire.Busy, Err: "too many requests are in flight, try again"}
}

// The first byte of an RPC payload says what follows.
const (
	rpcRequest  = 1
	rpcResponse = 2
)

func (n *Node) onRPC(e transport.Envelope) {
	switch {
	case len(e.Payload) == 0:
	case e.Payload[0] == rpcRequest:
		n.onPeerRequest(&e)
	case e.Payload[0] != rpcResponse:
		n.log(Warn, "rpc", "dropped a message that is neither a request nor a response", "from", string(e.From))
	default:
		if e.Conn == 0 { // over a connection that another node has opened, anybody could claim to be the server
			n.onPeerResponse(&e)
		}
	}
}

func (n *Node) onPeerRequest(e *transport.Envelope) {
	req, err := wire.DecodeRequest(e.Payload[1:])
	if err != nil {
		n.refuseUndecodable(e, err)
		return
	}
	if len(req.Canceled) > 0 {
		n.onPeerCancel(e, &req)
		return
	}
	if n.identity.refusesRequest(Origin{Peer: e.From, Conn: e.Conn, ID: req.ID}, &req) {
		return
	}
	boundTimes(&req)
	if e.Sender.Node != "" {
		req.Agent = e.Sender.Node
	}
	n.origins.attribute(n.now, &req, e)
	if req.Read != nil && n.server != nil && !n.forOtherDatacenter(&req) {
		n.server.started.checkCopy(n.now, req.Read)
	}
	from := Origin{Peer: e.From, Conn: e.Conn, ID: req.ID, Client: e.Sender.Client, Remote: e.Sender.Remote,
		AsksCluster: req.Cluster == "" && !asksWhoOnly(&req), Early: n.server != nil && n.Cluster() == ""}
	if n.cfg.Meter != nil {
		from.Meter = n.cfg.Meter(&req)
	}
	n.start(&call{Origin: from, Req: &req})
}

func (n *Node) onPeerResponse(e *transport.Envelope) {
	resp, err := wire.DecodeResponse(e.Payload[1:])
	if err != nil {
		n.failUndecodable(e, err)
		return
	}
	n.identity.onServed(clusterid.ID(resp.Cluster))
	n.calls.OnResponse(e.From, &resp)
}

// onPeerLost reacts to a server that cannot be reached.
func (n *Node) onPeerLost(ev transport.Event) {
	n.calls.OnUnreachable(ev.Peer)
	if n.server != nil {
		n.server.onPeerLost(ev)
	}
	if ev.Class == transport.RPC {
		n.calls.OnPeerLost(ev.Peer, unsentIDs(ev.Unsent))
		if ev.Type == transport.Refused {
			n.calls.OnRefused(ev.Peer)
		}
	}
}

// askOthersThan takes the reads back from the servers that have just failed in gossip.
func (n *Node) askOthersThan(events []swim.Event) {
	for _, ev := range events {
		if s, ok := serverAt(ev.Member); ok && ev.Type == swim.EventFailed {
			n.calls.OnServerFailed(n.cfg.remoteAddr(s.Addr, ev.Member.Tags[tagDatacenter]))
		}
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

// ResponseEnvelope is the response to a request from another node.
func ResponseEnvelope(o Origin, resp *wire.Response) transport.Envelope {
	r := *resp
	r.ID, r.Cluster = o.ID, o.Cluster
	payload := wire.AppendResponse([]byte{rpcResponse}, &r)
	if o.Meter != nil {
		o.Meter.Responded(resp, len(payload))
	}
	return transport.Envelope{To: o.Peer, Conn: o.Conn, Class: transport.RPC, Payload: payload}
}
