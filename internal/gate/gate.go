// Package gate bounds the work that is under way. Further callers sleep in a fair queue until there is room.
//
// A semaphore would let work that is stuck keep all others out, such as the upload of a client that has stopped
// sending, or a write for a datacenter that is down. So a pass lapses soon, and its room goes to the next caller. Work
// that waits for the same resource as all the others extends its pass, or the gate would let in more than gets done.
package gate

import (
	"context"
	"errors"
	"sync"
	"time"

	"concord/internal/fair"
)

// A pass counts for one or two periods, and an extended one for one or two long periods.
const (
	period     = 500 * time.Millisecond
	longPeriod = 5 * time.Second
)

// ErrNoRoom says that a caller has waited for as long as it may.
var ErrNoRoom = errors.New("no room in time")

// Gate admits callers while the cost of their passes is below its limit.
type Gate struct {
	limit int
	idle  func() bool // nil, except in a gate ForProcessors

	mu              sync.Mutex
	waiting         fair.Queue[*waiter]
	usual, extended passes
	timer           bool      // is set for the next look
	progress        time.Time // when work last succeeded while callers waited
	failing         bool      // some has failed since, and callers have waited all the time
	extra           int       // room beyond the limit, in a gate ForProcessors
}

// passes counts those that were issued in the present period and in the last one.
type passes struct {
	number int    // of the present period
	used   [2]int // each at the number of its period modulo 2
	ends   time.Time
}

// advance lets the older passes lapse if the period is over.
func (ps *passes) advance(period time.Duration) {
	if time.Until(ps.ends) <= 0 {
		ps.number++
		ps.used[ps.number%2], ps.ends = 0, time.Now().Add(period)
	}
}

// Pass is the room of one caller. Its zero value is none.
type Pass struct {
	gate         *Gate
	among        *passes
	period, cost int
}

type waiter struct {
	cost  int
	gone  bool
	admit chan Pass
}

// Patience says how long a caller waits: at most Total, and only for Stalled if all work fails meanwhile.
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
	return g.issue(&g.usual, cost), true
}

// Wait admits a caller in its turn. It fails with ErrNoRoom, or with the error of the context.
func (g *Gate) Wait(ctx context.Context, from fair.Caller, cost int, p Patience) (Pass, error) {
	w, begun := &waiter{cost: cost, admit: make(chan Pass, 1)}, time.Now()
	g.mu.Lock()
	g.failing = g.failing && g.waiting.Len() > 0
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
		return pass, nil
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
	stalled := time.Until(g.progress.Add(p.Stalled))
	if !g.failing { // the work may only be slow
		stalled = max(stalled, period)
	}
	return min(time.Until(begun.Add(p.Total)), stalled)
}

// Waiting is the number of callers in the queue. It includes those that have given up, until their turn.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting.Len()
}

// Held reports whether the pass is one.
func (p *Pass) Held() bool { return p.gate != nil }

// Extend makes a pass count for longer, also one that has lapsed.
func (p *Pass) Extend() {
	g := p.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	p.end()
	g.extended.advance(longPeriod)
	*p = g.issue(&g.extended, p.cost)
}

// Leave returns the pass, if it is one, and says whether its work has succeeded.
func (p *Pass) Leave(succeeded bool) {
	g := p.gate
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.end(); g.waiting.Len() == 0 {
		return
	}
	if g.failing = !succeeded; succeeded {
		g.progress = time.Now()
	}
	g.admitWaiting()
}

func (p *Pass) end() {
	if p.gate = nil; p.period >= p.among.number-1 {
		p.among.used[p.period%2] -= p.cost
	}
}

func (g *Gate) used() int {
	return g.usual.used[0] + g.usual.used[1] + g.extended.used[0] + g.extended.used[1]
}

func (g *Gate) hasRoom() bool { return g.used() < g.limit+g.extra }

func (g *Gate) issue(among *passes, cost int) Pass {
	among.used[among.number%2] += cost
	return Pass{g, among, among.number, cost}
}

// admitWaiting lets old passes lapse, and gives the room to those who wait. If some are left, it plans the next look.
func (g *Gate) admitWaiting() {
	if g.usual.advance(period); !g.hasRoom() {
		g.extended.advance(longPeriod)
	}
	for g.waiting.Len() > 0 && g.hasRoom() {
		if w := g.waiting.Pop(); !w.gone {
			w.admit <- g.issue(&g.usual, w.cost)
		}
	}
	if (g.waiting.Len() > 0 || g.extra > 0) && !g.timer {
		g.timer = true
		if g.idle != nil {
			time.AfterFunc(lookInterval, g.lookAtProcessors)
		} else {
			time.AfterFunc(time.Until(g.usual.ends), g.onPeriodEnded)
		}
	}
}

func (g *Gate) onPeriodEnded() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = false
	g.admitWaiting()
}
