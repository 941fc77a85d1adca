package sim

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"concord/internal/prng"
)

// Fault is one fault of a run. It draws its victim from its own stream of randomness. So it stays the same when another
// fault is left out.
type Fault struct {
	At   time.Duration `json:"at_ns"` // since the faults began
	Kind string        `json:"kind"`
	N    int           `json:"n"` // its number among those of its kind
}

// faultKind is a kind of fault that a schedule can have.
type faultKind struct {
	name   string
	lo, hi time.Duration // bounds of the mean time between two of them in the swarm
	// make makes the fault and describes it, "" if there was no possible victim.
	make func(n *nemesis, r *prng.Rand) string
}

// schedule draws the faults of a run.
func schedule(o Options, rng *prng.Rand) []Fault {
	if o.Schedule != nil {
		return o.Schedule
	}
	var all []Fault
	for _, kind := range slices.Sorted(maps.Keys(o.Faults.Every)) {
		every := o.Faults.Every[kind]
		if every <= 0 {
			continue
		}
		r := rng.Fork("schedule/" + kind)
		at := r.Duration(every/2, every*3/2)
		for i := 0; at < o.Duration; i++ {
			all = append(all, Fault{At: at, Kind: kind, N: i})
			at += r.Duration(every/2, every*3/2)
		}
	}
	slices.SortStableFunc(all, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return all
}

// faultsToMake is the schedule of the run.
func (o Options) faultsToMake() []Fault { return schedule(o, prng.New(o.Seed)) }

// commonFaultKinds need no suite.
func commonFaultKinds() []faultKind {
	return slices.Concat(faultKinds, pathFaultKinds, wanFaultKinds, usurperFaultKinds, lateFaultKinds,
		refusalFaultKinds, autopilotFaultKinds, damageFaultKinds, survivorFaultKinds,
		[]faultKind{oldResponses, unansweredOutage, longStop, moveFault})
}

// faultKindsWith lists the common kinds, and the kinds of some suites.
func faultKindsWith(some []*suite) []faultKind {
	all := commonFaultKinds()
	for _, s := range some {
		all = append(all, s.faults...)
	}
	return all
}

func allFaultKinds() []faultKind { return faultKindsWith(suites) }

// possibleFaults leaves out the kinds that need the actors of a suite that does not run.
func (o Options) possibleFaults() []string {
	return namesOf(faultKindsWith(slices.DeleteFunc(slices.Clone(suites), func(s *suite) bool {
		return !o.runs(s) && !s.lendsFaults
	})))
}

func namesOf(kinds []faultKind) (names []string) {
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return names
}

func kindOf(name string) *faultKind {
	for _, k := range allFaultKinds() {
		if k.name == name {
			return &k
		}
	}
	return nil
}

func (f Fault) label() string { return "fault/" + f.Kind + "/" + strconv.Itoa(f.N) }

// Missed lists the kinds of faults that the run had to make, and that never found a victim.
func (r *Report) Missed() (kinds []string) {
	for _, f := range r.Faults {
		if r.Stats.Coverage["fault: "+f.Kind] == 0 && !slices.Contains(kinds, f.Kind) {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

// hasFault tells whether the options ask for one of these kinds.
func (o Options) hasFault(kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return o.Faults.Every[kind] > 0 || slices.ContainsFunc(o.Schedule, func(f Fault) bool { return f.Kind == kind })
	})
}
