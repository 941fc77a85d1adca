package gossipstudy

import (
	"cmp"
	"slices"
	"time"

	"concord/sim/study"
)

const (
	// points is the number of steps of a series.
	points = 20
	// maxViewPoints bounds those of the views, which need one in each period to show members that flap.
	maxViewPoints = 1000
)

// sample is a planned measurement. It is no event of the world, because it must follow all events of its time.
type sample struct {
	at   time.Duration // from time zero
	take func()
}

// planSeries needs a duration, because all seeds must have the same times.
func (r *run) planSeries() {
	if r.Duration == 0 {
		return
	}
	if r.Coordinates && (r.is(rest) || r.Events != nil) {
		pairs := r.rng.Fork("pairs")
		r.plan(0, points, r.Duration/points, func() {
			r.Values["coordinate-error"] = r.net.medianError(r.w.Hosts, pairs)
			r.record("coordinate-error-over-time", r.Values["coordinate-error"])
		})
	}
	if r.script.Has(study.Join) {
		r.plan(0, points, r.Duration/points, func() { r.record("group-size", r.stay()) })
	}
	before := min(r.began, r.Duration)
	step := max(1, min(r.ProbeInterval, r.Duration/points), (before+r.Duration)/maxViewPoints)
	r.plan(-int(before/step), int(r.Duration/step), step, r.recordViews)
	slices.SortStableFunc(r.samples, func(a, b sample) int { return cmp.Compare(a.at, b.at) })
}

func (r *run) plan(first, last int, step time.Duration, take func()) {
	for i := first; i <= last; i++ {
		r.samples = append(r.samples, sample{time.Duration(i) * step, take})
	}
}

// runUntil lets time pass, and takes the samples on the way. Those of time zero wait for its events.
func (r *run) runUntil(end time.Duration) {
	for ; len(r.samples) > 0; r.samples = r.samples[1:] {
		next := r.samples[0]
		if r.began+next.at > end || next.at == 0 && r.player == nil {
			break
		}
		r.w.Run(r.began + next.at - r.w.Now())
		next.take()
	}
	r.w.Run(end - r.w.Now())
}

func (r *run) record(name string, value float64) {
	r.Series[name] = append(r.Series[name], study.Point{Seconds: (r.w.Now() - r.began).Seconds(), Value: value})
}

func (r *run) recordViews() {
	var sizes []float64
	for _, h := range r.w.Hosts {
		if h.Up() {
			sizes = append(sizes, float64(h.Pool.NumAlive()))
		}
	}
	if slices.Sort(sizes); sizes == nil {
		sizes = []float64{0}
	}
	r.record("view-size", sizes[len(sizes)/2])
	r.record("view-size-min", sizes[0])
	r.record("view-size-max", sizes[len(sizes)-1])
}

// sumUpViews describes the whole series, because the last size of a view that swings says little.
func (r *run) sumUpViews() {
	sum, count, lowest := 0.0, 0.0, study.Never
	for _, p := range r.Series["view-size"] {
		if p.Seconds >= 0 {
			sum, count, lowest = sum+p.Value, count+1, min(lowest, p.Value)
		}
	}
	if count > 0 {
		r.Values["view-size-mean"], r.Values["view-size-dip"] = sum/count, lowest
	}
}
