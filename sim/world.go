// Package sim runs whole clusters of real nodes in one goroutine. They are package node with the codecs, stores and
// state machine of the product, on a virtual network, virtual disks and skewed clocks. The seed decides the faults. The
// same seed gives the same run, event by event. DESIGN.md has more.
package sim

import (
	"reflect"
	"time"

	"concord/agent/node"
	"concord/internal/prng"
	lin "concord/linearizability"
	"concord/sim/situation"
	"concord/sim/situation/swimwatch"
	"concord/sim/variant"
	"concord/sim/virtual"
	"concord/spec"
)

// World is a datacenter: its machines, its clients, and the known facts about its state.
type World struct {
	*simulation
	Options    Options // of this datacenter
	Datacenter string
	rng        *prng.Rand
	tune       func(*node.Config) // nil: agents keep the configuration that the options give them

	interrupter interrupter // nil: faults come only by the clock

	hosts          []*Host
	base           int // index of the first host
	faults         Faults
	nemesis        *nemesis
	conditions     []func() // each ends a fault that outlasts those of the schedule
	asked          *Host    // the server that a client agent asked last
	bulkBytes      int      // that bulk writers asked to write
	lastKeys       []string // that were written or deleted
	checks         checkers
	lanSituations  swimwatch.Watch
	keys           *keyRotator
	wiretap        wiretap
	history        *lin.History
	past           past
	lockOps        []lin.LockOp // what lock clients did
	unlinearizable bool         // as the checkers found
	stale          []lin.Op     // reads that only promise some state that once was

	hooks  hooks
	states map[reflect.Type]any // of the suites: see stateOf
}

// simulation is what all datacenters of a run share.
type simulation struct {
	*virtual.Timeline
	run     Options         // of the whole run
	variant variant.Variant // of its options
	suite   *suite          // the main one
	common  commonChecks

	worlds     []*World         // the datacenters
	actors     []actor          // in all of them
	byAddr     map[string]*Host // of every endpoint
	net        *network
	quietUntil time.Duration   // clients begin nothing before
	healed     time.Duration   // when all faults ended; 0: not yet
	twins      int             // made so far
	copiedIDs  []string        // that twins have run with
	aimed      int             // clients that faults have made so far
	operations map[string]bool // of Options.Operations
	begun      []string        // operations
	failure    *Failure
	lasting    int                     // faults that have yet to be repaired
	refusals   map[refusal]func() bool // each draws whether such work fails
	tracer     *tracer                 // nil: events are not recorded
	spans      []lin.Span
	stats      Stats

	wanSituations swimwatch.Watch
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
	// Tried has a sentence for each outage from which a fleet has recovered, and for each case of a node's health.
	Tried []string
	// Raft and Swim count what the judges of the two protocols have seen.
	Raft, Swim spec.Tally
	// Situations counts the moments at which a broken rule of safety would do harm. An unjudged run counts none.
	Situations situation.Tally
}

// cover counts something for the coverage table.
func (w *simulation) cover(what string) { w.stats.Coverage[what]++ }

// span begins something that lasts, for the report, and returns the function that ends it.
func (w *simulation) span(lane, kind, text string) (end func()) {
	i := len(w.spans)
	w.spans = append(w.spans, lin.Span{Lane: lane, Kind: kind, Text: text, Start: w.Now(), End: -1})
	return func() {
		if w.spans[i].End < 0 {
			w.spans[i].End = w.Now()
		}
	}
}
