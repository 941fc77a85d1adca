// Package storm decides in which order a server works when all agents sync and subscribe at once. "Storms of
// reconnections" in node/DESIGN.md has the reasons.
//
// Each piece of work has a ticket, which is a time, and begins after the work with earlier tickets. The one exception
// is that a read never waits for a write, because stale reads go on without a leader.
package storm

import (
	"context"
	"time"

	"concord/internal/turnstile"
)

const (
	// Reads and Writes are how many should be under way at once. Writes wait for disks, and are committed in batches.
	Reads, Writes = 16, 128
	// headStart is about how long after a watcher the agents of the same storm may arrive.
	headStart = 5 * time.Second
	// longestResume bounds the wait of a watcher for the syncs of agents.
	longestResume = 30 * time.Second
)

// Order has the queues of one server. Its methods stop waiting when their context ends.
type Order struct{ reads, writes *turnstile.Queue }

// New returns an order with so many places.
func New(reads, writes int) *Order {
	return &Order{turnstile.NewQueue(reads), turnstile.NewQueue(writes)}
}

// Read waits until a stale read may begin. The caller calls done at its end.
func (o *Order) Read(ctx context.Context, ticket time.Time) (done func(), err error) {
	return o.reads.Enter(ctx, ticket)
}

// Write does the same for a write.
func (o *Order) Write(ctx context.Context, ticket time.Time) (done func(), err error) {
	if done, err = o.reads.Enter(ctx, ticket); err != nil {
		return nil, err
	}
	done()
	return o.writes.Enter(ctx, ticket)
}

// Resume waits until watchers that already have a list may get a new one, and returns the ticket for reading it. That
// is after the agents have synced. An earlier list would lack the changes of the outage, and each sync would update
// it.
func (o *Order) Resume(ctx context.Context) (ticket time.Time) {
	ctx, cancel := context.WithTimeout(ctx, longestResume)
	defer cancel()
	ticket = time.Now().Add(headStart)
	if done, err := o.Write(ctx, ticket); err == nil {
		done()
	}
	if now := time.Now(); now.Before(ticket) {
		return now
	}
	return ticket
}

// Backlog is how long work waits at present.
func (o *Order) Backlog() time.Duration { return max(o.reads.Delay(), o.writes.Delay()) }
