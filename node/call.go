package node

import (
	"cmp"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/prng"
	"concord/internal/tick"
	"concord/transport"
	"concord/wire"
)

// call is a request on its way: it waits for a leader, was sent on to another node, or is served here.
type call struct {
	origin   Origin
	done     func(*wire.Response) // of a request that this node makes for itself
	req      *wire.Request
	write    wire.Write    // in place of that of req
	arrived  time.Duration // by elapsed
	until    time.Duration // when a relayed write comes too late, by elapsed; 0: never
	deadline time.Duration
	hold     time.Duration // how long it may wait for a leader
	blocked  time.Duration // until when a blocking read waits for a change
	term     uint64        // in which this server decided it as the leader; 0: it did not
	onBehalf *call         // the write that such a command completes, or nil
	repeats  []*call       // attempts of the same write, which wait for this one

	sentAs   uint64 // the number under which it was sent on to target, or 0
	target   transport.Addr
	sent     time.Duration // when
	overdue  time.Duration // when the response is; 0: never
	bytes    int           // of the command, which may be on their way
	timer    *tick.Item[*call]
	tries    int           // at servers of another datacenter
	silences int           // how many targets gave no response
	sure     time.Duration // when it is clear that its client is still there; 0: it is
	noWay    time.Duration // see endsWithoutWay
	doubt    string        // why an earlier attempt may have been applied; empty: none was
	parkedIn string        // wire.Response.Parked
	earlier  []uint64      // the numbers of its overdue attempts
	trail    *trail

	watch    *tick.Item[*call] // see watchSilence
	heard    time.Duration     // when the watch began, or a server was last heard
	asked    time.Duration     // when it first asked for a sign of life after that; 0: it has not
	pathless bool              // see notePathless
	failed   bool              // the watch has answered it

	rehearsed  *catalog.Rehearsed // see proposals.enqueue, as for rehearsing
	rehearsing bool

	relayed    bool // its client asked another agent
	abandoned  bool // its client no longer waits
	running    bool // see dedup
	short      bool // the next attempt may leave out a long command
	wasLate    bool // a target has said so
	leaderless bool // a target had no leader
	atHome     bool // this server found that its command belongs in this datacenter
	toPrimary  bool // or that it belongs in the primary
	screened   bool // see reverts.screens
}

// calls are the requests that wait for another node, or for a leader.
type calls struct {
	last    uint64
	ids     *prng.Rand // draws those of writes
	sent    map[uint64]*call
	bytes   int                // of their commands
	earlier map[uint64]attempt // overdue ones, whose outcome still counts
	held    []*call
	retry   time.Duration // when to try the held ones again, whatever happens
	overdue time.Duration // when to look for calls without a response
	queue   tick.Queue[*call]
	local   map[uint64]*call // those of callers on this machine, by token
	parking parking
	hearing hearing
	seeking bool // see seekServer
}

// retryInterval is the pause before a request is tried again that came to a server that does not lead.
const retryInterval = 50 * time.Millisecond

// servedFor is how long a server has a call that it serves. It is longer than the opening of a connection may take.
const servedFor = 5 * time.Second

// maxHops ends a request that goes in circles. The longest way is client agent, server, leader. A request for another
// datacenter makes one more hop, from a server of one to a server of the other.
const maxHops = 2

// hopShare: each forwarder gives the next hop 1/16 less time, so that it can report a silent server before its own
// caller gives up on it.
const hopShare = 16

func hopsLeft(req *wire.Request) bool {
	if req.Datacenter != "" {
		return req.Hops <= maxHops
	}
	return req.Hops < maxHops
}

// newCalls begins to number requests at a random place. So an answer to an earlier life of this node never looks like
// one to a new request.
func newCalls(rng *prng.Rand) *calls {
	return &calls{last: rng.Uint64(), sent: map[uint64]*call{}, retry: never, overdue: never, local: map[uint64]*call{},
		earlier: map[uint64]attempt{}, ids: rng.Fork("writes"),
		parking: parking{writes: map[parkedAs]parked{}, sweep: never},
		hearing: hearing{remote: map[string]time.Duration{}, asking: map[[2]string]bool{}}}
}

func (cs *calls) nextDeadline() time.Duration {
	return min(cs.queue.Next(), cs.retry, cs.overdue, cs.parking.sweep, cs.hearing.watched.Next())
}

// cancel forgets a request whose caller no longer waits.
func (cs *calls) cancel(token uint64) {
	if c := cs.local[token]; c != nil {
		cs.forget(c)
		delete(cs.local, token)
		cs.finish(c)
		c.abandoned = true
	}
}

// forget removes a call from wherever it waits.
func (cs *calls) forget(c *call) {
	cs.queue.Remove(c.timer)
	c.timer = nil
	if c.sentAs != 0 {
		delete(cs.sent, c.sentAs)
		c.sentAs, cs.bytes = 0, cs.bytes-c.bytes
	}
	if i := slices.Index(cs.held, c); i >= 0 {
		cs.held = slices.Delete(cs.held, i, i+1)
	}
	if c.origin.Token != 0 && !c.req.Once() {
		delete(cs.local, c.origin.Token)
	}
}

func (cs *calls) wait(c *call, until time.Duration) {
	c.timer = cs.queue.Add(until, c)
	if c.origin.Token != 0 && !c.req.Once() {
		cs.local[c.origin.Token] = c
	}
}

// startCall takes a request, whatever its origin.
func (n *Node) startCall(o Origin, req *wire.Request) {
	n.start(&call{origin: o, req: req, relayed: o.Peer != ""})
}

// ask makes a request by this node itself.
func (n *Node) ask(req *wire.Request, done func(*wire.Response)) {
	n.sign(&req.Origin, false)
	n.start(&call{done: done, req: req})
}

// askAt asks a certain server, which need not be the leader.
func (n *Node) askAt(server transport.Addr, p wire.Procedure, timeout time.Duration, done func(*wire.Response)) {
	n.sendOn(&call{done: done, req: &wire.Request{Procedure: p}, deadline: n.now + timeout}, server)
}

func (n *Node) start(c *call) {
	c.req = n.inEpoch(c.req)
	c.trail = n.newTrail(c.req)
	timeout := c.req.Timeout
	if timeout <= 0 {
		timeout = n.cfg.RequestTimeout
	}
	if wait := waitOf(c.req); wait != nil {
		c.blocked = n.now + *wait
		timeout += *wait
	}
	c.write, c.arrived, c.deadline = c.req.Write, n.elapsed(), n.now+timeout
	if c.origin.Peer != "" {
		n.receiveWrite(c)
	}
	if c.origin.Token != 0 && c.req.Once() { // until it is answered: it may be retried from anywhere
		n.calls.local[c.origin.Token] = c
	}
	n.identify(c)
	n.watchSilence(c)
	n.renewHold(c)
	if c.origin.Peer != "" && asksForSecret(c.req) {
		n.answer(c, &wire.Response{Code: wire.Denied, Err: "Permission denied: only a server itself may read that"})
		return
	}
	if c.origin.Peer != "" && n.cfg.Admit != nil {
		if resp := n.cfg.Admit(c.req); resp != nil {
			n.answer(c, resp)
			return
		}
	}
	if n.calls.queue.Len() >= n.cfg.MaxRequests {
		n.answer(c, busy())
		return
	}
	if n.server == nil || !n.cfg.copiesACLs() || !n.server.guests.awaitToken(c) {
		n.proceed(c)
	}
}

// proceed sends a call where it belongs, once this server knows its token or asked for it.
func (n *Node) proceed(c *call) {
	switch {
	case n.server == nil:
		n.route(c)
	case n.forOtherDatacenter(c.req):
		n.server.routeAbroad(c)
	case !n.server.sendHome(c):
		n.route(c)
	}
}

// waitOf is how long a request waits for a change; nil: it does not wait.
func waitOf(req *wire.Request) *time.Duration {
	switch {
	case req.Read != nil && req.Read.MinIndex > 0:
		return &req.Read.Wait
	case req.Seen != 0:
		return &req.Wait
	}
	return nil
}

func refused(why string) *wire.Response { return &wire.Response{Code: wire.Refused, Err: why} }

func emptyRequest() *wire.Response {
	return &wire.Response{Code: wire.Refused, Reason: wire.ReasonEmptyRequest, Err: wire.NothingAsked}
}

func busy() *wire.Response {
	return &wire.Response{Code: wire.Busy, Err: "too many requests are in flight, try again"}
}

// route serves the call here, sends it to a node that can serve it, or holds it until there is one.
func (n *Node) route(c *call) {
	if n.stopRunning(c); c.abandoned {
		return
	}
	if c.write.HasID() && n.server != nil && n.server.leads() && !n.forOtherDatacenter(c.req) && n.server.dedup.takes(c) {
		return
	}
	if !n.inTime(c) {
		return
	}
	if c.term != 0 && !n.server.leadsIn(c.term) { // the next leader decides for itself
		n.answer(c, leadershipLost())
		return
	}
	if err := n.allCanRead(c.req); err != nil {
		n.answer(c, &wire.Response{Code: wire.Refused, Reason: wire.ReasonNoHistory, Err: err.Error()})
		return
	}
	if n.server != nil && n.forOtherDatacenter(c.req) {
		n.sendToDatacenter(c)
		return
	}
	if n.server != nil && n.server.serves(c) && !n.forOneServer(c.req) {
		n.server.serve(c)
		return
	}
	if !hopsLeft(c.req) || c.req.Once() && !c.write.HasID() && n.fromServer(c) {
		n.answer(c, &wire.Response{Code: wire.NotLeader, Err: "this server is not the leader"})
		return
	}
	if c.req.Procedure != nil && procedureOf(c.req).at == atReceiver {
		n.answer(c, refused("this agent is not a server"))
		return
	}
	if n.server != nil && asksForSecret(c.req) { // no other server would tell
		n.holdAndRetry(c)
		return
	}
	target := cmp.Or(transport.Addr(c.req.At), n.target(c))
	if n.cfg.FaultPoints.Fire("node/hold-request") {
		target = ""
		n.calls.retry = min(n.calls.retry, n.now+retryInterval)
	}
	if target == "" || target == n.cfg.RPCAddr {
		n.hold(c)
		return
	}
	if n.server == nil || !n.server.proposals.reverts.screens(c) {
		n.sendOn(c, target)
	}
}

// target is the node for a request that is not served here.
func (n *Node) target(c *call) transport.Addr {
	if n.server != nil {
		return n.server.detour.target(c)
	}
	return n.router.Pick(n.now)
}

func (n *Node) sendOn(c *call, target transport.Addr) {
	if c.write.HasID() && !n.knowIDs(c) {
		n.withoutID(c)
		return
	}
	c.trail.end("route", n.now)
	n.calls.last++
	c.sentAs, c.target, c.sent = n.calls.last, target, n.now
	n.calls.sent[c.sentAs] = c
	n.calls.wait(c, c.deadline)
	req := *c.req
	req.ID, req.Hops = c.sentAs, c.req.Hops+1
	req.Timeout = c.deadline - max(n.now, c.blocked)
	req.Timeout -= req.Timeout / hopShare
	if req.Once() {
		n.prepareWrite(c, &req)
	}
	if c.bytes = len(req.Command); c.parkedIn != "" { // it may have another link before it
		c.bytes = len(c.req.Command)
	}
	n.calls.bytes += c.bytes
	n.expectResponse(c)
	req.Read = n.passOn(req.Read)
	if wait := waitOf(&req); wait != nil {
		*wait = max(0, c.blocked-n.now)
	}
	n.sendRequest(target, &req)
}

func (n *Node) sendRequest(to transport.Addr, req *wire.Request) {
	detour := n.isDetour(to, req)
	if req.Cluster = n.clusterFor(req); detour {
		req.Cluster = string(n.identity.Cluster)
	}
	abroad := n.server != nil && n.forOtherDatacenter(req) && !detour // a client agent sends it to a server of its own
	n.sign(&req.Origin, abroad)
	e := transport.Envelope{To: to, Class: transport.RPC, Payload: wire.AppendRequest([]byte{rpcRequest}, req)}
	e.Lane = requestLane(req, len(e.Payload))
	if abroad {
		e.Datacenter = req.Datacenter
	}
	n.env.Send(e)
}

func (n *Node) expireCalls() {
	n.retryOverdue()
	n.checkSilences()
	n.calls.parking.expire(n.now)
	if n.calls.retry <= n.now {
		n.releaseHeld()
	}
	for {
		c, due := n.calls.queue.Due(n.now)
		if !due {
			return
		}
		sent := c.sentAs != 0
		n.calls.forget(c)
		if !sent {
			n.answer(c, n.noServer(c))
			continue
		}
		n.targetFailed(c.target)
		n.answer(c, noAnswer(c))
	}
}

// noAnswer is for a call whose target has been silent for too long.
func noAnswer(c *call) *wire.Response {
	why := "no response from " + string(c.target) + " in time"
	if c.req.Once() {
		return unknown(why)
	}
	return &wire.Response{Code: wire.Failed, Err: why}
}

// The first byte of an RPC payload says what follows.
const (
	rpcRequest  = 1
	rpcResponse = 2
)

func (n *Node) onRPC(e transport.Envelope) {
	if len(e.Payload) == 0 {
		return
	}
	var err error
	switch e.Payload[0] {
	case rpcRequest:
		var req wire.Request
		if req, err = wire.DecodeRequest(e.Payload[1:]); err == nil {
			if n.refusesRequest(Origin{Peer: e.From, Conn: e.Conn, ID: req.ID}, &req) {
				return
			}
			boundTimes(&req)
			if e.Sender.Node != "" {
				req.Agent = e.Sender.Node
			}
			n.attribute(&req, &e)
			from := Origin{Peer: e.From, Conn: e.Conn, ID: req.ID, Client: e.Sender.Client, Remote: e.Sender.Remote}
			if n.cfg.Meter != nil {
				from.Meter = n.cfg.Meter(&req)
			}
			n.startCall(from, &req)
			return
		}
	case rpcResponse:
		var resp wire.Response
		if resp, err = wire.DecodeResponse(e.Payload[1:]); err == nil {
			n.onResponse(&e, &resp)
			return
		}
	}
	n.log(Warn, "rpc", "dropped a malformed message", "from", string(e.From), "error", err)
}

// onResponse takes an answer. It counts only if it came over a connection that this node opened to the node that it
// asked.
func (n *Node) onResponse(e *transport.Envelope, resp *wire.Response) {
	if e.Conn == 0 {
		n.hear(e.From)
	}
	n.onEarlierResponse(e, resp)
	c, from := n.calls.sent[resp.ID], e.From
	if c == nil || c.target != from || e.Conn != 0 {
		return // it is too late, or nobody asked
	}
	n.calls.forget(c)
	resp.From = string(from)
	n.noteEpoch(c.req, resp)
	n.noteWay(from, c.req, resp)
	c.trail.nest(resp.Trace, n.now)
	n.learnClock(from, c.sent, resp)
	if resp.Code == wire.NotLeader || resp.Code == wire.NoLeader {
		n.targetFailed(from) // another server may know more
		c.leaderless = resp.Why() == wire.ReasonNoLeader
	}
	n.follow(c, resp)
}

// follow does what the response to an attempt calls for.
func (n *Node) follow(c *call, resp *wire.Response) {
	switch {
	case resp.Code == wire.Late:
		n.sendInTime(c, resp)
	case resp.Code == wire.Missing && c.req.Command != nil:
		c.short, c.parkedIn = false, ""
		n.route(c)
	case resp.Why() == wire.ReasonEmptyRequest && c.write.HasID():
		n.withoutID(c)
	case resp.Code == wire.Refused && n.server != nil && !n.forOtherDatacenter(c.req):
		n.answer(c, n.server.explainRefusal(c.req.Command, resp))
	case resp.Code == wire.NotLeader && n.now < c.hold:
		n.sendAgain(c)
	case resp.Code == wire.NotLeader && c.leaderless:
		n.answer(c, noLeader())
	default:
		n.answer(c, resp)
	}
}

// answer ends a call, unless it is a write that can be retried.
func (n *Node) answer(c *call, resp *wire.Response) {
	n.stopRunning(c)
	if !c.failed && !n.retried(c, resp) {
		n.reply(c, resp)
	}
}

// reply gives a call's origin the response.
func (n *Node) reply(c *call, resp *wire.Response) {
	n.calls.finish(c)
	resp = c.trail.on(inDoubt(c, resp))
	switch {
	case c.done != nil:
		c.done(resp)
	case c.origin.Token != 0:
		delete(n.calls.local, c.origin.Token)
		n.env.Reply(c.origin.Token, resp)
	case c.origin.Peer != "":
		told := *resp
		if c.until != 0 {
			told.Now, told.Took = n.elapsed(), n.elapsed()-c.arrived
		}
		n.env.Send(ResponseEnvelope(c.origin, &told))
	}
}

// ResponseEnvelope is the answer to a request from another node.
func ResponseEnvelope(o Origin, resp *wire.Response) transport.Envelope {
	r := *resp
	r.ID = o.ID
	payload := wire.AppendResponse([]byte{rpcResponse}, &r)
	if o.Meter != nil {
		o.Meter.Responded(resp, len(payload))
	}
	return transport.Envelope{To: o.Peer, Conn: o.Conn, Class: transport.RPC, Payload: payload}
}
