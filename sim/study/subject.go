// Package study runs a simulation under many settings, with the same seeds for each, and compares what it measures.
//
// A [Subject] is what can be simulated, such as a cluster of Raft. A [Study] says which settings to vary and what to
// show, and is what a study file contains. Its [Plan] has a [Cell] for each combination of the settings. Package report
// writes the results, and docs/studies.md explains them to users.
package study

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"concord/internal/setting"
	"concord/sim/trace"
)

// Subject is something to study.
//
// Its settings are the exported fields of its Setup, and of the structs in that, named in kebab case without a prefix.
// A field may be a bool (on or off), a number, a time.Duration, a string, or an encoding.TextUnmarshaler with a String
// method. A tag such as `options:"crash,reads"` limits a string, and "" then stands for the first option. Functions,
// interfaces, maps, slices and pointers are no settings. Users cannot give negative numbers, and "none" is 0.
type Subject struct {
	Name, About string
	// Presets are the values of the setting "preset", which applies before all others. The first is the default.
	Presets []Preset
	// Names renames settings, by the name of the Go field: "GossipNodes": "fanout". With "-" a field is no setting.
	Names map[string]string
	// Meanings describes each setting whose field has no tag `about:"..."`, by the name of the setting.
	Meanings map[string]string
	// Rules are the bits of the field Without. Each is a setting that is on unless its bit is set.
	Rules []Rule
	// Measures are all that a run may report, the most important first.
	Measures []Measure
	// Loads are the settings that raise the load, the most direct first. A report looks for the peak of the throughput along such a setting.
	Loads []string
	// Essentials are the settings without which a throughput means nothing. A plot about capacity names their defaults.
	Essentials []string
	// Protocols can run in the place of the built-in protocol. See With.
	Protocols []Protocol
	// Core is the struct with the settings of the built-in protocol. Only their names may also be those of a Protocol's settings.
	Core reflect.Type
}

// Preset is a named set of values for all settings.
type Preset struct {
	Name, About string
	// New returns a pointer to a struct in which the defaults are filled in.
	New func() Setup
}

// Rule is a part of a protocol that can be switched off.
type Rule = setting.Rule

// Measure is a number that a run reports.
type Measure struct {
	Name, Unit, About string
	// OverTime tells that it is in Result.Series. Unless Result.Values has it too, its value is the last of the series.
	OverTime bool
	// Appended puts its column of the CSV file behind the hash, so that the columns of earlier releases keep their places.
	Appended bool
	// OfCapacity tells that it is about the limits of the hosts. A report shows it on request, or for Result.AboutCapacity.
	OfCapacity bool
	// Sampled tells that it is the mean of Result.Samples. Each percentile of those is a measure too, such as commit-p99.9.
	Sampled bool
	// Own tells that only the protocols that list it have it.
	Own bool
}

// Setup has a value for each setting.
type Setup interface {
	// Resolve is called once, after the settings are stored. given tells whether the user chose a setting. Resolve
	// derives those that follow others, turns a 0 into the protocol's spelling of "none", and joins all problems. If
	// each is a NoEffect, the Setup must be ready to run. The engine then refuses each given setting that the
	// WithDefaults method of its struct would replace. It also resolves a shallow copy again, as if all settings were
	// given, to learn which defaults matter.
	Resolve(given func(setting string) bool) error
	// Run simulates once. It must not change the Setup, because many seeds run at the same time. An error ends the study.
	Run(seed uint64) (Result, error)
}

// Sized is a Setup with a number of hosts. Reports name its size, and warn of regions without a host.
type Sized interface {
	// Size returns the setting that chooses the size, and the number of all hosts.
	Size() (setting string, hosts int)
}

// Uneven is a Setup whose servers may differ in the settings of their protocol, as with a.election-timeout=1s.
type Uneven interface {
	Sized
	// SetServers is called after Resolve, with the settings for single servers. All of these servers exist.
	SetServers(setting.List) error
}

// Selective is a Setup with settings that only some protocols get.
type Selective interface {
	// Withheld returns the settings that cannot affect the chosen protocol. It is called on a preset, instead of Resolve.
	Withheld() []string
}

// Explained is a Setup that says what its model assumes. Reports print that above the table.
type Explained interface {
	// Assumptions returns sentences about what affects these runs and is no setting.
	Assumptions() []string
}

// Drawable is a Setup whose runs may report a Violation.
type Drawable interface {
	// Trace repeats the run of a seed, and returns what led to its violation.
	Trace(seed uint64) ([]trace.Event, error)
}

// Lengthy is a Setup whose runs may take long.
type Lengthy interface {
	// Estimate returns how long a run may take on an ordinary core.
	Estimate() time.Duration
	// Watch is Run, and calls progress with the share of the run that is done.
	Watch(seed uint64, progress func(share float64)) (Result, error)
}

// Real is a Setup that may run in real time. Such a run needs the machine for itself, and no seed repeats it.
type Real interface{ InRealTime() bool }

// RunOn is the setting that chooses between the simulator and real sockets. The other two are its values.
const RunOn, OnSimulator, OnSockets = "run-on", "simulator", "sockets"

// NoEffect is the error of a given setting that cannot change a run. A study refuses the setting unless it matters in
// another cell, so that "-fanout=5 -vary extra-gossip=on,off" runs.
type NoEffect struct{ Setting, Needs string }

func (e NoEffect) Error() string { return e.Setting + " has no effect here: it needs " + e.Needs }

// Result is what one run measured. Runs are the independent samples of all statistics, so a run that sees many events
// reports their mean or a percentile. A run leaves out the measures that do not apply to its settings.
type Result struct {
	Values map[string]float64
	// Series have the same times for all seeds, but may end early after a violation.
	Series map[string][]Point
	// Samples has the sorted values of the single requests, for each Sampled measure.
	Samples map[string][]float64
	// Sites has the Values, Samples and Unbounded of the requests from each site. See Sited.
	Sites map[string]*Result
	// Drawn has the settings that the seed chose, such as the leader's region. Reports split the runs by them.
	Drawn Pairs
	// Hash is that of the trace. It depends on what happened, never directly on the settings.
	Hash string

	// Checked names the safety properties that the run was checked for. Without any, it has no verdict.
	Checked string
	// Violation is the first one, or nil.
	Violation *Violation
	// Warnings are sentences about what may make the figures misleading. Reports count the runs that have each.
	Warnings []string
	// Caveats has the warning that concerns only one measure, by its name. Plots of other measures leave it out.
	Caveats map[string]string
	// Marks are the events that the plots of its series show.
	Marks Events

	// AboutCapacity tells that the run's settings are meant to load the hosts, so that a report shows their limits unasked.
	AboutCapacity bool
	// Utilizations has each resource of each host.
	Utilizations []Utilization
	// Troubles mark the run's point, in a report about capacity.
	Troubles []Trouble
	// Unbounded are the measures that have no value, because overload makes them grow with the duration.
	Unbounded []string
	// Simplifications are clauses such as "the runs had no faults". They stand below each plot.
	Simplifications []string
}

// Violation is a safety property that a run has broken, and how.
type Violation struct{ Property, Detail string }

// Warn adds a warning, unless the result has it.
func (r *Result) Warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}

// Point is the value of a measure at a time, which is negative during the warm-up.
type Point struct{ Seconds, Value float64 }

// Never is the value of a measure whose event had not happened when the run ended. Such a run is censored.
var Never = math.Inf(1)
