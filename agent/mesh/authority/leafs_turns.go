package authority

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

// maxAsking bounds the requests for certificates that an agent has under way. So many hide the latency of the CA, and
// fit into its queue at the default rate.
const maxAsking = 8

// turns queue an agent's requests for certificates ("Many leaves at once" in agent/mesh/DESIGN.md).
type turns struct {
	asking  chan struct{} // has a value for each request whose turn it is
	pending atomic.Int64  // requests that wait or ask
	signed  atomic.Uint64 // requests that have succeeded

	mu    sync.Mutex
	flush chan struct{} // closed to let all waiting requests go ahead
}

func newTurns() *turns {
	return &turns{asking: make(chan struct{}, maxAsking), flush: make(chan struct{})}
}

// errLeft is the error of a request whose caller has not waited for its turn.
var errLeft = errors.New("the request for a certificate was canceled")

// take calls ask in its turn. It repeats a request that a rate limit refuses, while the CA signs the agent's others.
func (t *turns) take(ctx context.Context, ask func() error) error {
	t.pending.Add(1)
	defer t.pending.Add(-1)
	select {
	case t.asking <- struct{}{}:
		defer func() { <-t.asking }()
	case <-t.flushed():
	case <-ctx.Done():
		return errLeft
	}
	for {
		before := t.signed.Load()
		err := ask()
		switch {
		case err == nil:
			t.signed.Add(1)
		case IsLimited(err) && t.pending.Load() > 1:
			sleep.For(ctx, longestQueue+rand.N(longestQueue)) // in its turn, or the next request would be refused too
			if ctx.Err() == nil && t.signed.Load() > before {
				continue
			}
		case !IsLimited(err) && !Denies(err): // in an outage, each request would add its timeout to the wait of the next
			t.flushAll()
		}
		return err
	}
}

func (t *turns) flushed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.flush
}

func (t *turns) flushAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.flush)
	t.flush = make(chan struct{})
}

// IsLimited tells whether the servers have refused a request only for now, by a rate limit or under overload.
func IsLimited(err error) bool {
	var refusal *Refusal
	return errors.As(err, &refusal) && refusal.Response.Code == wire.Busy
}
