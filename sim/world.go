// Package sim runs whole clusters of real nodes in one goroutine. They are package node with the codecs, stores and
// state machine of the product, on a virtual network, virtual disks and skewed clocks. The seed decides the faults. The
// same seed gives the same run, event by event. DESIGN.md has more.
package sim

import (
	"time"

	"concord/internal/prng"
	"concord/internal/tick"
	lin "concord/linearizability"
	"concord/sim/trace"
)

// World is a datacenter: its machines, its clients, and the known facts about its state. All datacenters of a run share
// a Timeline.
type World struct {
	*Timeline
	Options    Options // of this datacenter
	Datacenter string
	rng        *prng.Rand

	hosts          []*Host
	base           int // index of the first host
	faults         Faults
	nemesis        *nemesis
	conditions     []func() // each ends a fault that outlasts those of the schedule
	asked          *Host    // the server that a client agent asked last
	bulkBytes      int      // that bulk writers asked to write
	checks         checkers
	keys           *keyRotator
	foreign        *foreignPool // nil: there are none of Consul's agents
	wiretap        wiretap
	history        *lin.History
	past           past
	lockOps        []lin.LockOp // what lock clients did
	unlinearizable bool         // as the checkers found
	stale          []lin.Op     // reads that only promise some state that once was
}

// Timeline has the virtual time and all coming events.
type Timeline struct {
	run    Options // of the whole run
	now    time.Duration
	events tick.Agenda[event]
	trace  trace.Hash
	log    func(format string, args ...any) // nil: silent

	worlds     []*World         // the datacenters
	actors     []actor          // in all of them
	byAddr     map[string]*Host // of every endpoint
	net        *network
	clusters   *twoClusters    // nil: each datacenter has one cluster
	quietUntil time.Duration   // clients begin nothing before
	healed     time.Duration   // when all faults ended; 0: not yet
	twins      int             // made so far
	operations map[string]bool // of Options.Operations
	begun      []string        // operations
	failure    *Failure
	spans      []lin.Span
	stats      Stats
}

// Stats counts what happened.
type Stats struct {
	Events    uint64
	Simulated time.Duration
	Messages  uint64
	Dropped   uint64
	Elections uint64
	Writes    uint64 // acknowledged
	Reads     uint64 // answered
	Unknown   uint64 // operations without a certain outcome
	// Coverage counts events by name: faults, transitions of roles and membership, fault points that fired, and kinds
	// of lines that the nodes logged.
	Coverage map[string]int
}

// event is something that happens at a time.
type event struct {
	kind string
	host int // -1: none
	f    func()
}

// at calls f at a time; kind and host describe it in the trace.
func (w *Timeline) at(t time.Duration, kind string, host int, f func()) {
	w.events.Add(max(t, w.now), event{kind, host, f})
}

func (w *Timeline) after(d time.Duration, kind string, host int, f func()) {
	w.at(w.now+d, kind, host, f)
}

// runUntil runs all events up to a time, or until a check fails.
func (w *Timeline) runUntil(end time.Duration) {
	for at, e := range w.events.Until(end) {
		if w.failure != nil {
			return
		}
		w.now = at
		w.stats.Events++
		w.note(e.kind, uint64(e.host), uint64(at))
		e.f()
	}
	if w.failure == nil {
		w.now = max(w.now, end)
	}
}

// note adds to the trace.
func (w *Timeline) note(kind string, numbers ...uint64) {
	w.trace.Text(kind)
	for _, n := range numbers {
		w.trace.Word(n)
	}
}

// cover counts something for the coverage table.
func (w *Timeline) cover(what string) { w.stats.Coverage[what]++ }

func (w *Timeline) logf(format string, args ...any) {
	if w.log != nil {
		w.log("%12s  "+format, append([]any{w.now.Truncate(time.Microsecond)}, args...)...)
	}
}

// span begins something that lasts, for the report, and returns the function that ends it.
func (w *Timeline) span(lane, kind, text string) (end func()) {
	i := len(w.spans)
	w.spans = append(w.spans, lin.Span{Lane: lane, Kind: kind, Text: text, Start: w.now, End: -1})
	return func() {
		if w.spans[i].End < 0 {
			w.spans[i].End = w.now
		}
	}
}
