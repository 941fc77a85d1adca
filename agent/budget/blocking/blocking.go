// Package blocking gives a [budget.Budget] a lock, a clock and a timer, so that goroutines can wait for it.
package blocking

import (
	"context"
	"sync"
	"time"

	"concord/agent/budget"
)

// Budget is safe for concurrent use. It calls a [budget.Holder] with its lock held.
type Budget struct {
	origin time.Time

	mu    sync.Mutex
	core  *budget.Budget
	timer *time.Timer // nil: no tick is planned
	due   time.Duration
}

// New returns a budget of which nothing is used.
func New(cfg budget.Config) *Budget { return &Budget{origin: time.Now(), core: budget.New(cfg)} }

func (b *Budget) lock() (now time.Duration) {
	b.mu.Lock()
	return time.Since(b.origin)
}

// unlock plans the next tick.
func (b *Budget) unlock() {
	defer b.mu.Unlock()
	at, ok := b.core.Next()
	if b.timer != nil && (!ok || at < b.due) && b.timer.Stop() {
		b.timer = nil
	}
	if ok && b.timer == nil {
		b.due, b.timer = at, time.AfterFunc(at-time.Since(b.origin), b.tick)
	}
}

func (b *Budget) tick() {
	defer b.unlock()
	b.core.Tick(b.lock())
	b.timer = nil
}

// Acquire waits until n units are added to a claim. It fails with the cause of the context, and then adds nothing. Only
// the context ends the wait: a Release by another goroutine does not.
func (b *Budget) Acquire(ctx context.Context, c *budget.Claim, n int) error {
	if b.Try(c, n) {
		return nil
	}
	return b.AcquireWhile(ctx, c, n, nil)
}

// Check returns why a waiter gives up, or else when to ask again.
type Check func() (again time.Duration, err error)

// AcquireWhile is Acquire that also fails if check does, which it first calls when the claim is in the queue.
func (b *Budget) AcquireWhile(ctx context.Context, c *budget.Claim, n int, check Check) error {
	granted := make(chan struct{})
	b.core.Acquire(b.lock(), c, n, func() { close(granted) })
	b.unlock()
	err := await(ctx, granted, check)
	if err == nil {
		return nil
	}
	defer b.unlock()
	b.core.Cancel(b.lock(), c)
	select {
	case <-granted:
		return nil
	default:
		return err
	}
}

func await(ctx context.Context, granted <-chan struct{}, check Check) error {
	for {
		var due <-chan time.Time
		if check != nil {
			again, err := check()
			if err != nil {
				return err
			}
			due = time.After(again)
		}
		select {
		case <-granted:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-due:
		}
	}
}

// Try is [budget.Budget.Try].
func (b *Budget) Try(c *budget.Claim, n int) bool {
	defer b.unlock()
	return b.core.Try(b.lock(), c, n)
}

// Exceed is [budget.Budget.Exceed].
func (b *Budget) Exceed(c *budget.Claim, n, spare int) bool {
	defer b.unlock()
	return b.core.Exceed(b.lock(), c, n, spare)
}

// Seize is [budget.Budget.Seize].
func (b *Budget) Seize(c *budget.Claim, n int) bool {
	defer b.unlock()
	return b.core.Seize(b.lock(), c, n)
}

// Resize is [budget.Budget.Resize].
func (b *Budget) Resize(c *budget.Claim, n int) {
	defer b.unlock()
	b.core.Resize(b.lock(), c, n)
}

// Renew is [budget.Budget.Renew].
func (b *Budget) Renew(c *budget.Claim, n int, lease time.Duration) bool {
	defer b.unlock()
	return b.core.Renew(b.lock(), c, n, lease)
}

// Release is [budget.Budget.Release].
func (b *Budget) Release(c *budget.Claim) {
	defer b.unlock()
	b.core.Release(b.lock(), c)
}

// SetLimit is [budget.Budget.SetLimit].
func (b *Budget) SetLimit(limit int) {
	defer b.unlock()
	b.core.SetLimit(b.lock(), limit)
}

// Delay is [budget.Budget.Delay].
func (b *Budget) Delay() time.Duration {
	defer b.unlock()
	return b.core.Delay(b.lock())
}

// Limit is [budget.Budget.Limit].
func (b *Budget) Limit() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.core.Limit()
}

// Used is [budget.Budget.Used].
func (b *Budget) Used() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.core.Used()
}

// Waiting is [budget.Budget.Waiting].
func (b *Budget) Waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.core.Waiting()
}

// Held is [budget.Claim.Held].
func (b *Budget) Held(c *budget.Claim) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return c.Held()
}
