package papers

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/stats"
)

// The table in docs/papers.md gives the reason for each tolerance.
func TestThroughputsAreNearThePublishedFigures(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	for _, c := range []struct {
		name      string
		quick     bool
		tolerance float64
	}{{"chain", false, 0.05}, {"paxi", true, 0.07}, {"paxi-queue", true, 0.05}, {"pigpaxos", true, 0.10},
		{"pigpaxos-paxos", true, 0.30}, {"craq", true, 0.10}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			e := all[slices.IndexFunc(all, func(e experiment) bool { return e.name == c.name })]
			plan, err := options{quick: c.quick, members: maxMembers}.plan(e)
			require.NoError(t, err)
			require.NoError(t, plan.Run(t.Context(), 1, func(int) {}))
			require.NotEmpty(t, plan.Published)
			for _, f := range plan.Published {
				cell, tolerance := plan.Select(f.Where)[0], c.tolerance
				if f.Where.Get(study.VariantName) == "fixed relays" {
					tolerance = 0.25
				}
				require.InEpsilon(t, f.Value, stats.Of("mean", cell.Values(f.Measure)).Value, tolerance, f.Where)
			}
			for _, cell := range plan.Cells {
				unsafe := cell.Label.Get(study.VariantName) == "weak" && cell.Label.Get("write-share") != "0"
				require.NotEmpty(t, cell.Runs[0].Checked, cell.Label)
				require.Equal(t, unsafe, cell.Runs[0].Violation != nil, cell.Label)
			}
		})
	}
}
