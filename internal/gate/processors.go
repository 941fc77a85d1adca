package gate

import (
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// lookInterval is how often a gate looks at the processors, while callers wait or it has extra room.
	lookInterval = time.Millisecond
	// shrinkShare is the part of the extra room that one look takes back: one in so many.
	shrinkShare = 32
)

// ForProcessors returns a gate for work that needs the processors, with room for so many callers on each.
//
// Such work may also wait, for another machine or for a slow client. So the gate gains room for as long as callers wait
// while the processors are idle, and loses it again otherwise.
func ForProcessors(each int) *Gate {
	return &Gate{limit: each * runtime.GOMAXPROCS(0), idle: processorsIdle}
}

func (g *Gate) lookAtProcessors() {
	idle := g.idle()
	g.mu.Lock()
	defer g.mu.Unlock()
	if idle && g.waiting.Len() > 0 {
		g.extra += g.limit
	} else {
		g.extra = g.extra * (shrinkShare - 1) / shrinkShare
	}
	g.timer = false
	g.admitWaiting()
}

// processorsIdle reports whether fewer goroutines wait for a processor than there are processors.
func processorsIdle() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() < uint64(runtime.GOMAXPROCS(0))
}
