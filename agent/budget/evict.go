package budget

import (
	"cmp"
	"slices"
	"time"

	"concord/agent/budget/fair"
)

// evictionInterval is how often holders are evicted, each time for one waiter. If a crowd of slow waiters replaced all
// slow holders at once, the next caller would have to wait until those had proved slow too.
const evictionInterval = 20 * time.Millisecond

const (
	// sampleInterval is for how long holders that are not slow can shield those that throttle.
	sampleInterval = 10 * time.Second
	// A queue is short if there are holdersPerWaiter for each in it, or it has only one.
	holdersPerWaiter = 8
)

// Holder is a user that can be ended. Its methods must neither wait nor call the budget.
type Holder interface {
	// Stalled is positive if the user is so slow that it may be ended. The slowest has the highest value.
	Stalled() time.Duration
	// Evict ends the user, which then releases its claim. Nobody else is evicted for those units, and the user is not
	// evicted twice, so it must begin no other wait. A user that is no longer stalled may decline with false.
	Evict() bool
}

// Mover is a Holder that may be slow only because it shares a link with others.
type Mover interface {
	Holder
	// Speed is its rate since it has fallen behind, as a part of the rate that is demanded; 0 if it is not behind. moves
	// is false if it stands still.
	Speed() (part float64, moves bool)
	// Throttles tells whether it is slow by its own doing, and not because of its link. That may cost a system call.
	Throttles() bool
}

// Seize adds n units to a claim that cannot wait, ahead of the queue. It evicts holders if need be, and counts their
// units as free. It reports false if that is not enough.
func (b *Budget) Seize(now time.Duration, c *Claim, n int) bool {
	if !b.fits(b.used-b.leaving, n) {
		if all := b.survey(now); !b.evictStalled(all, n) && !b.evictMoving(all, c, n) && !b.evictThrottled(now, all, n) {
			return false
		}
	}
	b.grant(now, c, c.held+n)
	return true
}

// evictionDue needs a waiter.
func (b *Budget) evictionDue() time.Duration {
	if b.evictable == 0 {
		return never
	}
	return max(b.nextEviction, b.oldest.since+b.cfg.Grace)
}

// relieve makes room for one waiter, in the way that costs others least.
func (b *Budget) relieve(now time.Duration) {
	next, _ := b.head(now)
	all := b.survey(now)
	if b.evictStalled(all, next.wanted) {
		return
	}
	// The classes are few, so the excess is bounded. A small body then need not end a large one of its own caller.
	for c := b.oldest; c != nil; c = c.newer {
		if granted := c.granted; c.Class != "" && !all.classes[c.Class] {
			n := c.wanted
			b.withdraw(c)
			b.grant(now, c, c.held+n)
			granted()
			b.serve(now)
			return
		}
	}
	all.urgent = b.urgent(now)
	// The waiter whose turn it is may belong to the crowd, and must not get what was taken for another.
	moving := victim(all.staying, 0, all.rankMoving)
	for c := b.oldest; moving != nil && c != nil; c = c.newer {
		if all.yields(moving, c, c.wanted) {
			b.favored = c
			b.evictMoving(all, c, c.wanted)
			b.serve(now)
			return
		}
	}
	b.evictThrottled(now, all, next.wanted)
}

// urgent returns the oldest waiter if it has spent its patience in a short queue, or else nil. One eviction then replaces
// one refusal. For a long queue that would end much of the work that is under way.
func (b *Budget) urgent(now time.Duration) *Claim {
	if b.Waiting() > max(1, len(b.holders)/holdersPerWaiter) {
		b.lastCrowded = now
	}
	if c := b.oldest; c.Patience > 0 && now-max(c.since, b.lastCrowded) >= c.Patience {
		return c
	}
	return nil
}

// evictStalled reports whether n units will be free once the evicted holders have left.
func (b *Budget) evictStalled(all *survey, n int) bool {
	return b.evictUntil(all, n, func() *Claim { return victim(all.staying, 0, all.rankStalled) })
}

// evictMoving does the same with holders that are only slow, as far as they yield to a claim.
func (b *Budget) evictMoving(all *survey, to *Claim, n int) bool {
	return b.evictUntil(all, n, func() *Claim {
		if c := victim(all.staying, 0, all.rankMoving); c != nil && all.yields(c, to, n) {
			return c
		}
		return nil
	})
}

// evictThrottled does the same with holders that throttle, for any claim, because only a grant shows whether that is
// faster. The holders that have yet to prove slow get at most half of the limit, so the other half finishes its work.
func (b *Budget) evictThrottled(now time.Duration, all *survey, n int) bool {
	if unproven := all.heldByUnproven(); unproven > 0 && unproven+n > b.cfg.Limit/2 && now < b.nextSample {
		return false
	}
	rank := all.rankThrottled()
	return b.evictUntil(all, n, func() *Claim {
		c := victim(all.staying, 0, rank)
		if c != nil {
			b.nextSample = now + sampleInterval
		}
		return c
	})
}

func (b *Budget) evictUntil(all *survey, n int, choose func() *Claim) bool {
	for !b.fits(b.used-b.leaving, n) {
		c := choose()
		if c == nil {
			return false
		}
		delete(all.slow, c)
		if c.evicted = c.Holder.Evict(); c.evicted {
			b.leaving += c.held
			all.remove(c)
		}
	}
	return true
}

// victim returns the claim with the highest rank of the caller that holds most, among the callers that have one with a
// positive rank; nil: there is none. Callers are compared level by level, so a host with many tokens is one host. One
// that holds less than the average is spared, because it has not caused the shortage.
func victim(claims []*Claim, level int, rank func(*Claim) time.Duration) *Claim {
	if c := highest(claims, rank); c == nil || level == len(fair.Caller{}) {
		return c
	}
	groups, total := groupBy(claims, level, rank)
	for _, g := range groups {
		if g.held < total/len(groups) {
			break
		}
		if c := victim(g.claims, level+1, rank); c != nil {
			return c
		}
	}
	return nil
}

type group struct {
	claims []*Claim
	held   int
	rank   time.Duration // the highest of its claims
}

// groupBy groups claims by one level of their callers' names. The group that holds most comes first, and among equal ones
// that with the highest rank.
func groupBy(claims []*Claim, level int, rank func(*Claim) time.Duration) (groups []group, total int) {
	index := map[string]int{}
	for _, c := range claims {
		i, known := index[c.Caller[level]]
		if !known {
			i = len(groups)
			groups = append(groups, group{})
			index[c.Caller[level]] = i
		}
		groups[i] = group{append(groups[i].claims, c), groups[i].held + c.held, max(groups[i].rank, rank(c))}
		total += c.held
	}
	slices.SortStableFunc(groups, func(a, b group) int { return cmp.Or(cmp.Compare(b.held, a.held), cmp.Compare(b.rank, a.rank)) })
	return groups, total
}

func highest(claims []*Claim, rank func(*Claim) time.Duration) (found *Claim) {
	var most time.Duration
	for _, c := range claims {
		if r := rank(c); r > most {
			found, most = c, r
		}
	}
	return found
}
