package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"concord/sim/study"
)

const unsafeMark = "UNSAFE"

func violates(run *study.Result) bool { return run != nil && run.Violation != nil }

func hasVerdict(run *study.Result) bool { return run != nil && run.Checked != "" || violates(run) }

func isUnsafe(c *study.Cell) bool { return slices.ContainsFunc(c.Runs, violates) }

func ended(run *study.Result) bool { return run != nil }

// count returns the number of runs that pass a test.
func count(ok func(*study.Result) bool, cells ...*study.Cell) (runs int) {
	for _, c := range cells {
		for _, run := range c.Runs {
			if ok(run) {
				runs++
			}
		}
	}
	return runs
}

// runVerdict is the last column of a CSV file.
func runVerdict(run *study.Result) string {
	switch {
	case violates(run):
		return "unsafe: " + study.Printable(run.Violation.Property)
	case hasVerdict(run):
		return "safe"
	}
	return "unchecked"
}

func cellVerdict(c *study.Cell) string {
	switch {
	case isUnsafe(c):
		return fmt.Sprintf("%s in %d of %d runs", unsafeMark, count(violates, c), count(ended, c))
	case slices.ContainsFunc(c.Runs, hasVerdict):
		return "no violation"
	}
	return "unchecked"
}

// withVerdicts adds a column to a table of some cells, if one of them is unsafe.
func withVerdicts(rows [][]string, cells []*study.Cell) [][]string {
	if !slices.ContainsFunc(cells, isUnsafe) {
		return rows
	}
	column := []string{"verdict", ""}
	for _, c := range cells {
		column = append(column, cellVerdict(c))
	}
	return beside(rows, column)
}

// verdict says what the runs of some cells were checked for, and what came of it. It is empty if none was checked.
func verdict(cells []*study.Cell) string {
	if count(hasVerdict, cells...) == 0 {
		return ""
	}
	var checks []string
	for _, t := range tally(cells, func(run *study.Result) []string { return []string{cmp.Or(run.Checked, "nothing")} }) {
		checks = append(checks, fmt.Sprintf("%d checked for %s", t.runs, t.text))
	}
	found := "no violation in"
	if bad := count(violates, cells...); bad > 0 {
		found = fmt.Sprintf("a violation in %d of", bad)
	}
	return study.Printable(fmt.Sprintf("Verdict: %s %d runs (%s).", found, count(ended, cells...), strings.Join(checks, "; ")))
}

// violation describes the first one of an unsafe cell.
func (r report) violation(c *study.Cell) (summary, detail, command string) {
	i := slices.IndexFunc(c.Runs, violates)
	v, seed := c.Runs[i].Violation, r.From+uint64(i)
	summary = fmt.Sprintf("%s%s: seed %d fails the check '%s'.", cellVerdict(c), r.among([]*study.Cell{c}), seed, v.Property)
	if command = fmt.Sprintf("Draw it: %s -draw=%d:%d", r.repeat, slices.Index(r.Cells, c)+1, seed); c.InRealTime() {
		command = "No seed repeats a run on sockets: look for the violation with lab.Test."
	}
	return study.Printable(summary), study.Printable(v.Detail), study.Printable(command)
}

// verdicts are the lines below the tables: the verdict, and the first violation of each unsafe cell.
func (r report) verdicts() (lines []string) {
	if text := verdict(r.Cells); text != "" {
		lines = append(lines, text)
	}
	for _, c := range r.Cells {
		if isUnsafe(c) {
			summary, detail, command := r.violation(c)
			lines = append(lines, summary, "  "+detail, "  "+command)
		}
	}
	return lines
}

// cautions stand below a plot of some cells, because a plot is often seen without its table.
func (r report) cautions(cells []*study.Cell, q study.Quantity, across string) (lines []string) {
	const most = 8
	lines = r.incomplete(cells)
	for _, c := range cells {
		if isUnsafe(c) {
			summary, _, command := r.violation(c)
			lines = append(lines, summary, command)
		}
	}
	var lacking []string
	for _, c := range cells {
		if runs := basis(r.estimate(q, c), c); runs != "" {
			lacking = append(lacking, strings.TrimSuffix(runs+" at "+r.label(c.Label), " at "))
		}
	}
	if lacking != nil {
		lines = append(lines, study.Printable("Warning: only some runs have "+q.Measure+" "+strings.Join(lacking, ", ")))
	}
	lines = slices.Concat(lines, r.warnings(cells, q.Measure, q.PercentOf.Get("measure"), across), emptyRegions(cells), r.twins(cells))
	if len(lines) > most {
		return append(lines[:most], "More violations or warnings stand below the table.")
	}
	return lines
}
