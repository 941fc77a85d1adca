package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/situation"
)

func TestEachSteeredRunPassesAndReachesEachSituation(t *testing.T) {
	t.Parallel()
	for _, seed := range upTo(tier.Size[uint64](8, 200)) {
		r := Mode{Steered: true}.Run(seed, nil)
		require.NoError(t, r.Err())
		for _, s := range situation.SWIM.Situations {
			require.Positive(t, r.Situations[s.Name], "%s in seed %d", s.Name, seed)
		}
	}
}

func TestAPoolWithoutFaultsReachesNoSituation(t *testing.T) {
	t.Parallel()
	trial := Mode{Steered: true}.newTrial(1, nil)
	r := trial.run([]func(){trial.form, trial.converge, trial.recover, trial.witnesses})
	require.NoError(t, r.Err())
	require.Empty(t, r.Situations)
}
