package papers

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
)

func TestEPaxosIsNearThePublishedFigures(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	for _, e := range slices.DeleteFunc(all, func(e experiment) bool { return e.family() != "epaxos" }) {
		plan, err := options{quick: true, members: maxMembers}.plan(e)
		require.NoError(t, err)
		require.NoError(t, plan.Run(t.Context(), 1, func(int) {}))
		median := func(where study.Pairs) float64 { return plan.BySite().Select(where)[0].Values("commit-p50")[0] }
		require.NotEmpty(t, plan.Published)
		for _, f := range plan.Published {
			got := median(f.Where)
			if f.PercentOf != nil {
				got *= 100 / median(f.Where.With(f.PercentOf...))
			}
			require.InEpsilon(t, f.Value, got, 0.07, f.Where)
		}
		for _, cell := range plan.Cells {
			require.Equal(t, "linearizability", cell.Runs[0].Checked, cell.Label)
			require.Nil(t, cell.Runs[0].Violation, cell.Label)
		}
	}
}
