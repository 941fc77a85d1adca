package runner

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/transport"
)

const never = node.Never

// event is an input for the node: one of its fields is set. Frequent inputs have fields of their own, because a
// function would have to be allocated.
type event struct {
	message transport.Envelope // if nothing else is set
	request *waiter
	done    node.Done
	do      func()
}

func (r *Runner) handle(e *event) {
	switch {
	case e.request != nil:
		if e.request.gone.Load() {
			return
		}
		r.token++
		e.request.token = r.token
		r.waiters[r.token] = e.request
		r.node.OnRequestAfter(e.request.waited, r.token, e.request.req)
	case e.done != nil:
		r.node.OnDone(e.done)
	case e.do != nil:
		e.do()
	default:
		r.node.OnMessage(e.message)
	}
}

// lookEvery is after how many inputs the loop reads the clock.
const lookEvery = 16

// turn handles inputs by their priorities (node.Priority), fires the timers, and carries out the effects. It reports
// whether inputs may be left that it could handle.
func (r *Runner) turn() (more bool) {
	var emptied [node.Priorities]bool
	for p := range node.Priorities {
		if !r.takes(p) {
			continue
		}
		fresh := len(r.taken[p]) == 0
		if fresh {
			r.taken[p] = r.inboxes[p].take()
		}
		r.taken[p] = r.handleSome(r.taken[p], p == node.Vital)
		emptied[p] = fresh && len(r.taken[p]) == 0
	}
	if r.node.NextDeadline() <= r.now() {
		r.node.OnTick()
	}
	r.node.Drain()
	r.meters.drained()
	for _, done := range r.called {
		close(done)
	}
	r.called = r.called[:0]
	for p := range node.Priorities {
		more = more || !emptied[p] && r.takes(p)
	}
	return more
}

func (r *Runner) takes(p node.Priority) bool { return p != node.Bulk || r.node.TakesBulk() }

// handleSome handles inputs for one turn, or all of them, and returns those that are left.
func (r *Runner) handleSome(events []event, all bool) []event {
	end := never
	if !all && len(events) >= lookEvery {
		end = r.now() + node.LongestTurn
	}
	for i := 1; len(events) > 0 && (i%lookEvery != 0 || r.now() < end); i++ {
		r.handle(&events[0])
		events = events[1:]
	}
	return events
}

// loop is the node's one thread.
func (r *Runner) loop() {
	defer r.endLoop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for more := false; ; {
		if !more {
			select {
			case <-r.inbox.ready:
			case <-timer.C:
			}
		}
		if r.inbox.isClosed() {
			return
		}
		begun := r.now()
		r.pauses.runs(begun)
		more = r.turn()
		r.work.loop.Add(uint64(r.now() - begun))
		next := r.node.NextDeadline()
		r.pauses.due.Store(int64(max(begun, next)))
		if next != never {
			timer.Reset(max(0, next-r.now()))
		} else {
			timer.Stop()
		}
	}
}

// endLoop tells all callers that no answer will come.
func (r *Runner) endLoop() {
	failed := result{resp: &wire.Response{Code: wire.Failed, Err: ErrStopped.Error()}}
	for _, w := range r.waiters {
		w.reply <- w.interrupted(failed.resp)
	}
	for p, m := range r.inboxes {
		for _, e := range append(slices.Clone(r.taken[p]), m.take()...) {
			if e.request != nil {
				e.request.reply <- failed
			}
		}
	}
	close(r.stopped)
	if r.reads.started != nil {
		close(r.reads.started)
	}
	for _, w := range r.workers {
		w.close()
	}
}

// Deliver takes an envelope from a transport (transport.Handler). While the node is too busy, it drops datagrams, and
// streams wait.
func (r *Runner) Deliver(e transport.Envelope) {
	m := r.inboxes[node.PriorityOf(&e)]
	if e.Class.Datagram() {
		m.offer(event{message: e})
		return
	}
	m.put(event{message: e})
}

// PeerEvent takes an event of a transport (transport.Handler).
func (r *Runner) PeerEvent(e transport.Event) {
	r.inboxes[node.PriorityOfClass(e.Class)].put(event{do: func() { r.node.OnPeerEvent(e) }})
}

// ConnClosed takes the end of a connection (transport.ConnWatcher). It queues behind the requests that came over that.
func (r *Runner) ConnClosed(from transport.Addr, class transport.Class, conn uint64) {
	if class == transport.RPC {
		r.inboxes[node.Ordinary].put(event{do: func() { r.node.OnClosed(from, conn) }})
	}
}

// complete gives the loop the result of a task.
func (r *Runner) complete(d node.Done) { r.inboxes[node.PriorityOfDone(d)].force(event{done: d}) }

// Call runs f on the node's loop, and returns when the workers have its effects. If it fails, f has not run and will
// not, so the caller may use f's variables again.
func (r *Runner) Call(ctx context.Context, f func(*node.Node)) error {
	done := make(chan struct{})
	var claimed atomic.Bool // set by the loop, or by a caller that gives up
	ran := false
	call := func() {
		if claimed.CompareAndSwap(false, true) {
			f(r.node)
			ran = true
		}
		r.called = append(r.called, done)
	}
	if !r.inbox.put(event{do: call}) {
		return ErrStopped
	}
	select {
	case <-done:
	case <-r.stopped:
	case <-ctx.Done():
		if claimed.CompareAndSwap(false, true) {
			return fmt.Errorf("waiting for the agent: %w", ctx.Err())
		}
		<-done
	}
	if !ran {
		return ErrStopped
	}
	return nil
}
