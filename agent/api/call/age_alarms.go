package call

import (
	"context"
	"sync"
	"time"
)

// Confirmer returns a time up to which the agent's blocking stale reads for a datacenter have missed no commit. It
// holds for those that began before that time. With probe it may ask the servers. Otherwise it tells what the agent's
// regular probes have shown. A nil Confirmer takes the silence of the servers for proof.
type Confirmer func(ctx context.Context, datacenter string, probe bool) time.Time

func (c Confirmer) upTo(ctx context.Context, datacenter string, probe bool) time.Time {
	if c == nil {
		return time.Now()
	}
	return c(ctx, datacenter, probe)
}

const (
	// confirmAhead is how long before a bound an alarm asks for a confirmation, because the servers may be far away.
	confirmAhead = time.Second
	// confirmAgain is the least time between two of its questions.
	confirmAgain = 200 * time.Millisecond
)

// ageAlarms interrupt the blocking queries that may have missed a change for longer than their clients allow. Queries
// with the same subject and bound share an alarm, so an idle one costs nothing.
type ageAlarms struct {
	mu  sync.Mutex
	all map[ageLimit]*ageAlarm
}

type ageLimit struct {
	subject any // a datacenter's name, or a response in the cache
	bound   time.Duration
}

// ageAlarm is guarded by the mutex of ageAlarms.
type ageAlarm struct {
	timer     *time.Timer
	confirmed time.Time
	waiting   map[context.Context]context.CancelFunc
}

// watch returns a context that also ends when the subject's last confirmation is older than the bound. It begins with
// the one at since, and confirm gets later ones. The caller must call release.
func (as *ageAlarms) watch(ctx context.Context, limit ageLimit, since time.Time,
	confirm func() time.Time) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	as.mu.Lock()
	defer as.mu.Unlock()
	a := as.all[limit]
	if a == nil {
		if as.all == nil {
			as.all = map[ageLimit]*ageAlarm{}
		}
		a = &ageAlarm{confirmed: since, waiting: map[context.Context]context.CancelFunc{}}
		a.timer = time.AfterFunc(a.pause(limit.bound), func() { as.check(limit, a, confirm()) })
		as.all[limit] = a
	}
	a.waiting[ctx] = cancel
	return ctx, func() {
		cancel()
		as.mu.Lock()
		defer as.mu.Unlock()
		if delete(a.waiting, ctx); len(a.waiting) == 0 && as.all[limit] == a {
			a.timer.Stop()
			delete(as.all, limit)
		}
	}
}

// pause is the time until the next check.
func (a *ageAlarm) pause(bound time.Duration) time.Duration {
	left := bound - time.Since(a.confirmed)
	if bound < confirmAgain { // a tiny bound must not keep the processor busy
		return confirmAgain
	}
	return min(left, max(left-confirmAhead, confirmAgain))
}

func (as *ageAlarms) check(limit ageLimit, a *ageAlarm, confirmed time.Time) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if as.all[limit] != a {
		return
	}
	if confirmed.After(a.confirmed) {
		a.confirmed = confirmed
	}
	if time.Since(a.confirmed) < limit.bound {
		a.timer.Reset(a.pause(limit.bound))
		return
	}
	delete(as.all, limit)
	for _, cancel := range a.waiting {
		cancel()
	}
}
