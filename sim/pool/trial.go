package pool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/gossip"
	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/sim/pool/invariants"
	"concord/sim/replay"
	"concord/sim/situation"
	"concord/sim/situation/swimwatch"
	"concord/sim/variant"
	"concord/sim/virtual"
	"concord/spec"
	"concord/swim"
)

// Trial is a run of one seed. A pool suffers random faults, then heals, and has to keep the promises of a pool in
// peace. At last its names, addresses and IDs change hands.
type Trial struct {
	w       *World
	mode    Mode
	rng     *prng.Rand
	checks  *checks
	bounds  invariants.Bounds
	met     map[string]int
	seeds   []*Host
	hostile *hostile // nil: nobody is
	fired   int      // user events

	situations situation.Tally
	moves      []move
	cutShort   bool // a shrunk run has come to the end of its moves
}

// These are the sizes of the smallest and the largest pool that a seed draws.
const minHosts, maxHosts = 3, 20

// trialKey encrypts the pools of some trials.
const trialKey = "c2ltdWxhdGVkIHBvb2xzIQ=="

// longMemory is how long some trials remember failed members: longer than the partition of reunion, and than an idle
// connection lasts. Trials wait for it to pass, so more costs time.
const longMemory = 6 * time.Minute

// Report is the result of a trial.
type Report struct {
	Seed uint64
	Mode
	Judged     spec.Tally
	Hash       string // of all that happened
	Hosts      int
	Simulated  time.Duration
	Events     uint64
	Mistakes   int            // running members that were taken for dead, under faults
	Met        map[string]int // how often each fault and phase came
	Situations situation.Tally
	Failure    *Failure

	moves []move
}

// Err returns the failure, with the command that repeats it; nil if all promises were kept.
func (r *Report) Err() error {
	if r.Failure == nil {
		return nil
	}
	mode := ""
	if r.Hostile {
		mode = "-hostile "
	}
	if r.Steered {
		mode = "-steered "
	}
	if r.Unjudged {
		mode += "-unjudged "
	}
	again := replay.Command(cmp.Or(r.Program, "sim"), fmt.Sprintf("gossip %s-seed=%d%s", mode, r.Seed, r.Variant.Flags()))
	return fmt.Errorf("%s violated at %v of seed %d: %w\nreplay: %s%s", r.Failure.Checker, r.Failure.At, r.Seed, r.Failure.Err,
		again, r.waiverHint())
}

// Mode is a kind of trial.
type Mode struct {
	// Hostile puts an attacker into the network, in the place of the faults.
	Hostile bool
	// Steered is the second run of a seed, which aims at the situations in which a wrong step does harm.
	Steered bool
	// Unjudged leaves the members' steps unchecked by the specification, so that a bug shows only by its harm.
	Unjudged bool
	// Variant has settings on top of those of the seed, and waivers of rules and of Promises. Check must accept it.
	Variant variant.Variant
	// Attach, if not nil, is called before the first member starts. It may set the world's Tap and Log.
	Attach func(*World)
	// Program is the folder in cmd that the replay command names; "": sim.
	Program string

	excerpt *excerpt // nil: the run is not shrunk
}

// Run runs a seed of the usual mode. log may be nil.
func Run(seed uint64, log func(format string, args ...any)) Report { return Mode{}.Run(seed, log) }

// Run runs a seed. log may be nil.
func (m Mode) Run(seed uint64, log func(format string, args ...any)) Report {
	t := m.newTrial(seed, log)
	if t.vary(m.Variant); m.Attach != nil {
		m.Attach(t.w)
	}
	switch t.w.Judged = !m.Unjudged; {
	case m.Steered:
		return t.runSteered()
	case m.Hostile:
		return t.runHostile()
	}
	return t.run(slices.Concat([]func(){t.form, t.chaos, t.converge}, t.peace(), t.identities()))
}

// run runs the phases until one fails.
func (t *Trial) run(phases []func()) (r Report) {
	defer func() {
		// A failed assertion of the core is a find like any other.
		switch p := recover().(type) {
		case nil:
		case *spec.Violation:
			t.checks.fail("specification", p)
		default:
			t.checks.fail("core", errors.New(invariant.Describe(p)))
		}
		r = Report{Seed: t.w.Seed, Mode: t.mode, Hash: t.w.Hash(), Hosts: len(t.w.Hosts), Simulated: t.w.Now(), Events: t.w.Events(),
			Mistakes: t.checks.accuracy.Mistakes, Met: t.met, Failure: t.checks.failure, Judged: t.w.tally,
			Situations: t.situations, moves: t.moves}
	}()
	for _, phase := range phases {
		if phase(); t.isOver() {
			break
		}
	}
	return r
}

func (t *Trial) isOver() bool { return t.checks.failure != nil || t.cutShort }

func (m Mode) newTrial(seed uint64, log func(format string, args ...any)) *Trial {
	rng := prng.New(seed).Fork("trial")
	o := Options{Seed: seed, Hosts: minHosts + rng.IntN(maxHosts-minHosts+1), Swim: swim.LAN(),
		Net: virtual.Quality{Latency: time.Millisecond}, Share: rng.Chance(1, 2)}
	if rng.Chance(1, 3) {
		o.Swim = swim.Fast()
	}
	o.Swim.ReconnectInterval = 10 * time.Second
	o.Swim.ReconnectTimeout = rng.Duration(45*time.Second, 90*time.Second)
	if rng.Chance(1, 4) {
		o.Swim.ReconnectTimeout = longMemory // so that the parts of a pool remember one another for longer than a partition lasts
	}
	o.Swim.TombstoneTimeout = rng.Duration(30*time.Second, 90*time.Second)
	o.Swim.GossipToTheDead = 15 * time.Second
	if rng.Chance(1, 4) {
		o.Key = trialKey
	}
	switch {
	case m.excerpt != nil:
		o.Hosts = m.excerpt.hosts
	case m.Steered && !m.Variant.Settings.Uneven(): // a member with settings of its own must take part
		o.Hosts = min(o.Hosts, steeredHosts)
	}
	c := newChecks(o.Hosts)
	t := &Trial{mode: m, rng: rng, checks: c, bounds: invariants.Bounds{Swim: o.Swim, N: o.Hosts}, met: map[string]int{}}
	o.Swim.Witnesses = t.seedNames
	t.w = New(o, c, log)
	c.w, t.w.watch = t.w, &swimwatch.Watch{Tally: &t.situations}
	t.seeds = t.w.Hosts[:min(3, o.Hosts)]
	t.seed(t.seeds)
	return t
}

// seed tells all hosts which members to join.
func (t *Trial) seed(seeds []*Host) {
	for _, h := range t.w.Hosts {
		h.Seeds = seeds
	}
}

func (t *Trial) any() *Host { return t.w.Hosts[t.rng.IntN(len(t.w.Hosts))] }

func (t *Trial) start(h *Host) {
	t.checks.resurrection.Started(h.name)
	h.Start()
}

// forget deletes a host's disk.
func (t *Trial) forget(h *Host, wipe bool) {
	h.Forget(wipe)
	t.checks.events.Lost(h.name)
	t.checks.incarnations.Lost(h.name)
}

// fire makes a host fire a user event, and returns the event.
func (t *Trial) fire(h *Host) string {
	if !h.Up() {
		return ""
	}
	t.fired++
	event := fmt.Sprintf("%s/%d", h.name, t.fired)
	h.Do(func(p *gossip.Pool, now time.Duration) {
		if err := p.FireEvent(now, "trial", []byte(event), false); errors.Is(err, swim.ErrJoining) {
			event = ""
		} else if err != nil {
			t.checks.fail("events", fmt.Errorf("%s cannot fire an event: %w", h.name, err))
		}
	})
	return event
}

func (t *Trial) form() {
	for _, h := range t.w.Hosts {
		t.start(h)
		t.w.Run(t.rng.Duration(0, time.Second))
	}
}

// chaos makes faults, one after the other.
func (t *Trial) chaos() {
	n := &nemesis{t: t, rng: t.rng.Fork("nemesis"), met: t.met}
	chosen := choose(n.rng)
	for range 10 + n.rng.IntN(30) {
		f := chosen[n.rng.IntN(len(chosen))]
		h := t.w.Hosts[n.rng.IntN(len(t.w.Hosts))]
		t.move(f.name+" at "+h.name, n.rng, func() {
			n.mark(f.name)
			t.w.Logf("it hits %s", h.name)
			f.do(n, h)
			t.w.Run(n.rng.Duration(0, 15*time.Second))
		})
		if t.isOver() {
			return
		}
	}
	t.heal(n.restart)
}

// heal ends all faults and starts all members.
func (t *Trial) heal(restart func(*Host)) {
	t.w.Logf("healed")
	t.w.Mend()
	*t.w.Net = virtual.Quality{Latency: time.Millisecond}
	for _, h := range t.w.Hosts {
		h.Slow(0)
		h.held, h.muted = min(h.held, t.w.Now()), min(h.muted, t.w.Now())
		if h.Up() {
			h.resume()
		}
		restart(h)
	}
}

// agree waits until all members believe the truth.
func (t *Trial) agree(checker string, within time.Duration, of string) {
	t.agreeSince(t.w.Now(), checker, within, of)
}

// agreeSince is agree for something that happened earlier. The time limit counts from then.
func (t *Trial) agreeSince(then time.Duration, checker string, within time.Duration, of string) {
	var stuck string
	took, ok := t.w.Until(then+within-t.w.Now(), 500*time.Millisecond, func() bool {
		stuck = t.w.disagreement()
		return stuck == "" || t.checks.failure != nil
	})
	if !ok {
		t.checks.fail(checker, fmt.Errorf("%v after %s: %s", t.w.Now()-then, of, stuck))
	}
	if stuck == "" {
		t.w.Logf("all agree %v after %s", took, of)
	}
}

func (t *Trial) converge() {
	t.agree("convergence", t.bounds.Convergence(seedsEvery, len(t.seeds)), "the last fault")
}
