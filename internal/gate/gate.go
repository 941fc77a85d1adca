// Package gate bounds the work that is under way. Further callers sleep in a fair queue until there is room.
//
// A semaphore would let work that is stuck keep all others out, such as the upload of a client that has stopped
// sending, or a write for a datacenter that is down. So the passes of the gate lapse soon if no work succeeds, and
// their room goes to the next callers. While work is merely slow they last much longer, or the gate would let in more
// than gets done.
package gate

import (
	"context"
	"errors"
	"sync"
	"time"

	"concord/internal/fair"
)

// A pass counts in the generation in which it was issued, and in the next. A generation ends after a period in which no
// work has succeeded, or else after mostPeriods.
const (
	period      = 500 * time.Millisecond
	mostPeriods = 10
)

// ErrNoRoom says that a caller has waited for as long as it may.
var ErrNoRoom = errors.New("no room in time")

// Gate admits callers while the cost of their passes is below its limit.
type Gate struct {
	limit int

	mu         sync.Mutex
	waiting    fair.Queue[*waiter]
	generation int
	used       [2]int    // by the passes of the present generation and the last one, each at its number modulo 2
	periods    int       // that have ended in the present generation
	ends       time.Time // when the present period does
	succeeded  bool      // some work has in this period
	timer      bool      // is set to end the period
	progress   time.Time // when work last succeeded while callers waited
}

// Pass is the room of one caller. Its zero value is none.
type Pass struct {
	gate             *Gate
	generation, cost int
}

type waiter struct {
	cost  int
	gone  bool
	admit chan Pass
}

// Patience says how long a caller waits: at most Total, and at most Stalled while no work makes progress.
type Patience struct{ Total, Stalled time.Duration }

// New returns a gate for work that costs at most limit in all. The last caller that it admits may exceed that.
func New(limit int) *Gate { return &Gate{limit: limit} }

// Try admits a caller if that takes no waiting.
func (g *Gate) Try(cost int) (Pass, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.admitWaiting(); !g.hasRoom() {
		return Pass{}, false
	}
	return g.issue(cost), true
}

// Wait admits a caller in its turn. It fails with ErrNoRoom, or with the error of the context.
func (g *Gate) Wait(ctx context.Context, from fair.Caller, cost int, p Patience) (Pass, error) {
	w, begun := &waiter{cost: cost, admit: make(chan Pass, 1)}, time.Now()
	g.mu.Lock()
	g.waiting.Push(from, w, cost)
	g.admitWaiting()
	g.mu.Unlock()
	for left := min(p.Total, p.Stalled); left > 0 && ctx.Err() == nil; left = g.timeLeft(begun, p) {
		timer := time.NewTimer(left)
		select {
		case pass := <-w.admit:
			timer.Stop()
			return pass, nil
		case <-ctx.Done():
			timer.Stop()
		case <-timer.C:
		}
	}
	g.mu.Lock()
	w.gone = true
	g.mu.Unlock()
	select {
	case pass := <-w.admit:
		pass.Leave(false)
	default:
	}
	if ctx.Err() != nil {
		return Pass{}, ctx.Err()
	}
	return Pass{}, ErrNoRoom
}

func (g *Gate) timeLeft(begun time.Time, p Patience) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return min(time.Until(begun.Add(p.Total)), time.Until(g.progress.Add(p.Stalled)))
}

// Waiting is the number of callers in the queue. It includes those that have given up, until their turn.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting.Len()
}

// Held reports whether the pass is one.
func (p *Pass) Held() bool { return p.gate != nil }

// Leave returns the pass, if it is one, and says whether its work has succeeded.
func (p *Pass) Leave(succeeded bool) {
	g := p.gate
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.gate = nil; p.generation >= g.generation-1 {
		g.used[p.generation%2] -= p.cost
	}
	if g.succeeded = g.succeeded || succeeded; g.waiting.Len() == 0 {
		return
	}
	if succeeded {
		g.progress = time.Now()
	}
	g.admitWaiting()
}

func (g *Gate) hasRoom() bool { return g.used[0]+g.used[1] < g.limit }

func (g *Gate) issue(cost int) Pass {
	g.used[g.generation%2] += cost
	return Pass{g, g.generation, cost}
}

// admitWaiting lets old passes lapse, and gives the room to those who wait. If some are left, it plans the next look.
func (g *Gate) admitWaiting() {
	if time.Until(g.ends) <= 0 {
		if g.periods++; !g.succeeded || g.periods == mostPeriods {
			g.generation++
			g.used[g.generation%2], g.periods = 0, 0
		}
		g.succeeded, g.ends = false, time.Now().Add(period)
	}
	for g.waiting.Len() > 0 && g.hasRoom() {
		if w := g.waiting.Pop(); !w.gone {
			w.admit <- g.issue(w.cost)
		}
	}
	if g.waiting.Len() > 0 && !g.timer {
		g.timer = true
		time.AfterFunc(time.Until(g.ends), g.onPeriodEnded)
	}
}

func (g *Gate) onPeriodEnded() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = false
	g.admitWaiting()
}
