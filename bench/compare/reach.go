package main

import "fmt"

// reach sets each missed aim beside what the row's bare handler reaches in the same run. No server on net/http does
// better than that handler, so an aim that it misses too is out of reach on this machine.
func (r *results) reach() string {
	lines := [][]string{{"missed aim", "unit", "aim", "Concord", "its limit", "the limit is", "so the aim is"}}
	for _, w := range r.works() {
		for _, a := range w.aims {
			limit := leadOf(r.limit(w, a.metric), r.rival(w.name, a.against, a.metric), a.metric)
			own := r.lead(w.name, a.against, a.metric)
			if limit.median == 0 || own.median == 0 || own.median >= a.factor || !r.usual(w) {
				continue
			}
			basis, verdict := "measured", "not ruled out"
			if w.onlyBounded(a.metric) {
				basis = "a bound by CPU time"
			}
			switch {
			case limit.high < a.factor:
				verdict = "**out of reach**"
			case limit.median < a.factor:
				verdict = "**out of reach**, not in each round"
			}
			lines = append(lines,
				[]string{r.title(w), string(a.metric), a.String(), a.terms(own), a.terms(limit), basis, verdict})
		}
	}
	return table(lines)
}

// limit returns a metric of the row's bare handler by round. If that lacks the row's other servers, the rate is only
// bounded: by what the cores could do if they did nothing but run it and the load generator.
func (r *results) limit(w *work, m metric) map[int]float64 {
	if !w.onlyBounded(m) {
		return r.values(w.limit, machine, m)
	}
	bounds, clients := map[int]float64{}, r.values(w.limit, machine, clientCPU)
	for round, server := range r.values(w.limit, machine, serverCPU) {
		bounds[round] = float64(r.Cores) * 1e6 / (server + clients[round])
	}
	return bounds
}

func (w *work) onlyBounded(m metric) bool {
	return m == rate && w.servers > 1 && w.limit != bareReplicatedRow
}

// terms shows a lead as the aim is worded: against the bare handler, that is a multiple of its cost.
func (a aim) terms(lead spread) string {
	if a.against == machine {
		lead = spread{1 / lead.median, 1 / lead.high, 1 / lead.low}
	}
	return fmt.Sprintf("%s×%s", ratio(lead.median), lead.bounds(ratio))
}
