package cputime

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// Meter adds up the processor time of one request. Go keeps no such time for a goroutine, and the time of the process
// or of the clock includes the work of others. So the request marks the sections in which it computes.
// A nil Meter measures nothing.
type Meter struct{ sum atomic.Int64 }

type meterKey struct{}

// WithMeter returns a context that carries a new meter.
func WithMeter(ctx context.Context) (context.Context, *Meter) {
	m := new(Meter)
	return context.WithValue(ctx, meterKey{}, m), m
}

// MeterOf returns the meter of a context; nil: it has none.
func MeterOf(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// maxSections bounds the sections under way, because each keeps a thread.
const maxSections = 64

var sections = make(chan struct{}, maxSections)

// Run calls f, and adds its processor time. f must neither call Run nor wait for the network.
func (m *Meter) Run(f func()) {
	if m == nil {
		f()
		return
	}
	sections <- struct{}{}
	defer func() { <-sections }()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := time.Now()
	before, err := Thread()
	f()
	after, _ := Thread()
	took := time.Since(began)
	if err == nil {
		took = min(took, after-before) // on Windows, a short section may get a whole tick
	}
	m.Add(took)
}

// Add counts work that is estimated.
func (m *Meter) Add(d time.Duration) { m.sum.Add(int64(d)) }

// Total is the time so far.
func (m *Meter) Total() time.Duration { return time.Duration(m.sum.Load()) }
