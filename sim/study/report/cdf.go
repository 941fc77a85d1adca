package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"concord/sim/study"
	"concord/sim/study/stats"
)

// distribute gives a cdf its curves. The cdf of a sampled measure shows the requests, and any other cdf shows the runs.
func (r report) distribute(c *chart, plot study.Plot, name func(*study.Cell) string) {
	m, _ := r.Of.Measure(plot.Measure)
	cells, all := r.Select(plot.Where), []float64(nil)
	for _, cell := range cells {
		if all = append(all, cell.Values(m.Name)...); m.Sampled {
			for _, sorted := range samples(cell, m.Name) {
				all = append(all, sorted[0], sorted[len(sorted)-1])
			}
		}
	}
	xs := grid(all, plot.UpTo, c.x.log)
	c.y.label = map[bool]string{false: "runs", true: "requests"}[m.Sampled] + " up to that value (%)"
	for _, cell := range cells {
		one := &curve{name: name(cell)}
		values, runs := cell.Values(m.Name), samples(cell, m.Name)
		switch all := stats.Of("max", values); {
		case unbounded(m.Name, cell) > 0:
			one.note = " " + string(study.Overloaded)
		case all.Censored > 0:
			one.note = fmt.Sprintf(" (%d of %d censored)", all.Censored, all.Runs)
			fallthrough
		default:
			if m.Sampled && runs != nil {
				one.points = cumulative(xs, func(x float64) stats.Estimate { return shareOfSamples(runs, x) })
			} else if !m.Sampled && all.Runs > 0 {
				one.points = cumulative(xs, func(x float64) stats.Estimate { return shareOfRuns(values, all.Runs, x) })
			}
		}
		c.curves = append(c.curves, one)
	}
}

// samples has the sorted samples of each run that has any.
func samples(c *study.Cell, measure string) (runs [][]float64) {
	for _, run := range c.Runs {
		if run != nil && len(run.Samples[measure]) > 0 {
			runs = append(runs, run.Samples[measure])
		}
	}
	return runs
}

// grid returns the values at which a cdf is drawn. Their number bounds the size of the file.
func grid(values []float64, upTo float64, log bool) (xs []float64) {
	const steps = 120
	least, most := math.Inf(1), 0.0
	for _, v := range values {
		if v > 0 && v != study.Never {
			least, most = min(least, v), max(most, v)
		}
	}
	most = cmp.Or(upTo, most, 1)
	least = min(least, most) * 0.9
	for i := 0.0; i < steps; i++ {
		if log {
			xs = append(xs, least*math.Pow(most/least, i/steps))
		} else {
			xs = append(xs, most*i/steps)
		}
	}
	return append(xs, most)
}

// cumulative leaves out the points within a level stretch.
func cumulative(xs []float64, upTo func(x float64) stats.Estimate) (points []point) {
	var all []point
	for _, x := range xs {
		all = append(all, point{x: x, Estimate: upTo(x)})
	}
	for i, p := range all {
		if i == 0 || i == len(all)-1 || all[i-1].Value != all[i+1].Value {
			points = append(points, p)
		}
	}
	return points
}

func shareOfRuns(values []float64, runs int, x float64) stats.Estimate {
	return stats.Share(len(slices.DeleteFunc(slices.Clone(values), func(v float64) bool { return !(v <= x) })), runs)
}

// shareOfSamples is the mean of the shares in each run, because only the runs are independent.
func shareOfSamples(runs [][]float64, x float64) stats.Estimate {
	var shares []float64
	for _, sorted := range runs {
		shares = append(shares, 100*float64(sort.Search(len(sorted), func(i int) bool { return sorted[i] > x }))/float64(len(sorted)))
	}
	e := stats.Of("mean", shares)
	e.Low, e.High = max(e.Low, 0), min(e.High, 100)
	return e
}
