package sim

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/agent/node"
)

// suite is the workloads, faults and checks that test one promise of the product. The engine knows a suite only by this
// value, and by the hooks that the suite's workloads register. Each run has one main suite.
type suite struct {
	// key is the option that turns the suite on, by its path in a run's file.
	key string
	// guest tells that the suite is never the main suite. A guest runs if the main suite has a workload with the
	// guest's key.
	guest bool
	// workloads make the actors. Their order is part of what a seed means.
	workloads []workload
	// faults are the kinds that need the suite.
	faults []faultKind
	// lendsFaults tells that the faults rely on no actor, so they also run if another suite takes precedence.
	lendsFaults bool
	// promises has each name with which the suite's own checks fail a run.
	promises map[string]promise
	// common adapts the checks that the engine makes in every run.
	common commonChecks

	// A run's file is refused if it lacks a key of needs, or has a key of refuses.
	needs, refuses []string
	// settings are the keys that have no effect without the suite.
	settings []string
	// uses are the keys that have an effect in this suite, although their own suite or workload does not run.
	uses []string

	// The remaining fields may be nil.

	// validate reports the suite's values that are out of range. It is also called if the suite is off.
	validate func(Options) error
	// requires lists what else the suite's keys and faults need in order to have an effect.
	requires func(Options) []requirement
	// knobs each make a failed run smaller, for the shrinker.
	knobs []func(*Options)
	// setUp is called for each datacenter, before the actors are made.
	setUp func(*World)
	// configure changes the configuration of a node that starts.
	configure func(*Host, *node.Config)
	// untilBusy is how long clients wait if they would begin an operation at a time.
	untilBusy func(at time.Duration) time.Duration
	// play replaces all phases of a run after the boot, and their checks.
	play func(*World)
}

// workload is one kind of actor.
type workload struct {
	// key is the option that asks for the workload; "": it always runs.
	key  string
	make func(*World) []actor
}

// commonChecks adapts the engine's checks to a suite. The zero value suits most suites.
type commonChecks struct {
	// undoesWrites tells that restores undo acknowledged writes, so the history is checked in parts.
	undoesWrites bool
	// forksLog tells that there may be more than one log, so the spare state machine cannot follow.
	forksLog bool
	// queries chooses the queries that the spare state machine evaluates after each entry.
	queries queryChoice
	// beliefsEvery is the time between two looks at what all members believe; 0: the usual time.
	beliefsEvery time.Duration
	// An unjudged run leaves out the spare state machine, the checks of its entries, and the check of reported ages.
	// These fields keep each of the three, because the suite's own promise depends on it.
	keepsSpare, keepsEntryChecks, keepsAges bool
}

// has tells whether the key at a path has a value.
func (o Options) has(path string) bool {
	v := reflect.ValueOf(o)
	for key := range strings.SplitSeq(path, ".") {
		v = v.FieldByIndex(keysOf(v.Type())[key].Index)
	}
	return !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0)
}

// isOn tells whether the options ask for a suite.
func (o Options) isOn(s *suite) bool { return s.key == "" || o.has(s.key) }

// mainSuite is the first suite of the table that is on, and no guest.
func (o Options) mainSuite() *suite {
	return suites[slices.IndexFunc(suites, func(s *suite) bool { return !s.guest && o.isOn(s) })]
}

// takes tells whether a key has an effect on the suite's workloads or checks.
func (s *suite) takes(key string) bool {
	return key == s.key || slices.Contains(s.uses, key) ||
		slices.ContainsFunc(s.workloads, func(w workload) bool { return w.key == key })
}

// runs tells whether a suite is on, and no other suite has taken its place.
func (o Options) runs(s *suite) bool {
	main := o.mainSuite()
	return s == main || s.key != "" && o.isOn(s) && main.takes(s.key)
}

// borrowsFaults tells whether the run has faults of a suite whose place another suite has taken.
func (o Options) borrowsFaults(s *suite) bool {
	return s.lendsFaults && o.isOn(s) && !o.runs(s) && o.hasFault(namesOf(s.faults)...)
}

// activeSuites are the suites that run, or lend their faults to the run.
func (o Options) activeSuites() []*suite {
	return slices.DeleteFunc(slices.Clone(suites), func(s *suite) bool { return !o.runs(s) && !o.borrowsFaults(s) })
}

// commonChecks returns the main suite's settings of the checks. Restores undo writes whichever suite has brought them.
func (o Options) commonChecks() commonChecks {
	c := o.mainSuite().common
	c.undoesWrites = slices.ContainsFunc(o.activeSuites(), func(s *suite) bool { return s.common.undoesWrites })
	return c
}

// stateOf returns what a suite keeps about a datacenter, which is found by its type. At first it is the zero value.
func stateOf[T any](w *World) *T {
	kind := reflect.TypeFor[T]()
	if w.states[kind] == nil {
		w.states[kind] = new(T)
	}
	return w.states[kind].(*T)
}
