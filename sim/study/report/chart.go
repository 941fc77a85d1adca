package report

import (
	"cmp"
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
	// footnotes are never red.
	footnotes []string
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
	// prediction is the name of the simulator's curve, if this curve is its measurement on sockets.
	prediction *string
}

type point struct {
	x, order float64 // a line joins its points in their order
	stats.Estimate
	across *stats.Estimate // x with its interval, if x is a measure
	// An overloaded point has no value, and lies on the upper edge.
	unsafe, troubled, overloaded bool
	// peak tells that it has the highest throughput of all loads.
	peak  bool
	label string
}

// mark is a published figure. It holds for each x if that is NaN.
type mark struct {
	x, y  float64
	curve int // the first one that it is about, or -1 for all
}

// chart has the notes of whole runs, also below a plot by site.
func (r report) chart(plot study.Plot) *chart {
	c := r.viewFor(plot).figure(plot)
	q, cells := r.settled(plot.Quantity), r.Select(plot.Where.Without(study.Site))
	if q.PercentOf.Has(study.Site) {
		q.PercentOf = nil
	}
	if !plot.NamesSite() && (plot.Measure == study.Requests || r.Across(plot) == study.Requests) {
		c.footnotes = append(r.peakNotes(cells), c.footnotes...)
	}
	c.footnotes = append(c.footnotes, r.footnotes(cells)...)
	c.verdict, c.cautions, c.unsafe = verdict(cells), r.cautions(cells, q, r.Across(plot)), slices.ContainsFunc(cells, isUnsafe)
	return c
}

// figure is a chart without the notes on its runs.
func (r report) figure(plot study.Plot) *chart {
	kind, along := r.Shape(plot)
	m, _ := r.Of.Measure(plot.Measure)
	q, cells := r.settled(plot.Quantity), r.Select(plot.Where)
	fixed, _ := r.pinned(plot.Where, plot.Where)
	title := m.Name + " (" + m.About + ")"
	if m.Name == study.RequestLatency && r.Across(plot) == study.Requests {
		title = "Latency against throughput"
	} else if kind == "cdf" && m.Sampled {
		title = strings.Replace(title, "(mean ", "(", 1)
	}
	c := &chart{kind: kind, title: cmp.Or(plot.Title, r.Title, title),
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
		c.x.label = strings.TrimSuffix(r.name(m.Name)+" ("+m.Unit+")", " ()")
		r.distribute(c, plot, name)
	case "series":
		c.x.label, c.y.label = "seconds", m.Name+" ("+r.describe(q)+")"
		for _, cell := range cells {
			c.curves = append(c.curves, overTime(name(cell), cell, q))
		}
		c.lanes, c.y.upTo = lanes(cells, c.curves), plot.UpTo
	default:
		place = c.layOut(along, cells)
		r.addPoints(c, plot, name, func(cell *study.Cell) float64 { return place[cell.Label.Get(along.Name)] })
	}
	for i, cell := range cells {
		if isUnsafe(cell) && (kind == "cdf" || kind == "series") {
			c.curves[i].note += " " + unsafeMark
		}
	}
	r.addMarks(c, plot, name, place)
	return c
}

// addMarks adds the published figures. place has where each value of the plot's dimension lies.
func (r report) addMarks(c *chart, plot study.Plot, name func(*study.Cell) string, place map[string]float64) {
	_, along := r.Shape(plot)
	q, cells := r.settled(plot.Quantity), r.Select(plot.Where)
	m, _ := r.Of.Measure(plot.Measure)
	for _, f := range r.Published {
		if f.NamesSite() != plot.NamesSite() || c.kind == "cdf" && m.Sampled {
			continue
		}
		if r.Across(plot) != "" {
			r.markAcross(c, plot, f, name)
			continue
		}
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
	if r.Across(plot) != "" && c.marks != nil {
		c.footnotes = append(c.footnotes, "A cross has one published coordinate. Its other coordinate is that of our point.")
	}
}

// addPoints gives each cell of lines or bars its point. place returns where a cell lies along the plot's dimension.
func (r report) addPoints(c *chart, plot study.Plot, name func(*study.Cell) string, place func(*study.Cell) float64) {
	q, across := r.settled(plot.Quantity), r.settled(study.Quantity{Measure: r.Across(plot)})
	_, along := r.Shape(plot)
	if across.Measure != "" {
		c.x.label, c.x.ticks = r.name(across.Measure)+" ("+r.describe(across)+")", nil
	}
	if across.Measure != "" && along.Name != "" {
		c.footnotes = append(c.footnotes, "The number beside a point is its value of "+along.Name+".")
	}
	hasPeaks := along.Name == r.Loads().Name && (q.Measure == study.Requests || across.Measure == study.Requests)
	for _, cell := range r.Select(plot.Where) {
		p := point{x: place(cell), order: place(cell), Estimate: r.estimate(q, cell), unsafe: isUnsafe(cell),
			troubled: r.troubles(cell) != "", overloaded: unbounded(q.Measure, cell) > 0}
		if p.overloaded {
			p.Value = study.Never
		}
		if across.Measure != "" {
			p.across, p.label = new(r.estimate(across, cell)), study.Printable(cell.Label.Get(along.Name))
			if p.x = p.across.Value; math.IsNaN(p.x) {
				p.Value = math.NaN()
			}
		}
		if peak := r.peakLabel(cell); peak != "" && hasPeaks {
			p.peak, p.label = true, strings.TrimPrefix(p.label+", "+peak, ", ")
		}
		if curve := c.add(name(cell), p); cell.InRealTime() && cell.Label.Has(study.RunOn) {
			curve.prediction = new(name(&study.Cell{Label: cell.Label.With(study.Pair{Name: study.RunOn, Value: study.OnSimulator})}))
		}
	}
}

// markAcross adds a published figure to a plot whose axes are both measures. Our own value gives the other coordinate.
func (r report) markAcross(c *chart, plot study.Plot, f study.Published, name func(*study.Cell) string) {
	for _, cell := range r.Select(f.Where) {
		if !slices.Contains(r.Select(plot.Where), cell) || f.Bound != "" || f.PercentOf != nil || plot.PercentOf != nil {
			continue
		}
		q := r.settled(plot.Quantity)
		m := mark{r.mean(plot.X, cell), r.estimate(q, cell).Value,
			slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == name(cell) })}
		switch statistic := quantity(f).Statistic; {
		case f.Measure == plot.X && statistic == "mean":
			m.x = f.Value
		case f.Measure == q.Measure && statistic == q.Statistic:
			m.y = f.Value
		default:
			continue
		}
		if !math.IsNaN(m.x + m.y) {
			c.marks = append(c.marks, m)
		}
	}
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
func (c *chart) add(name string, p point) *curve {
	i := slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == name })
	if i < 0 {
		i, c.curves = len(c.curves), append(c.curves, &curve{name: name})
	}
	c.curves[i].points = append(c.curves[i].points, p)
	slices.SortFunc(c.curves[i].points, func(a, b point) int { return cmp.Compare(a.order, b.order) })
	return c.curves[i]
}

// mark adds a published figure about some curves, if it is of the quantity that the chart shows.
func (c *chart) mark(f study.Published, q study.Quantity, x float64, curves []string) {
	if curves == nil || f.Bound != "" || f.Measure != q.Measure || !slices.Equal(f.PercentOf, q.PercentOf) {
		return
	}
	first := slices.IndexFunc(c.curves, func(s *curve) bool { return s.name == curves[0] })
	if len(curves) == len(c.curves) {
		first = -1
	} else if shift, _ := c.bar(first); c.kind == "bars" && len(curves) == 1 {
		x += shift
	}
	if rank, ranked := stats.Rank(f.Statistic); c.kind == "cdf" && ranked {
		c.marks = append(c.marks, mark{f.Value, 100 * rank, first})
	} else if c.kind != "cdf" && quantity(f).Statistic == q.Statistic {
		c.marks = append(c.marks, mark{x, f.Value, first})
	}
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
		c.points = append(c.points, point{x: t, Estimate: stats.Of(q.Statistic, at[t])})
	}
	return c
}
