package report

import (
	"slices"

	"concord/sim/study"
)

// drawn returns the settings that runs report as chosen by their seed, unless the study varies them.
func (r report) drawn() (all []study.Dimension) {
	for _, c := range r.Cells {
		for _, run := range c.Runs {
			for i := 0; run != nil && i < len(run.Drawn); i++ {
				p := run.Drawn[i]
				k := slices.IndexFunc(all, func(d study.Dimension) bool { return d.Name == p.Name })
				if k < 0 {
					k, all = len(all), append(all, study.Dimension{Name: p.Name})
				}
				if !slices.Contains(all[k].Values, p.Value) {
					all[k].Values = append(all[k].Values, p.Value)
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(d study.Dimension) bool { return r.Vary.Has(d.Name) })
}

// byDrawn repeats the table with a row for each value that the seeds chose, because a mean would hide the differences.
func (r report) byDrawn() (tables []section) {
	for _, d := range r.drawn() {
		slices.Sort(d.Values)
		split := *r.Plan
		split.Dimensions, split.Cells = slices.Concat(r.Dimensions, []study.Dimension{d}), nil
		var rows []*study.Cell
		for _, c := range r.Cells {
			for _, value := range d.Values {
				part, runs := only(c, study.Pair{Name: d.Name, Value: value})
				if split.Cells = append(split.Cells, part); runs > 0 {
					rows = append(rows, part)
				}
			}
		}
		if len(rows) > len(r.Cells) {
			more := report{Plan: &split, capacity: r.capacity}.tables(rows)
			more[0].Heading = "The same runs by " + d.Name
			tables = append(tables, more...)
		}
	}
	return tables
}

// only returns the part of a cell whose seeds chose a value, and its number of runs.
func only(c *study.Cell, drawn study.Pair) (_ *study.Cell, runs int) {
	part := &study.Cell{Label: c.Label.With(drawn), Setup: c.Setup, Runs: make([]*study.Result, len(c.Runs))}
	for i, run := range c.Runs {
		if run != nil && run.Drawn.Get(drawn.Name) == drawn.Value {
			part.Runs[i] = run
			runs++
		}
	}
	return part, runs
}
