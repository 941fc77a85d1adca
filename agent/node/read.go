package node

import (
	"maps"
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
	"concord/raft"
)

// reads are the reads that wait until they may be served.
type reads struct {
	s        *server
	confirm  tickets[*parkedRead]     // wait for Raft to confirm leadership, by ReadIndex number
	applying []*parkedRead            // wait until an index is applied
	internal tickets[func(*ReadTask)] // what happens with the answers to reads of this server itself

	timers       tick.Queue[*parkedRead]
	tokens       map[uint64]*parkedRead // those of callers on this machine
	forwardUntil time.Duration          // until then a follower sends reads to the leader
}

// newReads begins to number reads at a random place. So the leader's response to an earlier life of this server never
// confirms a new read.
func newReads(s *server) *reads {
	rs := &reads{s: s, tokens: map[uint64]*parkedRead{}}
	rs.confirm.last = s.n.rng.Fork("reads").Uint64() >> 2
	return rs
}

// serve finds the index that the state must have reached before the call may be answered.
func (rs *reads) serve(c *call) {
	s, r := rs.s, c.Req.Read
	if r.Consistency == wire.Stale && s.stateCounts() {
		rs.run(c)
		return
	}
	if r.Consistency == wire.Stale && !s.leads() {
		s.n.calls.Respond(c, forward.NoLeader()) // the state has not caught up
		return
	}
	rs.readIndex(c, rs.run)
}

// readIndex goes on with a call when a quorum has confirmed the leader, and the state has all that was committed before
// now. The leader's lease would not do, because it holds only if no clock has stopped.
func (rs *reads) readIndex(c *call, then func(*call)) {
	s := rs.s
	p := rs.park(c, rs.giveUpAt(c, s.n.cfg.Raft.ElectionTimeout), then)
	p.ticket = rs.confirm.add(p)
	s.raft.ReadIndex(s.n.now, p.ticket)
}

func (rs *reads) onReadState(r raft.ReadState) {
	p := rs.confirm.take(r.ID)
	if p == nil {
		return
	}
	if c := rs.unpark(p); r.Err != nil {
		rs.s.n.calls.Retry(c)
	} else {
		rs.from(c, r.Index, rs.giveUpAt(c, rs.s.n.cfg.Raft.HeartbeatInterval), p.then)
	}
}

// from goes on with a call once an index is applied, unless that takes too long.
func (rs *reads) from(c *call, index uint64, until time.Duration, then func(*call)) {
	if index > rs.s.applied {
		p := rs.park(c, until, then)
		p.index, rs.applying = index, append(rs.applying, p)
		return
	}
	then(c)
}

// release runs the reads that waited for an index that has now been applied.
func (rs *reads) release() {
	waiting := rs.applying
	rs.applying = nil
	for _, p := range waiting {
		switch {
		case p.call == nil:
		case p.index > rs.s.applied:
			rs.applying = append(rs.applying, p)
		default:
			p.then(rs.unpark(p))
		}
	}
}

// reroute sends the reads that wait to the next leader.
func (rs *reads) reroute() {
	waiting := rs.applying
	rs.applying = nil
	for _, id := range slices.Sorted(maps.Keys(rs.confirm.waiting)) {
		waiting = append(waiting, rs.confirm.take(id))
	}
	for _, p := range waiting {
		if p.call != nil {
			rs.s.n.calls.Retry(rs.unpark(p))
		}
	}
}

// run answers the call from the present state, or parks it if it blocks.
func (rs *reads) run(c *call) {
	s := rs.s
	if c.Abandoned() {
		return
	}
	if c.Req.Read.MinIndex > 0 && len(catalog.Topics(c.Req.Read.Query)) > 0 { // without topics nothing would wake it
		s.watches.add(c)
		return
	}
	if c.Done != nil {
		rs.own(s.n.Client(c.Req), c.Req.Read.Query, func(t *ReadTask) {
			resp := *t.Response
			s.stamp(c, &resp)
			c.Done(&resp)
		})
		return
	}
	resp := &wire.Response{}
	s.stamp(c, resp)
	c.Trail.End("agree", s.n.now)
	resp = c.Trail.On(resp)
	s.n.calls.Delivered(c)
	s.n.env.Read(ReadTask{To: c.Origin, Query: c.Req.Read.Query, Copy: c.Req.Read.Copy, Client: s.n.Client(c.Req),
		Time: s.n.wall, Response: resp, Queue: queueOf(c.Req.Read), For: readerOf(c.Req), Deadline: c.Deadline})
}

func readerOf(req *wire.Request) Reader {
	return Reader{req.Origin.Agent, req.Origin.Address, req.Token}
}

// queueOf is the queue for a read of another agent.
func queueOf(r *wire.Read) ReadQueue {
	if _, rights := r.Query.(*catalog.RightsQuery); rights || r.ForWrite {
		return AgentReads
	}
	return ClientReads
}

// stamp adds the facts about the server to the response: its index, the leader, and how old the state may be.
func (s *server) stamp(c *call, resp *wire.Response) {
	resp.Consistency = c.Req.Read.Consistency
	resp.KnownLeader = s.leader != ""
	resp.Leader = string(s.leaderAddr())
	if c.Req.Read.Consistency == wire.Stale {
		resp.LastContact = s.stateAge()
	}
	if resp.Code == wire.OK && s.isIncomplete() {
		resp.Reason = wire.ReasonIncomplete
	}
}

// own answers a query to this server itself, with what a client may see; nil: everything.
func (rs *reads) own(client *catalog.Client, q catalog.Query, then func(*ReadTask)) {
	queue := OwnReads
	// A heavy query takes turns with the lists of clients, and would hold a reader meanwhile.
	if catalog.EffortOf(q) == catalog.Heavy {
		queue = ClientReads
	}
	rs.ownTask(ReadTask{Query: q, Client: client, Queue: queue}, then)
}

func (rs *reads) ownTask(t ReadTask, then func(*ReadTask)) {
	t.Internal, t.Time, t.Response = rs.internal.add(then), rs.s.n.wall, &wire.Response{}
	rs.s.n.env.Read(t)
}

func (rs *reads) onOwn(t *ReadTask) {
	if then := rs.internal.take(t.Internal); then != nil {
		then(t)
	}
}
