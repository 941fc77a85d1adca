package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"concord/protocol"
)

type reply struct {
	response any
	err      error
}

// responder passes a response to the goroutine that waits. It is used for one call after the other.
type responder struct {
	r       *Runner
	replies chan reply
	call    atomic.Pointer[protocol.Call]
}

// Finish drops the response of a node that has stopped: it may promise what a failed write did not save.
func (w *responder) Finish(response any, err error) {
	if w.r.failure != nil {
		response, err = nil, w.r.stopped()
	}
	w.replies <- reply{response, err}
}

// responders knows all of them, to end their calls when the node stops. A channel that all callers wait on would cost
// more than the rest of a call.
type responders struct {
	free sync.Pool
	mu   sync.Mutex
	all  []weak.Pointer[responder]
}

func (ws *responders) get(r *Runner) *responder {
	if w, ok := ws.free.Get().(*responder); ok {
		return w
	}
	w := &responder{r: r, replies: make(chan reply, 1)}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.all) == cap(ws.all) {
		ws.all = slices.DeleteFunc(ws.all, func(w weak.Pointer[responder]) bool { return w.Value() == nil })
		ws.all = slices.Grow(ws.all, len(ws.all))
	}
	ws.all = append(ws.all, weak.Make(w))
	return w
}

func (ws *responders) fail(err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.all {
		if w := w.Value(); w != nil {
			if call := w.call.Load(); call != nil && call.Abandon() {
				w.replies <- reply{err: err}
			}
		}
	}
}

func (r *Runner) stopped() error {
	if r.failure == nil {
		return ErrStopped
	}
	return fmt.Errorf("%w: %w", ErrStopped, r.failure)
}

// Call passes a request to the node, and waits for the response.
func (r *Runner) Call(ctx context.Context, request any) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w := r.responders.get(r)
	call := &protocol.Call{Request: request, Responder: w}
	if deadline, ok := ctx.Deadline(); ok {
		call.Deadline = deadline.Sub(r.host.start)
	}
	w.call.Store(call)
	got := r.await(ctx, w, call)
	w.call.Store(nil)
	r.responders.free.Put(w)
	return got.response, got.err
}

func (r *Runner) await(ctx context.Context, w *responder, call *protocol.Call) reply {
	var ended <-chan struct{} // if the node has the call, its end brings a reply
	if !r.inbox.put(input{call: call}) {
		ended = r.ended
	}
	if done := ctx.Done(); done != nil || ended != nil {
		var err error
		select {
		case got := <-w.replies:
			return got
		case <-done:
			err = ctx.Err()
		case <-ended:
			err = r.stopped()
		}
		if call.Abandon() {
			return reply{err: err}
		}
	}
	return <-w.replies
}
