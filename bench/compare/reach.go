package main

import (
	"fmt"
	"slices"
)

// reach sets each missed aim beside what the row's bare handler reaches in the same run. No server on net/http does
// better than that handler, so an aim that it misses too is out of reach on this machine.
func (r *results) reach() string {
	lines := [][]string{{"missed aim", "unit", "aim", "Concord", "its limit", "which is that of", "so the aim is"}}
	for _, w := range r.works() {
		for _, a := range w.aims {
			limit := leadOf(r.values(w.limit, machine, a.metric), r.rival(w.name, a.against, a.metric), a.metric)
			own := r.lead(w.name, a.against, a.metric)
			if limit.median == 0 || own.median == 0 || own.median >= a.factor || !r.usual(w) {
				continue
			}
			verdict := "not ruled out"
			switch {
			case limit.high < a.factor:
				verdict = "**out of reach**"
			case limit.median < a.factor:
				verdict = "**out of reach**, not in each round"
			}
			bare := works[slices.IndexFunc(works, func(b *work) bool { return b.name == w.limit })]
			lines = append(lines,
				[]string{r.title(w), string(a.metric), a.String(), a.terms(own), a.terms(limit), bare.title, verdict})
		}
	}
	return table(lines)
}

// terms shows a lead as the aim is worded: against the bare handler, that is a multiple of its cost.
func (a aim) terms(lead spread) string {
	if a.against == machine {
		lead = spread{1 / lead.median, 1 / lead.high, 1 / lead.low}
	}
	return fmt.Sprintf("%s×%s", ratio(lead.median), lead.bounds(ratio))
}
