package report

import (
	"fmt"
	"slices"
	"strings"

	"concord/sim/study"
)

// remark is a text that some runs have reported.
type remark struct {
	text  string
	runs  int
	cells []*study.Cell
}

// tally returns each text of the runs once, in the order of their first appearance.
func tally(cells []*study.Cell, texts func(*study.Result) []string) (all []*remark) {
	known := map[string]*remark{}
	for _, c := range cells {
		for _, run := range c.Runs {
			if run == nil {
				continue
			}
			for _, text := range texts(run) {
				m := known[text]
				if m == nil {
					m = &remark{text: text}
					known[text], all = m, append(all, m)
				}
				if m.runs++; m.cells == nil || m.cells[len(m.cells)-1] != c {
					m.cells = append(m.cells, c)
				}
			}
		}
	}
	return all
}

// warnings are those of the runs of some cells, with their caveats about the named measures, or else about all.
func (r report) warnings(cells []*study.Cell, measures ...string) (lines []string) {
	texts := func(run *study.Result) (all []string) {
		for _, m := range r.Of.Measures {
			if text, ok := run.Caveats[m.Name]; ok && !slices.Contains(all, text) && (measures == nil || slices.Contains(measures, m.Name)) {
				all = append(all, text)
			}
		}
		return append(all, run.Warnings...)
	}
	for _, m := range tally(cells, texts) {
		lines = append(lines, study.Printable(fmt.Sprintf("Warning: in %d of %d runs%s: %s", m.runs,
			count(ended, m.cells...), r.among(m.cells), m.text)))
	}
	return lines
}

// among returns a text such as " of (loss=10%), (loss=20%)", or "" for all cells.
func (r report) among(cells []*study.Cell) string {
	const most = 6
	if len(cells) == len(r.Cells) {
		return ""
	}
	var labels []string
	for _, c := range cells[:min(most, len(cells))] {
		labels = append(labels, "("+r.label(c.Label)+")")
	}
	if len(cells) > most {
		labels = append(labels, fmt.Sprintf("and %d more", len(cells)-most))
	}
	return " of " + strings.Join(labels, ", ")
}
