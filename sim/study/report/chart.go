package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"concord/sim/study"
	"concord/sim/study/stats"
)

// chart is what a plot shows. Bars lie on their side, so that their names have room.
type chart struct {
	kind, title, method string
	x, y                axis
	curves              []*curve
	marks               []mark
	lanes               []lane
	// verdict and cautions stand below the plot, in red if it shows an unsafe combination.
	verdict  string
	cautions []string
	unsafe   bool
}

type axis struct {
	label string
	log   bool
	// origin is where bars begin. The y axis shows it, unless that would hide the effect of events.
	origin float64
	// upTo, if not 0, is where the y axis of a series ends.
	upTo float64
	// ticks, if not nil, are the places to label. names are their labels, if they are not numbers.
	ticks []float64
	names []string
}

type curve struct {
	name, note string
	points     []point
}

type point struct {
	x float64
	stats.Estimate
	unsafe bool
}

// mark is a published figure. It holds for each x if that is NaN.
type mark struct {
	x, y  float64
	curve int // the first one that it is about, or -1 for all
}

func (r report) chart(plot study.Plot) *chart {
	kind, along := r.Shape(plot)
	m, _ := r.Of.Measure(plot.Measure)
	q, cells := r.settled(plot.Quantity), r.Select(plot.Where)
	fixed, _ := r.pinned(plot.Where, plot.Where)
	c := &chart{kind: kind, title: cmp.Or(plot.Title, r.Title, m.Name+" ("+m.About+")"),
		method: strings.Trim(r.label(fixed)+"; "+r.method()+"; "+r.tooFew(q), "; "),
		x:      axis{log: strings.Contains(plot.Log, "x")},
		y:      axis{log: strings.Contains(plot.Log, "y"), label: r.name(m.Name) + " (" + r.describe(q) + ")"}}
	name := func(cell *study.Cell) string {
		_, rest := r.pinned(plot.Where, cell.Label)
		if kind == "lines" || kind == "bars" {
			rest = rest.Without(along.Name)
		}
		return r.label(rest)
	}
	place := map[string]float64{}
	switch kind {
	case "cdf":
		c.x.label, c.y.label = strings.TrimSuffix(r.name(m.Name)+" ("+m.Unit+")", " ()"), "runs up to that value (%)"
		grid := grid(cells, plot, c.x.log)
		for _, cell := range cells {
			c.curves = append(c.curves, cumulative(name(cell), cell.Values(m.Name), grid))
		}
	case "series":
		c.x.label, c.y.label = "seconds", m.Name+" ("+r.describe(q)+")"
		for _, cell := range cells {
			c.curves = append(c.curves, overTime(name(cell), cell, q))
		}
		c.lanes, c.y.upTo = lanes(cells, c.curves), plot.UpTo
	default:
		place = c.layOut(along, cells)
		for _, cell := range cells {
			c.add(name(cell), point{place[cell.Label.Get(along.Name)], r.estimate(q, cell), isUnsafe(cell)})
		}
	}
	c.verdict, c.cautions, c.unsafe = verdict(cells), r.cautions(cells, q), slices.ContainsFunc(cells, isUnsafe)
	for i, cell := range cells {
		if isUnsafe(cell) && (kind == "cdf" || kind == "series") {
			c.curves[i].note += " " + unsafeMark
		}
	}
	for _, f := range r.Published {
		var curves []string
		for _, cell := range r.Select(f.Where) {
			if slices.Contains(cells, cell) && !slices.Contains(curves, name(cell)) {
				curves = append(curves, name(cell))
			}
		}
		x := math.NaN()
		if i := along.Index(f.Where.Get(along.Name)); i >= 0 && len(place) > 0 {
			x = place[along.Values[i]]
		}
		if r.Seeds >= needs(f) {
			c.mark(f, q, x, curves)
		}
	}
	return c
}

// layOut makes the x axis, and returns the place of each value of its dimension.
func (c *chart) layOut(d study.Dimension, cells []*study.Cell) map[string]float64 {
	numbers, unit := d.Numbers()
	place := map[string]float64{}
	c.x.label = strings.TrimSuffix(d.Name+" ("+unit+")", " ()")
	for i, v := range d.Values {
		if !slices.ContainsFunc(cells, func(cell *study.Cell) bool { return cell.Label.Get(d.Name) == v }) {
			continue
		}
		if c.kind == "bars" {
			place[v], c.x.names = float64(len(c.x.names)), append(c.x.names, v)
		} else {
			place[v] = numbers[i]
		}
		c.x.ticks = append(c.x.ticks, place[v])
	}
	if c.kind == "bars" {
		c.x.label, c.x.log, c.y.log = strings.TrimPrefix(d.Name, study.VariantName), false, c.x.log || c.y.log
		if d.Values == nil {
			c.x.ticks, c.x.names = []float64{0}, []string{" "}
		}
	}
	return place
}

// add puts a point on the named curve, which it begins if need be.
func (c *chart) add(name string, p point) {
	i := slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == name })
	if i < 0 {
		i, c.curves = len(c.curves), append(c.curves, &curve{name: name})
	}
	c.curves[i].points = append(c.curves[i].points, p)
	slices.SortFunc(c.curves[i].points, func(a, b point) int { return cmp.Compare(a.x, b.x) })
}

// mark adds a published figure about some curves, if it is of the quantity that the chart shows.
func (c *chart) mark(f study.Published, q study.Quantity, x float64, curves []string) {
	if curves == nil || f.Bound != "" || f.Measure != q.Measure || !slices.Equal(f.PercentOf, q.PercentOf) {
		return
	}
	first := slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == curves[0] })
	if len(curves) == len(c.curves) {
		first = -1
	}
	if rank, ranked := stats.Rank(f.Statistic); c.kind == "cdf" && ranked {
		c.marks = append(c.marks, mark{f.Value, 100 * rank, first})
	} else if c.kind != "cdf" && quantity(f).Statistic == q.Statistic {
		c.marks = append(c.marks, mark{x, f.Value, first})
	}
}

// grid returns the values at which a cdf is drawn. Their number bounds the size of the file.
func grid(cells []*study.Cell, plot study.Plot, log bool) (xs []float64) {
	const steps = 120
	least, most := math.Inf(1), 0.0
	for _, c := range cells {
		for _, v := range c.Values(plot.Measure) {
			if v > 0 && v != study.Never {
				least, most = min(least, v), max(most, v)
			}
		}
	}
	most = cmp.Or(plot.UpTo, most, 1)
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

func cumulative(name string, values, grid []float64) *curve {
	all := stats.Of("max", values)
	upTo := func(i int) (n int) {
		for _, v := range values {
			if v <= grid[i] {
				n++
			}
		}
		return n
	}
	c := &curve{name: name}
	if all.Censored > 0 {
		c.note = fmt.Sprintf(" (%d of %d censored)", all.Censored, all.Runs)
	}
	for i, x := range grid {
		if all.Runs > 0 && (i == 0 || i == len(grid)-1 || upTo(i-1) != upTo(i+1)) {
			c.points = append(c.points, point{x, stats.Share(upTo(i), all.Runs), false})
		}
	}
	return c
}

func overTime(name string, cell *study.Cell, q study.Quantity) *curve {
	var times []float64
	at := map[float64][]float64{}
	for _, run := range cell.Runs {
		for i := 0; run != nil && i < len(run.Series[q.Measure]); i++ {
			p := run.Series[q.Measure][i]
			if at[p.Seconds] = append(at[p.Seconds], p.Value); len(at[p.Seconds]) == 1 {
				times = append(times, p.Seconds)
			}
		}
	}
	slices.Sort(times)
	c := &curve{name: name}
	for _, t := range times {
		c.points = append(c.points, point{t, stats.Of(q.Statistic, at[t]), false})
	}
	return c
}
