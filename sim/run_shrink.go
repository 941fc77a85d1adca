package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"concord/sim/virtual"
)

// shrinker makes a failing run smaller, as long as it fails in the same way.
type shrinker struct {
	best     Report
	runs     int
	deadline time.Time
	progress func(string)
}

// Shrink looks for the smallest run that violates the same invariant as failed does. It uses delta debugging over
// faults and operations (Zeller and Hildebrandt: "Simplifying and Isolating Failure-Inducing Input", IEEE TSE 2002),
// and simple tries for everything else. It ends when it can leave nothing out, or after budget. It calls progress with
// each smaller run.
func Shrink(failed Report, budget time.Duration, progress func(string)) Repro {
	s := &shrinker{best: failed, deadline: time.Now().Add(budget), progress: progress}
	s.cutTime()
	s.faults()
	s.knobs()
	s.operations()
	s.faults()
	s.knobs()
	return Repro{Options: s.best.Options, Invariant: s.best.Failure.Invariant, Message: s.best.Failure.Message, Hash: s.best.Hash, Runs: s.runs}
}

// try runs o and keeps it if it fails in the same way. Invalid options could crash the run, and would not replay.
func (s *shrinker) try(o Options) bool {
	if time.Now().After(s.deadline) || o.validate() != nil {
		return false
	}
	s.runs++
	r := Run(o, nil)
	if r.Failure == nil || r.Failure.Invariant != s.best.Failure.Invariant {
		return false
	}
	s.best = r
	s.progress(fmt.Sprintf("run %d: %d faults, %s operations, %d servers, %d agents, %d clients", s.runs, len(r.Faults), operationCount(o), o.Servers, o.Agents, o.Clients))
	return true
}

func operationCount(o Options) string {
	if o.Operations == nil {
		return "all"
	}
	return strconv.Itoa(len(o.Operations))
}

// cutTime ends the faults just after the last one that can matter.
func (s *shrinker) cutTime() {
	o := s.best.Options
	o.Schedule = slices.Clone(s.best.Faults)
	if o.Schedule == nil {
		o.Schedule = []Fault{}
	}
	s.try(o)
	failedAt := s.best.Failure.At - faultsBegin
	o.Schedule = slices.DeleteFunc(slices.Clone(o.Schedule), func(f Fault) bool { return f.At > failedAt })
	s.try(o)
}

func (s *shrinker) faults() {
	virtual.Minimize(s.best.Options.Schedule, func(kept []Fault) bool {
		o := s.best.Options
		o.Schedule = kept
		return s.try(o)
	})
}

// operations keeps the operations that matter.
func (s *shrinker) operations() {
	virtual.Minimize(s.best.Begun, func(kept []string) bool {
		o := s.best.Options
		o.Operations = kept
		return s.try(o)
	})
}

// knobs tries to do without everything that can be switched off.
func (s *shrinker) knobs() {
	var ofSuites []func(*Options)
	for _, suite := range s.best.Options.activeSuites() {
		ofSuites = append(ofSuites, suite.knobs...)
	}
	for _, turn := range append(ofSuites, []func(*Options){
		func(o *Options) { o.Faults.FaultPoints = 0 },
		func(o *Options) { o.Faults.HeavyTail = false },
		func(o *Options) { o.Faults.LossPercent = 0 },
		func(o *Options) { o.Faults.DupPercent = 0 },
		func(o *Options) { o.Faults.ReorderPercent = 0 },
		func(o *Options) { o.Faults.DriftPercent = 0 },
		func(o *Options) { o.Network = Network{TCP: o.Network.TCP} },
		func(o *Options) { o.Bulk = 0 },
		func(o *Options) { o.Watchers = 0 },
		func(o *Options) { o.Agents = 0 },
		func(o *Options) { o.Agents = min(o.Agents, 1) },
		func(o *Options) { o.Clients = 1 },
		func(o *Options) { o.Clients = min(o.Clients, 2) },
		func(o *Options) { o.Keys = 1 },
		func(o *Options) { o.Servers, o.Network.Thin = min(o.Servers, 3), min(o.Network.Thin, 3) },
		func(o *Options) { o.Remote = Remote{} },
		func(o *Options) { o.Remote.Agents = 0 },
		func(o *Options) { o.Remote.Clients = min(o.Remote.Clients, 1) },
		func(o *Options) { o.Pebble = false },
		func(o *Options) { o.Encrypted = false },
		func(o *Options) { o.ACLs = false },
		func(o *Options) { o.History = false },
		func(o *Options) { o.HistoryByDefault = false },
		func(o *Options) { o.Faults.Every = nil }, // the schedule has taken its place
	}...) {
		o := s.best.Options
		before := fmt.Sprint(o)
		turn(&o)
		if fmt.Sprint(o) != before {
			s.try(o)
		}
	}
}
