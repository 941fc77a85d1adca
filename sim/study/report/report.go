// Package report turns the runs of a study into tables, CSV files, plots, and a page that has the tables and the plots.
package report

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"concord/sim/study"
	"concord/sim/study/stats"
)

// File is one result of a study.
type File struct{ Name, Text string }

// StudySuffix ends the name of the study file that repeats a study.
const StudySuffix = ".study.yaml"

// Files returns the results of the runs that have ended. The first file has the tables, the second the runs, and the last
// is the page. repeat is the command that runs the study again.
func Files(name string, p *study.Plan, repeat string) []File {
	r := newReport(p, repeat)
	files := []File{{name + ".txt", r.text()}, {name + "-runs.csv", r.runs()}}
	if slices.ContainsFunc(r.measured(), func(m study.Measure) bool { return m.OverTime }) {
		files = append(files, File{name + "-series.csv", r.series()})
	}
	if r.capacity && r.has(study.Requests) {
		files = append(files, File{name + "-hosts.csv", r.hosts()})
	}
	if severalSites(p) {
		files = append(files, File{name + "-sites.csv", r.sites.runs()})
	}
	var plots []File
	for _, plot := range r.withSites(r.plots()) {
		if r.viewFor(plot).has(plot.Measure) {
			plots = append(plots, File{cmp.Or(plot.Name, plot.Measure) + ".svg", r.chart(plot).svg()})
		}
	}
	return append(append(files, plots...), File{name + ".html", r.page(name, plots)})
}

// Names returns the names that Files may give, before the runs have shown what they measure.
func Names(name string, p *study.Plan) []string {
	var plots []string
	if p.Plots == nil && p.Loads().Values != nil {
		plots = append(plots, latencyAgainstThroughput.Name)
	}
	for _, plot := range p.Plots {
		plots = append(plots, cmp.Or(plot.Name, plot.Measure))
	}
	for i := 0; p.Plots == nil && i < len(p.Of.Measures); i++ {
		plots = append(plots, p.Of.Measures[i].Name)
	}
	names := []string{name + ".txt", name + "-runs.csv", name + "-series.csv", name + "-hosts.csv", name + "-sites.csv", name + ".html"}
	for _, plot := range plots {
		names = append(names, plot+".svg", siteName(plot)+".svg")
	}
	return names
}

type report struct {
	*study.Plan
	repeat   string // the command
	capacity bool   // see aboutCapacity
	peaks    []peak
	sites    *report // see bySite
}

func newReport(p *study.Plan, repeat string) report {
	r := report{Plan: p, repeat: repeat}
	r.capacity = r.aboutCapacity()
	r.peaks, r.sites = r.findPeaks(), new(r.bySite())
	return r
}

// latencyAgainstThroughput is among the default plots of a study that raises the load of hosts with costs.
var latencyAgainstThroughput = study.Plot{Name: "latency-throughput", X: study.Requests,
	Quantity: study.Quantity{Measure: study.RequestLatency}}

// any tells whether a run has a value of a measure that passes a test.
func (r report) any(measure string, ok func(float64) bool) bool {
	return slices.ContainsFunc(r.Cells, func(c *study.Cell) bool { return slices.ContainsFunc(c.Values(measure), ok) })
}

func (r report) has(measure string) bool {
	return r.any(measure, func(v float64) bool { return !math.IsNaN(v) }) ||
		slices.ContainsFunc(r.Cells, func(c *study.Cell) bool { return unbounded(measure, c) > 0 })
}

func (r report) measured() []study.Measure {
	return slices.DeleteFunc(slices.Clone(r.Of.Measures), func(m study.Measure) bool {
		return !r.has(m.Name) || m.OfCapacity && !r.capacity
	})
}

// name returns that of a measure, and says so if its value is only the last of a series.
func (r report) name(measure string) string {
	for _, c := range r.Cells {
		for _, run := range c.Runs {
			if run == nil || run.Series[measure] == nil {
				continue
			}
			if _, whole := run.Values[measure]; !whole {
				return measure + " (last value)"
			}
		}
	}
	return measure
}

func (r report) columns() (columns []study.Quantity) {
	if r.Table != nil {
		return r.Table
	}
	var rest []study.Quantity
	for _, m := range r.measured() {
		if q := (study.Quantity{Measure: m.Name}); m.OfCapacity {
			columns = append(columns, q)
		} else {
			rest = append(rest, q)
		}
	}
	return append(columns, rest...)
}

func (r report) plots() (plots []study.Plot) {
	if r.Plots != nil {
		return r.Plots
	}
	if r.capacity && r.Loads().Values != nil {
		plots = append(plots, latencyAgainstThroughput)
	}
	named := len(plots)
	for _, q := range r.columns() {
		if !slices.ContainsFunc(plots[named:], func(p study.Plot) bool { return p.Measure == q.Measure }) {
			plot := study.Plot{Quantity: q}
			if kind, x := r.Shape(plot); kind == "lines" && crowded(x) {
				plot.Log = "x"
			}
			plots = append(plots, plot)
		}
	}
	return plots
}

// crowded tells whether most values would lie at the left end of a linear axis, and a logarithmic one can show them.
func crowded(d study.Dimension) bool {
	numbers, _ := d.Numbers()
	slices.Sort(numbers)
	return numbers[0] > 0 && numbers[len(numbers)/2] < numbers[len(numbers)-1]/3
}

// settled fills in the statistic. All cells get the same, so that they can be compared.
func (r report) settled(q study.Quantity) study.Quantity {
	if q.Statistic == "" && r.any(q.Measure, func(v float64) bool { return v == study.Never }) {
		q.Statistic = "median"
	}
	q.Statistic = cmp.Or(q.Statistic, "mean")
	return q
}

func (r report) estimate(q study.Quantity, c *study.Cell) stats.Estimate {
	if unbounded(q.Measure, c) > 0 { // the other runs alone would look too good
		return stats.Of(q.Statistic, nil)
	}
	if q.PercentOf == nil {
		return stats.Of(q.Statistic, c.Values(q.Measure))
	}
	other := r.Select(c.Label.With(q.PercentOf.Without("measure")...))[0]
	return stats.Percent(q.Statistic, c.Values(q.Measure), other.Values(cmp.Or(q.PercentOf.Get("measure"), q.Measure)))
}

// describe returns a text such as "median, ms".
func (r report) describe(q study.Quantity) string {
	m, _ := r.Of.Measure(q.Measure)
	switch {
	case q.PercentOf != nil:
		m.Unit = "% of " + strings.ReplaceAll(q.PercentOf.String(), "measure=", "")
	case q.Statistic == "share":
		m.Unit = "% of the runs"
	}
	return strings.Trim(q.Statistic+", "+m.Unit, ", ")
}

// runs has a row for each run, with the values of its dimensions, its seed, its measures, what the seed chose,
// and its hash.
func (r report) runs() string {
	measures, drawn := r.measured(), r.drawn()
	arrange := func(seed string, ofMeasures []string, rest ...string) []string {
		first := []string{seed}
		for k, m := range measures {
			if m.Appended {
				rest = append(rest, ofMeasures[k])
			} else {
				first = append(first, ofMeasures[k])
			}
		}
		return append(first, rest...)
	}
	withTroubles := func(cells []string, troubles ...string) []string {
		if r.capacity {
			return append(cells, strings.Join(troubles, " "))
		}
		return cells
	}
	var heads, choices []string
	for _, m := range measures {
		heads = append(heads, strings.TrimSuffix(m.Name+" ("+m.Unit+")", " ()"))
	}
	for _, d := range drawn {
		choices = append(choices, d.Name)
	}
	heads = withTroubles(arrange("seed", heads, append(choices, "censored", "hash")...), "troubles")
	return r.csv(heads, func(c *study.Cell, row csvRow) {
		var values [][]float64
		for _, m := range measures {
			values = append(values, c.Values(m.Name))
		}
		for i, run := range c.Runs {
			if run == nil {
				continue
			}
			var cells, censored, chosen []string
			for k, m := range measures {
				if cells = append(cells, exact(values[k][i])); values[k][i] == study.Never {
					censored = append(censored, m.Name)
				}
			}
			for _, d := range drawn {
				chosen = append(chosen, plain(study.Printable(run.Drawn.Get(d.Name))))
			}
			cells = arrange(fmt.Sprint(r.From+uint64(i)), cells, append(chosen, strings.Join(censored, " "), run.Hash)...)
			row(run, withTroubles(cells, troublesOf(run)...)...)
		}
	})
}

// series has a row for each point of a measure over time.
func (r report) series() string {
	return r.csv([]string{"seed", "measure", "seconds", "value"}, func(c *study.Cell, row csvRow) {
		for i, run := range c.Runs {
			for k := 0; run != nil && k < len(r.Of.Measures); k++ {
				name := r.Of.Measures[k].Name
				for _, p := range run.Series[name] {
					row(run, fmt.Sprint(r.From+uint64(i)), name, exact(p.Seconds), exact(p.Value))
				}
			}
		}
	})
}

// csvRow writes a row about a run, between its label and its verdict.
type csvRow func(run *study.Result, cells ...string)

func (r report) csv(heads []string, rows func(c *study.Cell, row csvRow)) string {
	var b strings.Builder
	w, checked := csv.NewWriter(&b), count(hasVerdict, r.Cells...) > 0
	if checked {
		heads = append(heads, "verdict")
	}
	_ = w.Write(append(r.dimensionNames(), heads...)) // into memory
	for _, c := range r.Cells {
		label := values(c.Label)
		for i, v := range label {
			label[i] = plain(v)
		}
		rows(c, func(run *study.Result, cells ...string) {
			if checked {
				cells = append(cells, runVerdict(run))
			}
			_ = w.Write(slices.Concat(label, cells))
		})
	}
	w.Flush()
	return b.String()
}

// plain keeps a spreadsheet from taking a text for a formula.
func plain(text string) string {
	if strings.IndexAny(text, "=+-@") == 0 {
		return "'" + text
	}
	return text
}

func (r report) dimensionNames() (names []string) {
	for _, d := range r.Dimensions {
		names = append(names, d.Name)
	}
	return names
}

func values(label study.Pairs) (out []string) {
	for _, p := range label {
		out = append(out, study.Printable(p.Value))
	}
	return out
}

// exact writes a number for programs. A censored value is Inf, so that no mean passes over it.
func exact(v float64) string {
	if math.IsNaN(v) {
		return ""
	}
	return strings.TrimPrefix(strconv.FormatFloat(v, 'g', 9, 64), "+")
}

// short writes a number for people.
func short(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case v == study.Never:
		return "never"
	case math.Abs(v) >= 100:
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
