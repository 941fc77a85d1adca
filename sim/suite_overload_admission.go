package sim

import (
	"time"

	"concord/agent/api/admission"
	"concord/agent/budget"
	"concord/agent/wire"
)

// writeBudget drives one of an agent's budgets of writes in virtual time. The queue and all rules are the product's.
type writeBudget struct {
	*budget.Budget
	h        *Host
	outcomes admission.Outcomes
	tickAt   time.Duration // of the earliest tick that is planned
}

// budgetOf names one of the two budgets of an agent.
type budgetOf struct {
	host  *Host
	large bool
}

// pendingWrite is a write on its way through a writeBudget.
type pendingWrite struct {
	budget.Claim
	of      *writeBudget
	arrived time.Duration
	granted bool
	build   func() *wire.Request
	done    func(*wire.Response)
}

// admit sends a write of a size as the API does, or refuses it. It calls build only when the write is admitted, so that
// a queued one takes no memory. build returns nil if the client has given up.
func (o *overload) admit(h *Host, from wire.Origin, size int, build func() *wire.Request,
	done func(*wire.Response)) {
	large, lease := admission.ClassifyWrite(admission.ToServers, size)
	// In the product, WriteLimit and WriteCost match the leader's bounds. Here they shrink with those.
	bounds := h.w.Options.CPU.bounds()
	b := o.budgets[budgetOf{h, large}]
	if b == nil {
		b = &writeBudget{Budget: budget.New(budget.Config{Limit: bounds.UnappliedBytes}), h: h, tickAt: never}
		o.budgets[budgetOf{h, large}] = b
	}
	caller := admission.Caller{Agent: from.Agent, Address: from.Address}
	x := &pendingWrite{of: b, arrived: h.w.Now(), build: build, done: done}
	x.Caller, x.Lease = caller.Name(), lease
	b.Acquire(x.arrived, &x.Claim, bounds.UnappliedBytes/bounds.UnappliedEntries+size, func() { b.after(0, x.send) })
	b.planTick()
	if x.Held() == 0 {
		x.checkTimeout()
	}
}

// after runs an event that uses the budget.
func (b *writeBudget) after(d time.Duration, event func()) {
	b.h.w.After(d, "admission", b.h.index, func() {
		event()
		b.planTick()
	})
}

func (b *writeBudget) planTick() {
	at, due := b.Next()
	if !due || at >= b.tickAt {
		return
	}
	b.tickAt = at
	b.after(max(at-b.h.w.Now(), 0), func() {
		if b.tickAt == at {
			b.tickAt = never
			b.Tick(b.h.w.Now())
		}
	})
}

var queueTimeout = &wire.Response{Code: wire.Busy, Err: "it timed out in the queue of its agent"}

func (x *pendingWrite) checkTimeout() {
	h := x.of.h
	switch left := x.of.outcomes.Patience(h.w.Now(), x.arrived, h.started.RequestTimeout, h.started.HoldTimeout); {
	case x.granted:
	case left > 0:
		x.of.after(left, x.checkTimeout)
	case x.of.Cancel(x.of.h.w.Now(), &x.Claim):
		x.finish(queueTimeout)
	}
}

func (x *pendingWrite) send() {
	h := x.of.h
	if x.granted = true; !x.of.outcomes.MaySend(h.w.Now(), x.arrived, h.started.RequestTimeout, h.started.HoldTimeout) {
		x.finish(queueTimeout)
		return
	}
	req := x.build()
	if req == nil {
		x.finish(admission.Canceled)
		return
	}
	h, outcomes := x.of.h, &x.of.outcomes
	h.askAfter(h.w.Now()-outcomes.HoldFrom(x.arrived), req, func(resp *wire.Response) {
		outcomes.Note(h.w.Now(), resp.Code)
		x.finish(resp)
	})
}

func (x *pendingWrite) finish(resp *wire.Response) {
	x.of.Release(x.of.h.w.Now(), &x.Claim)
	x.of.planTick()
	x.done(resp)
}
