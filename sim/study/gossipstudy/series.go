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
	// reachPoints is that number for the reach, which rises steeply.
	reachPoints = 100
	// maxViewPoints bounds those of the views, which are measured in each period to see members that flap.
	maxViewPoints = 1000
)

// sampler is a repeated measurement. It is no event of the world, because it must follow all events of its time.
type sampler struct {
	next, last int // in steps from time zero
	step       time.Duration
	take       func()
}

func (s *sampler) due() time.Duration { return time.Duration(s.next) * s.step }

// planSeries needs a duration, because all seeds must have the same times.
func (r *run) planSeries() {
	if r.Duration == 0 {
		return
	}
	if r.Own() == nil && r.Coordinates && (r.is(rest) || r.Events != nil) {
		pairs := r.rng.Fork("pairs")
		r.plan(0, points, r.Duration/points, func() {
			r.Values["coordinate-error"] = r.net.medianError(r.w.Hosts, pairs)
			r.record("coordinate-error-over-time", r.Values["coordinate-error"])
		})
	}
	if r.script.Has(study.Join) {
		r.plan(0, points, r.Duration/points, func() { r.record("group-size", r.stay()) })
	}
	if r.script.Has(study.Update) {
		r.plan(0, reachPoints, r.Duration/reachPoints, func() {
			reach, _ := meanOver(r.updates, (*news).share)
			r.record("reach-over-time", reach)
		})
	}
	r.planViews()
}

func (r *run) planViews() {
	before, step := min(r.began, r.Duration), max(1, min(r.ProbeInterval, r.Duration/points))
	shown := step * (1 + (before+r.Duration-1)/step/maxViewPoints)
	if shown > step && slices.ContainsFunc(r.Events, func(e study.Event) bool { return 0 < e.For && e.For < shown }) {
		r.Warn("The series of view sizes have a point every %v, and can miss a shorter event: lower duration.", shown)
	}
	r.plan(-int(before/shown), int(r.Duration/shown), shown, r.recordViews)

	// These do not come from the series, whose points may all fall between the repetitions of an event.
	sum, count, lowest := 0.0, 0.0, study.Never
	r.plan(0, int(r.Duration/step), step, func() {
		_, median, _ := r.viewSizes()
		sum, count, lowest = sum+median, count+1, min(lowest, median)
		r.Values["view-size-mean"], r.Values["view-size-dip"] = sum/count, lowest
	})
}

func (r *run) plan(first, last int, step time.Duration, take func()) {
	r.samplers = append(r.samplers, &sampler{first, last, step, take})
}

// runUntil lets time pass, and takes the samples on the way. Those of time zero wait for its events.
func (r *run) runUntil(end time.Duration) {
	for len(r.samplers) > 0 {
		s := slices.MinFunc(r.samplers, func(a, b *sampler) int { return cmp.Compare(a.due(), b.due()) })
		if r.began+s.due() > end || s.due() == 0 && r.player == nil {
			break
		}
		r.w.Run(r.began + s.due() - r.w.Now())
		s.take()
		s.next++
		r.samplers = slices.DeleteFunc(r.samplers, func(s *sampler) bool { return s.next > s.last })
	}
	r.w.Run(end - r.w.Now())
}

func (r *run) record(name string, value float64) {
	r.Series[name] = append(r.Series[name], study.Point{Seconds: (r.w.Now() - r.began).Seconds(), Value: value})
}

func (r *run) recordViews() {
	smallest, median, largest := r.viewSizes()
	r.record("view-size", median)
	r.record("view-size-min", smallest)
	r.record("view-size-max", largest)
}

func (r *run) viewSizes() (smallest, median, largest float64) {
	var sizes []float64
	for _, h := range r.w.Hosts {
		if h.Up() {
			sizes = append(sizes, float64(r.kind.viewSize(h)))
		}
	}
	if slices.Sort(sizes); sizes == nil {
		return 0, 0, 0
	}
	return sizes[0], sizes[len(sizes)/2], sizes[len(sizes)-1]
}
