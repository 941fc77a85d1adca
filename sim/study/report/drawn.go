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
		split := r.Split(d, func(run *study.Result, value string) *study.Result {
			if run.Drawn.Get(d.Name) != value {
				return nil
			}
			return run
		})
		if len(withRuns(split.Cells)) > len(r.Cells) {
			tables = append(tables, report{Plan: split, capacity: r.capacity}.splitTables("The same runs by "+d.Name)...)
		}
	}
	return tables
}

// splitTables are the tables of a plan that study.Plan.Split has returned.
func (r report) splitTables(heading string) []section {
	tables := r.tables(withRuns(r.Cells))
	tables[0].Heading = heading
	return tables
}

func withRuns(cells []*study.Cell) []*study.Cell {
	return slices.DeleteFunc(slices.Clone(cells), func(c *study.Cell) bool { return count(ended, c) == 0 })
}
