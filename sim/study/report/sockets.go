package report

import (
	"fmt"
	"math"
	"slices"

	"concord/sim/study"
	"concord/sim/study/stats"
)

const socketsConfirm = "Agreement on sockets confirms the model of queues and batches, and that the protocol works on the " +
	"real transport. It does not confirm the costs, because the processes sleep for the modelled costs."

// againstSockets compares each cell on sockets with the simulator's prediction.
func (r report) againstSockets() []section {
	rows := [][]string{{"", "requests per s", "", "", "latency, ms"}, {"", "simulator", "sockets", "", "simulator", "sockets"}}
	const agreement = 10 // percent
	disagrees, missing := false, false
	for _, c := range r.Cells {
		rest := c.Label.Without(study.RunOn)
		i := slices.IndexFunc(r.Cells, func(other *study.Cell) bool {
			return !other.InRealTime() && slices.Equal(other.Label.Without(study.RunOn), rest)
		})
		if !c.InRealTime() || i < 0 {
			continue
		}
		row := []string{r.label(rest)}
		for _, measure := range []string{study.Requests, study.RequestLatency} {
			want, got, off := r.mean(measure, r.Cells[i]), r.mean(measure, c), ""
			if percent := 100 * (got/want - 1); !math.IsNaN(percent) && !math.IsInf(percent, 0) {
				off = fmt.Sprintf("%+.1f %%", percent)
			}
			if measure == study.Requests {
				disagrees = disagrees || 100*math.Abs(got-want) > agreement*want
				// A mean leaves out the runs without a value, so it can look complete.
				all := slices.Concat(r.Cells[i].Values(measure), c.Values(measure), []float64{want, got})
				missing = missing || slices.ContainsFunc(all, math.IsNaN)
			}
			row = append(row, r.valueOf(measure, r.Cells[i]), r.valueOf(measure, c), off)
		}
		rows = append(rows, row)
	}
	if len(rows) == 2 {
		return nil
	}
	s := table("Sockets against the simulator", rows, 2)
	if disagrees {
		s.Items = append(s.Items, fmt.Sprintf("Warning: a throughput differs by more than %d %%. A busy machine causes that "+
			"too, so end other programs, or raise time-scale.", agreement))
	}
	if missing {
		s.Items = append(s.Items, "Warning: a run has no throughput, so the comparison is incomplete.")
	}
	if !disagrees && !missing {
		s.Items = append(s.Items, fmt.Sprintf("All throughputs agree within %d %%.", agreement))
	}
	s.Items = append(s.Items, socketsConfirm)
	return []section{s}
}

func (r report) valueOf(measure string, c *study.Cell) string {
	if unbounded(measure, c) > 0 {
		return string(study.Overloaded)
	}
	return short(stats.Of("mean", c.Values(measure)).Value)
}
