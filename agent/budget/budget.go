// Package budget shares a scarce resource, such as memory or work under way. A budget has a limit, the claims that
// hold a part of it, and a fair queue of those that wait.
//
// A plain semaphore would let stuck holders keep all others out. So a claim for work can have a lease, after which its
// units go to a waiter. Memory cannot be taken back like that: its holder is evicted, and is charged until it has freed
// it. Neither happens unless somebody needs the units.
//
// The package is pure, so that the simulator can run it. Package blocking wraps it for goroutines.
package budget

import (
	"cmp"
	"math"
	"time"

	"concord/agent/budget/fair"
)

const never = time.Duration(math.MaxInt64)

// Config has the rules of a budget.
type Config struct {
	Limit int
	// Exact grants only what fits under the limit, or is alone. Otherwise the last grant may exceed the limit.
	Exact bool
	// Grace is how long the oldest waiter must have waited before a holder is evicted.
	Grace time.Duration
	// Overdue is the wait after which the oldest waiter gets every second grant, whatever its ticket; 0: never.
	Overdue time.Duration
}

// Claim is one user's part of one budget. It must not be changed or copied while it holds or waits.
type Claim struct {
	Caller fair.Caller
	// Class, if set, takes the place of the caller's agent in the queue, so that classes get equal shares. One claim of
	// each class may exceed the limit: see relieve.
	Class string
	// Ticket orders the waiting claims of one caller. Equal ones keep the order of their arrival.
	Ticket time.Duration
	// Lease is how long after a grant the units may go to another claim; 0: never.
	Lease time.Duration
	// Patience is the wait after which the claim will soon give up, so that a moving holder may make way; 0: never.
	Patience time.Duration
	// Holder can end the user; nil: it is never evicted.
	Holder Holder

	held    int
	index   int // in Budget.holders
	expires time.Duration
	evicted bool

	wanted       int // 0: it does not wait
	since        time.Duration
	granted      func()
	older, newer *Claim
}

// Held is the number of units that the claim is charged.
func (c *Claim) Held() int { return c.held }

// queueName is the claim's name in the fair queue.
func (c *Claim) queueName() fair.Caller {
	name := c.Caller
	name[0] = cmp.Or(c.Class, name[0])
	return name
}

// Budget is a limit with its holders and waiters.
type Budget struct {
	cfg       Config
	holders   []*Claim
	used      int
	leaving   int // the part of used that evicted claims hold
	evictable int // how many holders have a Holder

	queue          fair.Queue[*Claim]
	oldest, newest *Claim // the waiters, in the order of their arrival
	servedOverdue  bool   // the last grant was out of turn
	favored        *Claim // the waiter for which a moving holder was evicted; nil: there is none

	nextExpiry   time.Duration // no lease ends before it
	nextEviction time.Duration
	lastCrowded  time.Duration            // when the queue was last seen not to be short
	nextSample   time.Duration            // from then on a throttled holder is evicted even if it belongs to the protected half
	moved        map[prefix]time.Duration // when the lagging holders of a host, or of all, were last fast enough together
}

// New returns a budget of which nothing is used.
func New(cfg Config) *Budget { return &Budget{cfg: cfg, nextExpiry: never} }

// Limit is the present limit.
func (b *Budget) Limit() int { return b.cfg.Limit }

// Used is the number of units that all claims hold.
func (b *Budget) Used() int { return b.used }

// Waiting is the number of claims in the queue.
func (b *Budget) Waiting() int { return b.queue.Len() }

// Delay is how long the oldest waiter has waited; 0: there is none.
func (b *Budget) Delay(now time.Duration) time.Duration {
	if b.oldest == nil {
		return 0
	}
	return now - b.oldest.since
}

// SetLimit changes the limit. Holders keep what they have.
func (b *Budget) SetLimit(now time.Duration, limit int) {
	b.cfg.Limit = limit
	b.serve(now)
}

// Try adds n units to a claim if they are free, and nobody waits.
func (b *Budget) Try(now time.Duration, c *Claim, n int) bool {
	if b.oldest != nil || !b.fits(b.used, n) {
		return false
	}
	b.grant(now, c, c.held+n)
	return true
}

// Exceed adds n units to a claim ahead of the queue, if the limit is then exceeded by at most spare.
func (b *Budget) Exceed(now time.Duration, c *Claim, n, spare int) bool {
	if b.used+n > b.cfg.Limit+spare {
		return false
	}
	b.grant(now, c, c.held+n)
	return true
}

// Acquire adds n units to a claim in its turn, which may be at once, and then calls granted. That may use the budget.
// n must be positive, and the claim must not be waiting already.
//
// Claims that wait while they hold units need a Lease or a Holder, or they may wait for each other forever.
func (b *Budget) Acquire(now time.Duration, c *Claim, n int, granted func()) {
	if b.Try(now, c, n) {
		granted()
		return
	}
	c.wanted, c.since, c.granted, c.older = n, now, granted, b.newest
	if b.newest = c; c.older == nil {
		b.oldest = c
	} else {
		c.older.newer = c
	}
	b.queue.Insert(c.queueName(), c, n, func(other *Claim) bool { return other.Ticket > c.Ticket })
	b.Tick(now)
}

// Cancel takes a claim out of the queue, and reports whether it was there. The claim keeps what it holds.
func (b *Budget) Cancel(now time.Duration, c *Claim) bool {
	if c.wanted == 0 {
		return false
	}
	b.withdraw(c)
	b.serve(now)
	return true
}

// Release ends a claim's wait, and frees all that it holds. The claim can then be used again.
func (b *Budget) Release(now time.Duration, c *Claim) {
	if c.wanted > 0 {
		b.withdraw(c)
	}
	b.Resize(now, c, 0)
}

// Resize sets what a claim holds, even beyond the limit. It is for what is in use already. The lease begins anew.
func (b *Budget) Resize(now time.Duration, c *Claim, n int) {
	b.grant(now, c, n)
	b.serve(now)
}

// Renew is Resize with another lease. It fails if the claim has lost its units, or has been evicted.
func (b *Budget) Renew(now time.Duration, c *Claim, n int, lease time.Duration) bool {
	if c.held == 0 || c.evicted {
		return false
	}
	c.Lease = lease
	b.Resize(now, c, n)
	return true
}

// Next returns when Tick is due, if it is. Any other input may change that.
func (b *Budget) Next() (at time.Duration, ok bool) {
	if b.oldest == nil {
		return 0, false
	}
	at = min(b.nextExpiry, b.evictionDue())
	return at, at != never
}

// Tick ends leases and evicts holders, if claims are waiting.
func (b *Budget) Tick(now time.Duration) {
	if b.oldest != nil && now >= b.nextExpiry {
		b.expire(now)
	}
	if b.serve(now); b.oldest != nil && now >= b.evictionDue() {
		b.nextEviction = now + evictionInterval
		b.relieve(now)
	}
}

func (b *Budget) fits(used, n int) bool {
	if b.cfg.Exact {
		return used == 0 || used+n <= b.cfg.Limit
	}
	return used < b.cfg.Limit
}

// head returns the waiter whose turn it is.
func (b *Budget) head(now time.Duration) (_ *Claim, outOfTurn bool) {
	if b.favored != nil {
		return b.favored, true
	}
	if b.cfg.Overdue > 0 && !b.servedOverdue && b.Delay(now) >= b.cfg.Overdue {
		return b.oldest, true
	}
	return b.queue.Peek(), false
}

// serve gives the free units to those who wait.
func (b *Budget) serve(now time.Duration) {
	for b.oldest != nil {
		c, outOfTurn := b.head(now)
		n, granted := c.wanted, c.granted
		if !b.fits(b.used, n) {
			return
		}
		if b.servedOverdue = outOfTurn; outOfTurn {
			b.withdraw(c)
		} else {
			b.unlink(b.queue.Pop())
		}
		b.grant(now, c, c.held+n)
		granted()
	}
}

func (b *Budget) withdraw(c *Claim) {
	b.queue.Remove(c.queueName(), func(other *Claim) bool { return other == c })
	b.unlink(c)
}

func (b *Budget) unlink(c *Claim) {
	if b.favored == c {
		b.favored = nil
	}
	if c.older == nil {
		b.oldest = c.newer
	} else {
		c.older.newer = c.newer
	}
	if c.newer == nil {
		b.newest = c.older
	} else {
		c.newer.older = c.older
	}
	c.wanted, c.granted, c.older, c.newer = 0, nil, nil, nil
}

// grant sets what a claim holds, and starts its lease.
func (b *Budget) grant(now time.Duration, c *Claim, n int) {
	b.charge(c, n)
	if c.expires = never; c.Lease > 0 && n > 0 {
		c.expires = now + c.Lease
		b.nextExpiry = min(b.nextExpiry, c.expires)
	}
}

// charge is the one place that changes what a claim holds.
func (b *Budget) charge(c *Claim, n int) {
	if b.used += n - c.held; c.evicted {
		b.leaving += n - c.held
	}
	before := len(b.holders)
	switch {
	case c.held == 0 && n > 0:
		c.index, b.holders = before, append(b.holders, c)
	case c.held > 0 && n == 0:
		last := b.holders[before-1]
		b.holders[c.index], last.index = last, c.index
		b.holders[before-1] = nil
		b.holders, c.evicted = b.holders[:before-1], false
	}
	if c.held = n; c.Holder != nil {
		b.evictable += len(b.holders) - before
	}
}

// expire takes the units of all claims whose leases have ended.
func (b *Budget) expire(now time.Duration) {
	b.nextExpiry = never
	for i := len(b.holders) - 1; i >= 0; i-- {
		if c := b.holders[i]; c.expires <= now {
			b.charge(c, 0)
		} else {
			b.nextExpiry = min(b.nextExpiry, c.expires)
		}
	}
}
