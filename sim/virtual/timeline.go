// Package virtual is the time, the clocks and the network of Concord's deterministic simulators.
//
// A [Timeline] runs events in order of virtual time. A [Network] decides what happens to each packet between two hosts,
// and is a transport.Endpoint for each of them. A [Clock] is a host's own view of the time. [Minimize] shrinks the list
// of faults of a failing run.
//
// Everything runs in the caller's goroutine, and nothing is safe for concurrent use. The same seed and the same calls
// give the same run.
package virtual

import (
	"time"

	"concord/internal/tick"
	"concord/sim/trace"
)

// NoHost is the host of an event that belongs to none.
const NoHost = -1

// Timeline has the virtual time and all coming events. Those of one time run in the order in which they were added.
type Timeline struct {
	// Log, if not nil, gets the lines of Logf.
	Log func(format string, args ...any)
	// Trace is the hash of all events so far. Add whatever else tells two runs apart.
	Trace trace.Hash

	now     time.Duration
	agenda  tick.Agenda[event]
	events  uint64
	stopped bool
}

type event struct {
	kind string
	host int
	f    func()
}

// NewTimeline returns a timeline at time 0, without events.
func NewTimeline() *Timeline { return &Timeline{Trace: trace.New()} }

// Now is the virtual time.
func (t *Timeline) Now() time.Duration { return t.now }

// At calls f at a time, or now if that has passed. kind and host describe the event in the trace.
func (t *Timeline) At(at time.Duration, kind string, host int, f func()) {
	t.agenda.Add(max(at, t.now), event{kind, host, f})
}

// After is At for a time that counts from now.
func (t *Timeline) After(d time.Duration, kind string, host int, f func()) {
	t.At(t.now+d, kind, host, f)
}

// RunUntil runs all events up to and including a time, which is the present afterwards.
func (t *Timeline) RunUntil(end time.Duration) {
	for t.Step(end) {
	}
}

// Step runs the next event, and tells whether there was one up to end. If there was none, the time moves on to end.
func (t *Timeline) Step(end time.Duration) bool {
	if t.stopped {
		return false
	}
	for at, e := range t.agenda.Until(end) {
		t.now = at
		t.events++
		t.Note(e.kind, uint64(e.host), uint64(at))
		e.f()
		return true
	}
	t.now = max(t.now, end)
	return false
}

// Next returns the time of the next event, or end if no event comes earlier.
func (t *Timeline) Next(end time.Duration) time.Duration { return t.agenda.First(end) }

// Stop ends the run: no further event runs, and the time stands still.
func (t *Timeline) Stop() { t.stopped = true }

// Events is the number of events that have run.
func (t *Timeline) Events() uint64 { return t.events }

// Hash is that of all events, notes and delivered messages so far.
func (t *Timeline) Hash() string { return t.Trace.String() }

// Note adds to the trace.
func (t *Timeline) Note(kind string, numbers ...uint64) {
	t.Trace.Text(kind)
	for _, n := range numbers {
		t.Trace.Word(n)
	}
}

// Logf writes a line to Log, after the time.
func (t *Timeline) Logf(format string, args ...any) {
	if t.Log != nil {
		t.Log("%12s  "+format, append([]any{t.now.Truncate(time.Microsecond)}, args...)...)
	}
}
