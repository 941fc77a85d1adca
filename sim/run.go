package sim

import (
	"reflect"
	"slices"
	"time"

	"concord/agent/node"
	"concord/internal/prng"
	lin "concord/linearizability"
	"concord/sim/trace"
	"concord/sim/virtual"
)

const never = node.Never

// Report is the result of a run.
type Report struct {
	Options Options
	Hash    string // of the trace
	Stats   Stats
	History *lin.History
	Spans   []lin.Span
	Faults  []Fault  // that had to be made
	Begun   []string // operations, as Options.Operations names them
	Failure *Failure
	Events  []trace.Event // nil before Record

	drawn *Failure // Failure, with the names that Events has for the servers
}

// Err returns the failure as an error, nil if every property held.
func (r *Report) Err() error {
	if r.Failure == nil {
		return nil
	}
	return r.Failure
}

// Run runs one seed: first faults, then the healed cluster, which must come to rest. log, if not nil, gets a line for
// each event.
func Run(o Options, log func(format string, args ...any)) Report { return newWorld(o, log).play() }

func (w *World) play() Report {
	o := w.run
	defer w.close()
	for _, d := range w.worlds {
		d.boot()
	}
	w.RunUntil(faultsBegin)
	if w.suite.play != nil {
		w.suite.play(w)
		return w.report()
	}
	for _, a := range w.actors {
		a.start()
	}
	for _, d := range w.worlds {
		d.checks.beliefs()
	}
	w.nemesis.start()
	w.RunUntil(w.Now() + o.Duration)
	if w.failure == nil && o.Liveness > 0 {
		w.keepLive()
	}
	if w.failure == nil {
		for _, d := range w.worlds {
			d.nemesis.stop()
		}
		if slices.ContainsFunc(w.worlds, (*World).hasLostQuorum) {
			w.restWithoutQuorum()
			return w.report()
		}
		w.converge()
		w.rest()
	}
	return w.report()
}

func (w *World) report() Report {
	o := w.run
	w.stats.Simulated, w.stats.Events = w.Now(), w.Events()
	for i := range w.spans {
		if w.spans[i].End < 0 {
			w.spans[i].End = w.Now()
		}
	}
	return Report{Spans: w.spans, Options: o, Hash: w.Hash(), Stats: w.stats, History: w.shownHistory(),
		Faults: schedule(o, w.rng), Begun: w.begun, Failure: w.failure}
}

// faultsBegin is when the cluster has had its time to form.
const faultsBegin = 5 * time.Second

// shownHistory is that of the datacenter in which something failed, or of the first one.
func (w *World) shownHistory() *lin.History {
	for _, d := range w.worlds {
		if d.unlinearizable {
			return d.history
		}
	}
	return w.history
}

// rest ends the work, waits for the operations under way, and checks the result.
func (w *simulation) rest() {
	for _, a := range w.actors {
		a.stop()
	}
	for _, a := range w.actors {
		if w.failure == nil {
			a.rest()
		}
	}
	w.RunUntil(w.Now() + 20*time.Second)
	for _, d := range w.worlds {
		d.lookAtRest()
	}
}

// lookAtRest checks a datacenter in which nothing happens any more.
func (w *World) lookAtRest() {
	if w.failure == nil && w.leader() == nil {
		w.fail("liveness", "nobody leads a cluster at rest")
	}
	if w.failure == nil {
		// Nothing has changed for a while. If a watcher has not seen the last change, nobody woke it.
		if missed := w.missed(); missed != "" {
			w.fail("watch", "a wake-up was missed: %s", missed)
		}
	}
	if w.failure == nil {
		w.checkHistory()
	}
	if w.failure == nil {
		w.compareStates()
	}
}

func newWorld(o Options, log func(string, ...any)) *World {
	t := &simulation{Timeline: virtual.NewTimeline(), run: o, variant: o.Variant(), byAddr: map[string]*Host{}}
	t.suite, t.common = o.mainSuite(), o.commonChecks()
	t.Log, t.refusals = log, map[refusal]func() bool{}
	t.stats.Coverage = map[string]int{}
	t.wanSituations.Tally = &t.stats.Situations
	w := newDatacenter(t, o, "dc1", prng.New(o.Seed))
	if o.Remote.Servers > 0 {
		t.connect(w, newDatacenter(t, o.remote(), "dc2", w.rng.Fork("dc2")))
	}
	if t.suite.setUp != nil {
		for _, d := range t.worlds {
			t.suite.setUp(d)
		}
	}
	t.makeActors()
	return w
}

func newDatacenter(t *simulation, o Options, name string, rng *prng.Rand) *World {
	w := &World{simulation: t, Options: o, Datacenter: name, rng: rng, faults: o.Faults, history: &lin.History{}}
	w.base, w.states = len(t.all()), map[reflect.Type]any{}
	t.worlds = append(t.worlds, w)
	w.lanSituations.Tally = &t.stats.Situations
	w.checks = newCheckers(w)
	w.nemesis = &nemesis{w: w}
	w.keys = newKeyRotator(w)
	if t.net == nil {
		t.net = newNetwork(w)
	}
	for i := range o.Servers + o.Agents {
		w.hosts = append(w.hosts, newHost(w, w.base+i, i < o.Servers))
	}
	return w
}

func (w *World) boot() {
	w.impose()
	r := w.rng.Fork("boot")
	for _, h := range w.hosts {
		w.After(r.Duration(0, 500*time.Millisecond), "boot", h.index, h.restart)
	}
}

// close frees the resources of the hosts.
func (w *simulation) close() {
	for _, h := range w.all() {
		if h.state != hostDown {
			h.disk.crash()
		}
	}
}

// all lists the hosts of all datacenters.
func (w *simulation) all() (hosts []*Host) {
	for _, d := range w.worlds {
		hosts = append(hosts, d.hosts...)
	}
	return hosts
}

// searchTimeout bounds each search for a linearization, in real time. A longer one fails the run.
const searchTimeout = time.Minute

func (w *World) checkHistory() {
	w.checks.verify("locks", lin.Locks(w.lockOps, searchTimeout))
	if w.common.undoesWrites {
		w.checkEpochs()
		return
	}
	w.checkOps(w.history.Ops(), w.stale, func(value string) uint64 { return w.checks.placed[value] })
}

func (w *World) checkOps(ops, stale []lin.Op, placed func(value string) uint64) {
	err := lin.Witness(ops, placed)
	if err == nil {
		err = lin.WitnessStale(ops, stale, placed)
	}
	if err == nil {
		err = lin.Gated(lin.Place(ops, placed), searchTimeout)
	}
	if err == nil {
		err = lin.BlackBox(ops, 0, searchTimeout)
	}
	if err == nil { // Gated has searched it all across keys. Without indexes, that may take exponential time.
		err = lin.BlackBox(lin.First(ops, 100), 100, searchTimeout)
	}
	if err != nil {
		w.unlinearizable = true
		w.fail("linearizability", "%w", err)
	}
}
