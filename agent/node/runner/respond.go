package runner

import (
	"slices"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// This file sends responses to other agents, as fast as those read them. See DESIGN.md.

// The sizes of responses, in bytes.
const (
	// A response up to tinyResponse needs no room, because a deferred read would take as much memory.
	tinyResponse = 512
	// The response to a read that does not block overtakes others up to promptResponse.
	promptResponse = 4 << 10
	// Each of the three classes has a room, so that a lookup never waits for the memory of lists.
	mediumResponse, largeResponse = 32 << 10, 1 << 20
)

// rooms bound the responses that wait in the transport.
type rooms struct {
	bySize [3]*room
	kept   *room // for responses that cannot be read again
}

func newRooms() rooms {
	return rooms{
		bySize: [...]*room{
			newRoom(roomBounds{conn: 8 << 20, shared: 16 << 20, all: 24 << 20}),
			newRoom(roomBounds{conn: 32 << 20, shared: 64 << 20, all: 96 << 20}),
			newRoom(roomBounds{conn: 64 << 20, shared: 96 << 20, all: 192 << 20}),
		},
		kept: newRoom(roomBounds{conn: 256 << 20, shared: 256 << 20, all: 320 << 20}),
	}
}

// of returns the room for a size; nil: such a response needs none.
func (all *rooms) of(size int) *room {
	switch {
	case size <= tinyResponse:
		return nil
	case size < mediumResponse:
		return all.bySize[0]
	case size < largeResponse:
		return all.bySize[1]
	}
	return all.bySize[2]
}

func (all *rooms) defers(conn uint64) bool {
	return slices.ContainsFunc(all.bySize[:], func(m *room) bool { return m.defers(conn) })
}

// responder is a transport that tells when it has written a response, as tcp.Transport does.
type responder interface {
	Respond(e transport.Envelope, done func(open bool))
}

var noRoom = &wire.Response{Code: wire.Busy, Err: "too many responses are queued, try again"}

// respond sends a response that cannot be made again: to a write, to a procedure, or to a read that was relayed.
func (r *Runner) respond(to node.Origin, resp *wire.Response) {
	// A probe with ages confirms that no response to a blocking query is under way, so it must not overtake any.
	confirms := resp.Reply != nil && len(resp.Reply.Ages) > 0
	if confirms && r.rooms.defers(to.Conn) {
		unconfirmed, reply := *resp, *resp.Reply
		unconfirmed.Reply, reply.Ages = &reply, nil
		resp, confirms = &unconfirmed, false
	}
	e := node.ResponseEnvelope(to, resp)
	if !confirms && (resp.Answer == nil || len(e.Payload) <= promptResponse) {
		e.Lane = transport.Urgent
	}
	switch {
	case resp.Answer == nil || len(e.Payload) <= tinyResponse:
		r.transmit(e, nil)
	case r.rooms.kept.claim(to.Conn, len(e.Payload)):
		r.transmit(e, r.rooms.kept)
	default:
		r.respond(to, noRoom)
	}
}

// answer reads for another agent, and responds.
func (r *Runner) answer(t node.ReadTask) {
	before := *t.Response
	r.read(&t)
	// The server keeps the state of a list in pages only for a while, and an agent asks for few pages at once.
	_, snapshot := t.Query.(*catalog.SnapshotQuery)
	if _, from := catalog.PageOf(t.Query); snapshot || from != "" {
		r.respond(t.To, t.Response)
		return
	}
	e := readEnvelope(t.To, t.Response, false)
	if m := r.rooms.of(len(e.Payload)); m == nil || m.claim(e.Conn, len(e.Payload)) {
		r.transmit(e, m)
	} else {
		r.deferRead(m, t, before, false)
	}
}

// lastTold is the response that was encoded last. Many blocking queries share a response, and its size shows whether
// there is room before it is encoded again.
type lastTold struct {
	resp *wire.Response
	size int
}

// answerBlocking responds to a blocking query of another agent.
func (r *Runner) answerBlocking(t *node.Told, last *lastTold) {
	var e transport.Envelope
	if t.Response != last.resp {
		e = readEnvelope(t.To, t.Response, true)
		*last = lastTold{t.Response, len(e.Payload)}
	}
	m := r.rooms.of(last.size)
	if m != nil && !m.claim(t.To.Conn, last.size) {
		again := *t.Read
		again.To, again.Deadline = t.To, t.Deadline
		r.deferRead(m, again, *t.Response, true)
		return
	}
	if e.Payload == nil {
		e = readEnvelope(t.To, t.Response, true)
	}
	if m != nil && len(e.Payload) != last.size { // the IDs of requests differ in length
		m.charge(e.Conn, len(e.Payload)-last.size)
	}
	r.transmit(e, m)
}

func readEnvelope(to node.Origin, resp *wire.Response, blocking bool) transport.Envelope {
	e := node.ResponseEnvelope(to, resp)
	if !blocking && len(e.Payload) <= promptResponse {
		e.Lane = transport.Urgent
	}
	return e
}

func (r *Runner) deferRead(m *room, t node.ReadTask, resp wire.Response, blocking bool) {
	resp.Answer, t.Response = nil, &resp
	if !m.add(&deferredRead{t, blocking}) {
		r.respond(t.To, noRoom)
	}
}

// answerDeferred is the worker of a room.
func (r *Runner) answerDeferred(m *room) {
	for {
		select {
		case <-r.stopped:
			return
		case <-m.wake:
		}
		if d := m.next(); d != nil {
			r.readAgain(m, d)
		}
	}
}

// readAgain responds from the present state. That has all commits of the state which the read was allowed to see, so
// the read keeps its consistency.
func (r *Runner) readAgain(turnIn *room, d *deferredRead) {
	now, wall := r.clocks()
	if now >= d.Deadline { // its agent has given up, and may have asked again
		r.respond(d.To, noRoom)
		return
	}
	if view := r.view.Load(); view != nil && d.Response.Consistency == wire.Stale {
		d.Response.LastContact = view.Age(now)
	}
	d.Time = wall // its token may have expired
	before := *d.Response
	r.read(&d.ReadTask)
	e := readEnvelope(d.To, d.Response, d.blocking)
	switch m := r.rooms.of(len(e.Payload)); {
	case m == turnIn:
		m.charge(e.Conn, len(e.Payload))
		r.transmit(e, m)
	case m == nil || m.claim(e.Conn, len(e.Payload)):
		r.transmit(e, m)
	default:
		r.deferRead(m, d.ReadTask, before, d.blocking)
	}
}

// transmit gives a response to the transport. Its room, which may be nil, has been charged for it.
func (r *Runner) transmit(e transport.Envelope, m *room) {
	var done func(open bool)
	if conn, size := e.Conn, len(e.Payload); m != nil {
		done = func(open bool) {
			if !open {
				m.forget(conn)
			}
			m.charge(conn, -size)
		}
	}
	if t, tells := r.transports[transport.RPC].(responder); tells && e.Conn != 0 {
		t.Respond(e, done)
		r.meters.sent(e.Class)
		return
	}
	e.Lane = transport.Ordinary // only Respond has lanes for responses
	if (*env)(r).Send(e); done != nil {
		done(true)
	}
}
