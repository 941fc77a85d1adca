package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"concord/sim/study"
)

// aboutCapacity tells whether a run says so, or the study asks for a measure of their limits.
func (r report) aboutCapacity() bool {
	loaded := func(run *study.Result) bool { return run != nil && run.AboutCapacity }
	asked := func(name string) bool {
		m, _ := r.Of.Measure(name)
		return m.OfCapacity
	}
	return slices.ContainsFunc(r.Table, func(q study.Quantity) bool { return asked(q.Measure) }) ||
		slices.ContainsFunc(r.Plots, func(p study.Plot) bool { return asked(p.Measure) || asked(r.Across(p)) }) ||
		count(loaded, r.Cells...) > 0
}

// unbounded counts the runs of a cell in which overload has left a measure without a value.
func unbounded(measure string, c *study.Cell) int {
	return count(func(run *study.Result) bool { return run != nil && slices.Contains(run.Unbounded, measure) }, c)
}

// troubles returns a text such as "timeouts, elections in 2 of 5 runs", or "".
func (r report) troubles(c *study.Cell) string {
	if !r.capacity {
		return ""
	}
	var all []string
	for _, t := range tally([]*study.Cell{c}, troublesOf) {
		if all = append(all, t.text); t.runs < count(ended, c) {
			all[len(all)-1] += fmt.Sprintf(" in %d of %d runs", t.runs, count(ended, c))
		}
	}
	return strings.Join(all, ", ")
}

func troublesOf(run *study.Result) (texts []string) {
	for _, t := range run.Troubles {
		texts = append(texts, string(t))
	}
	return texts
}

// withTroubles adds a column to a table of some cells, if one of the cells had a trouble.
func (r report) withTroubles(rows [][]string, cells []*study.Cell) [][]string {
	column := []string{"troubles", ""}
	for _, c := range cells {
		column = append(column, r.troubles(c))
	}
	if strings.Join(column[1:], "") == "" {
		return rows
	}
	return beside(rows, column)
}

// footnotes stand below a plot of some cells: the simplifications of their runs, and their marked points.
func (r report) footnotes(cells []*study.Cell) (lines []string) {
	var clauses []string
	for _, s := range tally(cells, func(run *study.Result) []string { return run.Simplifications }) {
		if clauses = append(clauses, s.text); len(s.cells) < len(cells) {
			clauses[len(clauses)-1] += " at some points"
		}
	}
	if clauses != nil {
		lines = append(lines, "Note: "+strings.Join(clauses, ", and ")+".")
	}
	if slices.ContainsFunc(cells, (*study.Cell).InRealTime) {
		findings := socketsConfirm
		for _, s := range r.againstSockets() {
			findings = strings.Join(s.Items, " ")
		}
		lines = append(lines, "On sockets, all times are stretched by time-scale, and scaled back here. "+findings)
	}
	if !r.capacity {
		return lines
	}
	for _, t := range tally(cells, troublesOf) {
		where := cmp.Or(strings.TrimPrefix(r.among(t.cells), " of "), "all points")
		lines = append(lines, fmt.Sprintf("Marked as %s at %s.", t.text, where))
	}
	essentials := slices.DeleteFunc(r.defaults(), func(p study.Pair) bool { return !slices.Contains(r.Of.Essentials, p.Name) })
	if len(essentials) > 0 {
		lines = append(lines, "Defaults: "+r.label(essentials)+".")
	}
	if ways := r.reads(cells); ways != nil {
		lines = append(lines, "Reads: "+strings.Join(ways, "; ")+".")
	}
	return lines
}

func (r report) mean(measure string, c *study.Cell) float64 {
	return r.estimate(study.Quantity{Measure: measure, Statistic: "mean"}, c).Value
}

// hosts has a row for each resource of each host in each run.
func (r report) hosts() string {
	return r.csv([]string{"seed", "host", "role", "resource", "utilization (%)"}, func(c *study.Cell, row csvRow) {
		for i, run := range c.Runs {
			for k := 0; run != nil && k < len(run.Utilizations); k++ {
				u := run.Utilizations[k]
				row(run, fmt.Sprint(r.From+uint64(i)), u.Host, plain(study.Printable(u.Role)), string(u.Resource), exact(u.Percent))
			}
		}
	})
}
