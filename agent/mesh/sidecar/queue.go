package sidecar

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"sync"

	"concord/agent/mesh/decide"
)

// maxPending bounds a queue without MaxPendingRequests, as with Envoy.
const maxPending = 1024

var errQueueFull = errors.New("the upstream's limit is reached, both of connections and of pending requests")

// requestQueue gives requests their turns at the connections of a target, in the order of their arrival.
type requestQueue struct {
	mu      sync.Mutex
	limits  decide.Limits
	turns   int       // requests that have theirs
	waiting list.List // of channels, each of which is closed when its turn has come
}

// set changes the limits. Lower ones end no request, not even one that waits.
func (q *requestQueue) set(l decide.Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits = l
	q.advance()
}

// enter waits for a turn, which the caller has to end with leave. If it has to wait, it calls waits first.
func (q *requestQueue) enter(ctx context.Context, waits func()) error {
	q.mu.Lock()
	switch {
	case q.free():
		q.turns++
		q.mu.Unlock()
		return nil
	case q.waiting.Len() >= cmp.Or(q.limits.Pending, maxPending):
		q.mu.Unlock()
		return errQueueFull
	}
	turn := make(chan struct{})
	place := q.waiting.PushBack(turn)
	q.mu.Unlock()
	waits()
	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-turn: // It came at the same moment, and goes to the next request.
		q.turns--
		q.advance()
	default:
		q.waiting.Remove(place)
	}
	return context.Cause(ctx)
}

func (q *requestQueue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.turns--
	q.advance()
}

func (q *requestQueue) free() bool {
	return q.limits.Connections == 0 || q.turns < q.limits.Connections
}

// advance keeps the invariant that no request waits while a turn is free. So a new request never overtakes another.
func (q *requestQueue) advance() {
	for q.waiting.Len() > 0 && q.free() {
		q.turns++
		close(q.waiting.Remove(q.waiting.Front()).(chan struct{}))
	}
}
