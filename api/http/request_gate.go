package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"concord/internal/gate"
	"concord/internal/hangup"
	"concord/internal/telemetry"
	"concord/node"
	"concord/wire"
)

// An agent bounds the writes that it works on. Further clients wait in a fair queue (DESIGN.md, "Admission control").
const (
	// maxAdmitted is the limit of each gate, in bytes.
	maxAdmitted = 4 << 20
	// writeCost is what a write counts for besides its bytes, so that about a thousand small ones are under way.
	writeCost = 4 << 10
	// crowd is how many active connections make reads take turns, and readsAtOnce how many of them each processor
	// then works on.
	crowd       = 256
	readsAtOnce = 16
)

var (
	admissionWaits = telemetry.NewTimer("api.admission.wait",
		"Time that a request waited because this agent had too many under way. Those that did not wait are left out.")
	errOverloaded = &wire.Response{Code: wire.Busy, Err: "too many requests are waiting at this agent, try again"}
	errCanceled   = &wire.Response{Code: wire.Unknown, Err: "the request was canceled by its caller"}
)

// gates admit requests with a long body before that is read, and all other writes before they go to the servers. So
// slow uploads hold up no small write, and neither holds up a request that this agent answers alone.
type gates struct{ bodies, writes, reads *gate.Gate }

func newGates() gates {
	return gates{gate.New(maxAdmitted), gate.New(maxAdmitted), gate.ForProcessors(readsAtOnce)}
}

// enter waits for room at a gate for writes. It returns a refusal if there is none in time.
func (q *request) enter(ctx context.Context, g *gate.Gate, cost int) (_ gate.Pass, refusal *wire.Response) {
	if pass, ok := g.Try(cost); ok {
		return pass, nil
	}
	limits := gate.Patience{Total: cmp.Or(q.s.reloaded.Load().RequestTimeout, node.DefaultRPCTimeout),
		Stalled: max(q.s.cfg.HoldTimeout, leastStall)}
	// A client's writes for a datacenter that is down must not stand before its other ones.
	return q.queue(ctx, g, q.dc, cost, limits)
}

// queue waits at a gate. Each kind of request has a share of its own in the queue.
func (q *request) queue(ctx context.Context, g *gate.Gate, kind string, cost int,
	limits gate.Patience) (_ gate.Pass, refusal *wire.Response) {
	q.waited = true
	defer admissionWaits.Since(telemetry.Now())
	defer q.conn.excuse()()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(q.s.ctx, cancel)()
	pass, err := g.Wait(ctx, node.CallerOf(&q.origin, q.secret()+" "+kind, cost), cost, limits)
	switch {
	case errors.Is(err, gate.ErrNoRoom):
		return pass, errOverloaded
	case err != nil && q.s.ctx.Err() != nil:
		return pass, &wire.Response{Code: wire.Overloaded, Err: "the agent is shutting down"}
	case err != nil:
		return pass, errCanceled
	}
	return pass, nil
}

// leastStall is the default of rpc_hold_timeout. A lower setting must not refuse clients during a short stall of a
// disk.
const leastStall = 7 * time.Second

// admitRead lets a crowd of readers begin only as fast as the processors finish, in a fair order. Otherwise thousands
// would be runnable, and each step of a heartbeat would wait for them all. The caller keeps the pass until it has
// responded, or the crowd would gather at the next lock, and wake together.
func (q *request) admitRead(e *endpoint) (gate.Pass, error) {
	if q.conn == nil || q.conn.of.actives.Load() < crowd {
		return gate.Pass{}, nil
	}
	pass, ok := q.s.gates.reads.Try(1)
	if !ok {
		var refusal *wire.Response
		if pass, refusal = q.queue(q.r.Context(), q.s.gates.reads, q.kindOfRead(e), 1, readerPatience); refusal != nil {
			return pass, responseError(refusal)
		}
	}
	runtime.Gosched() // a goroutine that the gate wakes would run before all that are runnable
	if q.dc != "" {   // the work is done elsewhere, and that datacenter may be down
		pass.Leave(true)
	}
	return pass, nil
}

// readerPatience is practically unlimited, because a waiting reader holds nothing but its connection.
var readerPatience = gate.Patience{Total: time.Hour, Stalled: time.Hour}

// kindOfRead tells apart reads that are likely to differ in their cost, or in what they wait for. All programs of a
// host may be one caller. The lists of one must not hold up the lookups of another, nor a lost leader the stale reads.
func (q *request) kindOfRead(e *endpoint) string {
	return fmt.Sprintln(q.dc, e.before, e.after, q.level, q.has("cached"), q.has("recurse") || q.has("keys"))
}

// slowUpload is how long the rest of a body may take before its client counts as slow.
const slowUpload = 25 * time.Millisecond

// admitBody waits for room for a long body, and calls read. The request keeps the room until its write has a response.
// But a slow client loses it to the next one, unless that would only wait at the gate for writes. Its own write then
// passes that gate.
//
// So does the write of a call that came over no connection of HTTP/1, such as one of Consul's agents. Its body is in
// memory already.
func (q *request) admitBody(size int64, read func()) error {
	if q.r.ProtoMajor != 1 || q.pass.Held() {
		read()
		return nil
	}
	gates := &q.s.gates
	pass, refusal := q.enter(q.r.Context(), gates.bodies, writeCost+int(size))
	if refusal != nil {
		return responseError(refusal)
	}
	decided := make(chan struct{})
	timer := time.AfterFunc(slowUpload, func() {
		if gates.writes.Waiting() == 0 {
			pass.Leave(true)
		}
		close(decided)
	})
	if read(); !timer.Stop() {
		<-decided
	}
	q.pass = pass
	return nil
}

// admitted sends a request to the servers. A command first waits for room, unless its body has done so.
func (q *request) admitted(ctx context.Context, agent servers, req *wire.Request) (resp *wire.Response) {
	if req.Command == nil {
		return agent.Do(ctx, req)
	}
	pass := &q.pass
	if !pass.Held() {
		if *pass, resp = q.enter(ctx, q.s.gates.writes, writeCost+len(req.Command)); resp != nil {
			return resp
		}
	}
	if req.Datacenter == "" { // then the next write would only wait beside it
		pass.Extend()
	}
	// A client that has given up may have sent a newer write elsewhere. Nobody has watched its connection meanwhile.
	if resp = errCanceled; !q.waited || !hangup.Happened(ctx) {
		resp = agent.Do(ctx, req)
	}
	pass.Leave(resp.Code != wire.NoLeader && resp.Code != wire.Unknown && resp.Code != wire.Failed)
	return resp
}

// excuse stops the clock of a client that owes a body, while the server does not read. It returns what starts it again.
func (c *conn) excuse() (end func()) {
	if c == nil {
		return func() {}
	}
	since, begun := c.behind.Swap(0), clock()
	return func() {
		if since != 0 {
			c.behind.CompareAndSwap(0, since+int64(clock()-begun))
		}
	}
}
