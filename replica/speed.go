package replica

import (
	"math"
	"time"
)

const (
	// An estimate rests on the last maxRuns runs, or on at least minRuns that took as long as speedWindow together.
	maxRuns, minRuns = 64, 8
	speedWindow      = 3 * time.Second
	// trendRuns is how many runs in a row show that the machine has changed.
	trendRuns = 4
	// Until there are enough runs, the machine is trusted with firstCommands, and trustFactor more for each that it has
	// applied. One burst could otherwise fill the log for minutes.
	firstCommands, trustFactor = 32, 16
)

// timedRun is a job of the state machine that has applied commands.
type timedRun struct {
	commands int
	took     time.Duration
	partial  bool // it ended early, so its time says nothing about its size
	waited   bool // for a read
}

func (r timedRun) cost() time.Duration { return r.took / time.Duration(max(r.commands, 1)) }

// speed measures how long the state machine takes for a command.
type speed struct {
	runs   [maxRuns]timedRun // a ring
	count  int
	cached estimate // zero: a run was added since
}

// estimate predicts the time for further commands.
type estimate struct {
	cost        time.Duration // of one command
	variance    float64       // of that
	transaction time.Duration // what each run takes besides
	shared      time.Duration // how much of a run may be independent of its size, whether or not that has shown yet
	measured    int           // how many commands it rests on
	trusted     int           // for how many it holds
	batching    bool          // the cost rises when deadlines make the runs shorter
}

func (sp *speed) add(r timedRun) {
	sp.runs[sp.count%maxRuns], sp.cached = r, estimate{}
	sp.count++
}

func (sp *speed) at(age int) timedRun { return sp.runs[(sp.count-1-age)%maxRuns] }

// recent appends the runs that count, newest first, and tells whether they are enough. A transaction may take as long
// for many commands as for one, so a batching machine is not judged by runs that are far smaller than its present ones.
func (sp *speed) recent(runs []timedRun, batching bool) (_ []timedRun, enough bool) {
	largest, took := 0, time.Duration(0)
	for age := 0; batching && age < min(sp.count, trendRuns); age++ {
		largest = max(largest, sp.at(age).commands)
	}
	for age := range min(sp.count, maxRuns) {
		if r := sp.at(age); 3*r.commands > largest {
			runs = append(runs, r)
		}
		if took += sp.at(age).took; took >= speedWindow && age >= minRuns {
			return runs, true
		}
	}
	return runs, len(runs) >= maxRuns/2
}

func (sp *speed) estimate(batching bool) estimate {
	if sp.cached.trusted != 0 {
		return sp.cached
	}
	if batching {
		sp.cached = sp.perTransaction()
	}
	if sp.cached.trusted == 0 {
		sp.cached = sp.perCommand(batching)
	}
	if sp.count > 0 && (batching || sp.at(0).waited) {
		sp.cached.shared = sp.at(0).took
		for age := range min(sp.count, maxRuns) {
			sp.cached.shared = min(sp.cached.shared, sp.at(age).took)
		}
	}
	return sp.cached
}

// perTransaction is the estimate for a machine whose small and large runs take about equally long, and otherwise zero.
func (sp *speed) perTransaction() estimate {
	if sp.count < 2 {
		return estimate{}
	}
	small, large, shortest := sp.at(0), sp.at(0), sp.at(0).took
	for age := range min(sp.count, minRuns) {
		r := sp.at(age)
		switch shortest = min(shortest, r.took); {
		case r.partial:
			return estimate{}
		case r.commands < small.commands:
			small = r
		case r.commands > large.commands:
			large = r
		}
	}
	more := max(large.took, sp.at(0).took) - shortest
	if large.commands < 2*small.commands || 2*more >= shortest {
		return estimate{}
	}
	return estimate{cost: more / time.Duration(large.commands-small.commands), transaction: shortest,
		measured: large.commands, trusted: firstCommands + trustFactor*large.commands}
}

func (sp *speed) perCommand(batching bool) estimate {
	runs, enough := sp.recent(make([]timedRun, 0, maxRuns), batching)
	runs = withoutOutlier(sinceSlowdown(runs))
	all := totalOf(runs)
	e := estimate{cost: all.cost(), measured: all.commands, trusted: math.MaxInt}
	e.batching = batching
	if !enough {
		e.trusted = firstCommands + trustFactor*all.commands
	}
	for _, r := range runs {
		miss := float64(r.took - e.work(r.commands))
		e.variance += miss * miss / float64(all.commands)
	}
	return e
}

func totalOf(runs []timedRun) (all timedRun) {
	for _, r := range runs {
		all.commands, all.took = all.commands+r.commands, all.took+r.took
	}
	return all
}

// sinceSlowdown leaves out the runs from before the machine became slow, whose many commands would outweigh the others.
func sinceSlowdown(runs []timedRun) []timedRun {
	usual, n := totalOf(runs).cost(), 0
	for n < len(runs) && runs[n].cost() > usual+usual/4 {
		n++
	}
	if n >= trendRuns {
		return runs[:n]
	}
	return runs
}

// withoutOutlier leaves out a run that took several times as long as any other, and not because it was larger. One slow
// command says nothing about the next.
func withoutOutlier(runs []timedRun) []timedRun {
	if len(runs) < 2 {
		return runs
	}
	for i, r := range runs {
		if r.took > runs[0].took {
			runs[0], runs[i] = r, runs[0]
		}
	}
	longest, others := runs[0], runs[1:]
	for _, r := range others {
		if longest.took <= 3*r.took {
			return runs
		}
	}
	if longest.cost() <= 3*totalOf(others).cost() {
		return runs
	}
	return others
}

// work is how long a number of commands will take.
func (e estimate) work(commands int) time.Duration { return time.Duration(commands) * e.cost }

// margin is by how much they may well take longer: a share of their time, and three standard deviations.
func (e estimate) margin(commands int) time.Duration {
	n := float64(commands)
	deviation := math.Sqrt(e.variance * n * (1 + n/float64(max(e.measured, 1))))
	share := e.work(commands) / 16
	if e.batching {
		share *= 2
	}
	return share + min(time.Duration(3*deviation), 2*e.work(commands))
}
