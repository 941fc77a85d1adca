package admission

import (
	"context"
	"sync"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
	"concord/agent/internal/hangup"
	"concord/agent/internal/waittime"
	"concord/agent/wire"
	"concord/catalog"
)

// Destination is who must respond to a request. Each has its own budgets, so that its outage holds up no other.
type Destination int

const (
	// ToServers is for the servers of this datacenter.
	ToServers Destination = iota
	// ToRemote is for a datacenter that the request names, or for the primary. That may be this one, but a client agent
	// need not know.
	ToRemote
	// ToAgent is for this agent alone.
	ToAgent
	destinations
)

const (
	// shortLease is the lease of work that may be stuck for a reason that the next request does not share.
	shortLease = time.Second
	// hangupPoll is how often a client is looked at while its body is left unread.
	hangupPoll = 750 * time.Millisecond
	// pollSpacing is the mean time between two such looks in a long queue, so that they cost a flood no throughput.
	pollSpacing = 5 * time.Millisecond
	// negligibleWait is not taken off the timeouts, which saves most requests an allocation.
	negligibleWait = 100 * time.Millisecond
	// lastAttempt is the least time that a write gets once it is sent.
	lastAttempt = 2 * time.Second
)

// Servers takes the requests that are admitted.
type Servers interface {
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// writeBudget bounds the writes of one size and destination that are under way.
type writeBudget struct {
	*blocking.Budget
	outcomes sharedOutcomes
}

type sharedOutcomes struct {
	mu   sync.Mutex
	last Outcomes
}

func (s *sharedOutcomes) note(ctx context.Context, now time.Duration, code wire.Code) {
	if ctx.Err() != nil { // a client that gives up says nothing about the servers
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Note(now, code)
}

func (s *sharedOutcomes) load() Outcomes {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// Send sends a request to the servers. A command first waits for a slot, unless its body has brought one.
func (l *Limits) Send(ctx context.Context, r *Request, from Caller, servers Servers,
	req *wire.Request) (resp *wire.Response) {
	if req.Command == nil {
		resp = servers.Do(r.clock.attach(ctx), req)
	} else {
		resp = l.write(ctx, r, &from, servers, req)
	}
	if served(resp.Code) && !r.clock.arrived.IsZero() { // a request of many steps, such as a restore, may take any time
		r.clock = clock{}
	}
	return resp
}

// attach tells the node how much of its timeouts a request has used up.
func (c clock) attach(ctx context.Context) context.Context {
	if c.elapsed()-c.healthy < negligibleWait {
		return ctx
	}
	return waittime.WithArrival(ctx, c.arrived.Add(c.healthy))
}

func (c clock) elapsed() time.Duration {
	if c.arrived.IsZero() {
		return 0
	}
	return time.Since(c.arrived)
}

func (l *Limits) write(ctx context.Context, r *Request, from *Caller, servers Servers,
	req *wire.Request) (resp *wire.Response) {
	to, cost := ToServers, WriteCost+len(req.Command)
	if req.Datacenter != "" || req.Asked != nil && catalog.HomeOf(req.Asked) != catalog.HomeHere {
		to = ToRemote
	}
	large, lease := ClassifyWrite(to, len(req.Command))
	w := writer{limits: l, budget: &l.smallWrites[to], client: from.Client, clock: r.clock, delayed: r.delayed}
	if large {
		w.budget = &l.largeWrites[to]
	}
	s := r.takeSlot(w.budget.Budget, from, lease)
	defer s.release()
	if r.body == nil || !s.of.Renew(&s.Claim, cost, lease) {
		s.Lease = lease
		if err := w.acquire(ctx, s.of, &s.Claim, cost); err != nil {
			return refusal(err)
		}
	}
	// A client that has given up may have sent a newer write elsewhere.
	if w.delayed && hangup.Happened(ctx) {
		return Canceled
	}
	if w.clock.healthy > lastAttempt { // the node does not learn of that time, but it is part of rpc_client_timeout
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(lastAttempt, time.Duration(l.requestTimeout.Load())-w.clock.elapsed()))
		defer cancel()
	}
	if ctx = w.clock.attach(ctx); r.body != nil && to == ToRemote {
		resp = r.body.sendRemote(ctx, servers, req)
	} else {
		resp = servers.Do(ctx, req)
	}
	w.budget.outcomes.note(ctx, l.now(), resp.Code)
	return resp
}

// takeSlot returns the slot of the request's body if that is of the right budget, and otherwise an empty one.
func (r *Request) takeSlot(of *blocking.Budget, from *Caller, lease time.Duration) *slot {
	if s := r.slot; s != nil && r.body != nil {
		if r.slot = nil; s.of == of {
			return s
		}
		s.release()
	}
	return newSlot(of, from, lease)
}

// writer is a write on its way through the queues.
type writer struct {
	limits  *Limits
	budget  *writeBudget // whose outcomes say how long it waits
	client  Client
	unread  bool // most of its body is still in the socket
	clock   clock
	delayed bool
}

// acquire gets n units for a claim, which the caller releases even after an error.
func (w *writer) acquire(ctx context.Context, b *blocking.Budget, c *budget.Claim, n int) error {
	if b.Try(c, n) {
		return nil
	}
	if w.delayed = true; w.clock.arrived.IsZero() {
		w.clock.arrived = time.Now()
	}
	if w.client != nil {
		defer w.client.Queued()()
	}
	arrived := w.clock.arrived.Sub(w.limits.origin)
	c.Ticket = arrived // a write whose upload outlasted its lease does not go to the back of the queue
	if err := w.limits.queue(ctx, b, c, n, w.check); err != nil {
		return err
	}
	l, outcomes := w.limits, w.budget.outcomes.load()
	if !outcomes.MaySend(l.now(), arrived, time.Duration(l.requestTimeout.Load()), l.holdTimeout) {
		return errOverloaded
	}
	w.clock.healthy = outcomes.HoldFrom(arrived) - arrived
	return nil
}

func (w *writer) patience() time.Duration {
	l := w.limits
	return w.budget.outcomes.load().Patience(l.now(), w.clock.arrived.Sub(l.origin),
		time.Duration(l.requestTimeout.Load()), l.holdTimeout)
}

// check is a blocking.Check. The context notices a hang-up only if the whole body has been read.
func (w *writer) check() (again time.Duration, _ error) {
	if again = w.patience(); again <= 0 {
		return 0, errOverloaded
	}
	if !w.unread || w.client == nil {
		return again, nil
	}
	if waited := w.clock.elapsed(); waited >= hangupPoll && w.client.Gone(waited) {
		return 0, context.Canceled
	}
	return min(again, max(hangupPoll, time.Duration(w.budget.Waiting())*pollSpacing)), nil
}
