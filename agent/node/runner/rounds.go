package runner

import (
	"context"
	"runtime"
	"sync"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/cputime"
)

// rounds lets the linearizable reads at a server share one request to the loop (DESIGN.md). A round takes no more
// reads once its request is made. So the quorum that confirms it is asked after each of them arrived.
type rounds struct {
	// ask makes the request of a round.
	ask  func() result
	mu   sync.Mutex
	open *round // takes new reads; nil: there is none
	last *round // whose request was made last
}

type round struct {
	done   chan struct{} // closed when there is a result
	result result
}

// roundPatience is how long a round waits for the one before. It bounds what sharing adds to the time of a read.
const roundPatience = 5 * time.Millisecond

// join returns a round whose request is not made yet.
func (rs *rounds) join() *round {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.open == nil {
		rs.open = &round{done: make(chan struct{})}
		go rs.run(rs.open, rs.last)
	}
	return rs.open
}

func (rs *rounds) run(r, before *round) {
	if before != nil {
		select {
		case <-before.done:
		case <-time.After(roundPatience):
		}
	}
	runtime.Gosched() // on a busy server, the requests that are ready to run join first
	rs.mu.Lock()
	rs.open, rs.last = nil, r
	rs.mu.Unlock()
	r.result = rs.ask()
	close(r.done)
}

// askQuorum makes a consistent read of nothing. If this server may serve it, its state has every write that was
// acknowledged before the call.
func (r *Runner) askQuorum() result {
	read := &wire.Read{Query: &catalog.KVGetQuery{}, Consistency: wire.Consistent}
	return r.await(context.Background(), &wire.Request{Read: read, Trusted: true})
}

// confirmed answers a default or consistent read after a shared round; nil: it needs a request of its own.
func (r *Runner) confirmed(ctx context.Context, req *wire.Request, meter *cputime.Meter) *wire.Response {
	if req.Read == nil || req.Read.Consistency == wire.Stale || req.Read.MinIndex > 0 || req.Datacenter != "" ||
		req.At != "" || req.Trace || req.Timeout > 0 {
		return nil
	}
	_, page := req.Read.Query.(*catalog.SnapshotQuery) // a follower may serve a round, but no page
	if view := r.view.Load(); page || view == nil || !view.KeepsUp {
		return nil
	}
	round := r.rounds.join()
	select {
	case <-round.done:
	case <-ctx.Done():
		return abandoned()
	}
	if resp := round.result.resp; resp != nil {
		if resp.Code == wire.NoLeader || resp.Code == wire.Failed {
			return resp // this read has waited as long
		}
		return nil // the round was forwarded, so it says nothing about this server's state
	}
	t, resp := *round.result.read, *round.result.read.Response
	resp.Consistency = req.Read.Consistency
	t.Query, t.Client, t.Response = req.Read.Query, r.node.Client(req), &resp
	if meter.Run(func() { r.read(&t) }); r.node.TokenMayCome(req, &resp) {
		return nil
	}
	return &resp
}
