package gossipstudy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"concord/internal/portable"
	"concord/prng"
	"concord/sim/pool"
	"concord/sim/study"
	"concord/sim/variant"
	"concord/sim/virtual"
	"concord/swim"
)

// run is one simulation. The first Setup.Slow hosts are slow.
type run struct {
	*Setup
	observer
	study.Result
	kind       kind
	traffic    *traffic
	err        error // what has ended the run
	rng        *prng.Rand
	net        internet
	began, end time.Duration // of the measurement, which begins at time zero

	player            *study.Player // nil before time zero
	measuring         bool          // time zero has come
	members           []member
	updates, failures []*news
	firstUpdates      []*news    // of each member
	samplers          []*sampler // those that have not ended
}

// patience is for how many periods a run without a duration waits until all know.
const patience = 300

// Run implements study.Setup.
func (s *Setup) Run(seed uint64) (study.Result, error) { return s.Watch(seed, func(float64) {}) }

// Estimate implements study.Lengthy. It does not say, because the time depends on the protocol and on the faults.
func (s *Setup) Estimate() time.Duration { return 0 }

// Watch implements study.Lengthy.
func (s *Setup) Watch(seed uint64, progress func(share float64)) (study.Result, error) {
	r := newRun(s, seed)
	r.w.Progress = func(w *pool.World) { progress(float64(w.Now()) / float64(r.end)) }
	if r.warmUp(); r.err == nil {
		r.measure()
	}
	return r.Result, r.err
}

func newRun(s *Setup, seed uint64) *run {
	r := &run{Setup: s, rng: prng.New(seed).Fork("scenario"), members: make([]member, s.Members),
		Result: study.Result{Values: map[string]float64{}, Series: map[string][]study.Point{}}}
	r.observer = newObserver(s)
	r.w = pool.New(pool.Options{Seed: seed, Hosts: s.Members, Swim: s.config(), Share: true, LoseStreams: true,
		HeaderBytes: s.HeaderBytes, Variant: variant.Variant{Settings: s.single}}, &r.observer, nil)
	r.net = newInternet(s, r.rng.Fork("internet"))
	r.w.Network().Matrix, r.w.Distance = s.Latency.Matrix, r.net.distance
	if s.formed() {
		r.began = s.WarmUp
	}
	r.end = r.began + cmp.Or(s.Duration, s.lastEvent()+patience*s.ProbeInterval)
	r.traffic = newTraffic(r)
	if r.kind = (swimKind{r}); s.Own() != nil {
		r.kind = newOwnKind(r)
	}
	r.planSeries()
	return r
}

// measure runs from time zero to the end.
func (r *run) measure() {
	r.Apply(r.w.Network(), r.Members)
	r.reset()
	r.countStandingMistakes()
	r.measuring, r.w.Meter = true, r.traffic
	r.traffic.tally.Take()
	sent := r.w.Sent()
	r.hinder(r.rng.Fork("anomalies"))
	r.player = r.script.Play(study.Stage{Time: r.w.Timeline, Net: r.w.Network(), Hosts: r.Members, Do: r.do})
	r.awaitRecovery()
	if r.Duration > 0 {
		r.runUntil(r.end)
	} else if r.watched != nil {
		r.await(func() bool { return !slices.ContainsFunc(r.watched, (*news).spreading) })
	}
	r.sumUp(r.w.Sent().Minus(sent))
	r.sumUpNews()
	r.traffic.sumUp()
	r.kind.sumUp()
	if !r.is(joins) { // a mark for each member would hide the plot
		r.player.Report(&r.Result)
	}
}

// countStandingMistakes counts the failures that members have declared in the warm-up, and still believe at time zero.
func (r *run) countStandingMistakes() {
	founders := slices.DeleteFunc(slices.Clone(r.w.Hosts), func(h *pool.Host) bool { return !h.Up() })
	for _, h := range founders {
		if r.kind.viewSize(h) == len(founders) { // it has lost nobody, and a large pool has too many pairs
			continue
		}
		for _, other := range founders {
			if r.kind.state(h, other) == swim.StateDead {
				r.failed(h, other)
			}
		}
	}
}

// fail ends the run with its first error.
func (r *run) fail(err error) {
	r.err = cmp.Or(r.err, err)
	r.w.Stop()
}

// warmUp forms the pool of the members that do not join later, and runs it until time zero.
func (r *run) warmUp() {
	for _, host := range r.script.Joining(r.Members) {
		r.members[host].absent = true
	}
	founders := r.present(r.w.Hosts)
	if len(founders) == 0 {
		if !r.is(joins) {
			r.Warn("The measures include the start of the pool, because all members join: let only some of them join.")
		}
		return
	}
	r.kind.found(founders)
	r.planWarmUpUpdates()
	r.runUntil(r.began) // not until it is at rest, so that all variants begin at the same time
	if r.WarmUp < r.settling() && r.Own() == nil {
		r.Warn("The measures include the start of the pool: raise warm-up to %v to leave it out.", r.settling())
	}
}

// planWarmUpUpdates spreads them evenly, with as much time before the first and after the last.
func (r *run) planWarmUpUpdates() {
	host := r.firstUpdater()
	for i := 1; i <= r.WarmUpUpdates && host >= 0 && r.WarmUp > 0; i++ {
		r.w.At(r.WarmUp/time.Duration(r.WarmUpUpdates+1)*time.Duration(i), "event", virtual.NoHost,
			func() { r.do(study.Update, host) })
	}
}

// sumUp adds the measures that all runs have.
func (r *run) sumUp(sent pool.Traffic) {
	rate := func(n uint64) float64 { return float64(n) / float64(r.Members) / (r.w.Now() - r.began).Seconds() }
	r.Values["messages"], r.Values["tcp-messages"] = rate(sent.Datagrams+sent.Streams), rate(sent.Streams)
	r.Values["bytes"] = rate(sent.DatagramBytes + sent.StreamBytes)
	r.Values["stay"] = r.stay()
	r.Values["false-positives"], r.Values["false-positives-healthy"] = r.mistakes, r.healthyMistakes
	if r.Bandwidth > 0 {
		r.Values["dropped"] = float64(r.w.Network().Dropped())
	}
	// The world's hash lacks messages that never arrived.
	r.Hash = fmt.Sprintf("%s-%x", r.w.Hash(), sent.DatagramBytes+sent.StreamBytes)
}

// hinder makes the slow members slow.
func (r *run) hinder(rng *prng.Rand) {
	slow := r.w.Hosts[:r.Slow]
	for _, h := range slow {
		h.Slow(r.Lag)
	}
	if r.SlowBy == lag || r.Slow == 0 {
		return
	}
	anomaly, respite := logUniform(r.Anomaly, rng), logUniform(r.Respite, rng)
	var again func()
	again = func() {
		for _, h := range slow {
			if r.SlowBy == mute {
				h.Mute(anomaly)
			} else {
				h.Block(anomaly)
			}
		}
		r.w.After(anomaly+respite, "anomaly", virtual.NoHost, again)
	}
	again()
}

// logUniform draws whole microseconds, so that each doubling within the span is equally likely.
func logUniform(s study.Span, rng *prng.Rand) time.Duration {
	factor := portable.Pow(float64(s.Max)/float64(s.Min), float64(rng.IntN(1001))/1000)
	return max(s.Min, time.Duration(float64(s.Min)*factor).Round(time.Microsecond))
}

// await lets time pass until ok holds or the run ends, and tells whether it holds. Some time always passes.
func (r *run) await(ok func() bool) bool {
	for r.w.Now() < r.end && r.err == nil {
		if r.runUntil(min(r.w.Now()+r.ProbeInterval/20, r.end)); ok() {
			return true
		}
	}
	return false
}
