package identityworld

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/explore"
)

// large scenarios take seconds, so only the search tier explores them.
var large = []string{"identity/recovery", "identity/staging", "identity/replaces", "identity/ephemeral"}

func TestRulesHoldInEveryOrder(t *testing.T) {
	t.Parallel()
	for _, sc := range tier.Size(slices.DeleteFunc(Scenarios(), isLarge), Scenarios()) {
		t.Run(sc.Name, func(t *testing.T) {
			t.Parallel()
			r, err := explore.Search(t.Context(), sc, explore.Options{})
			require.NoError(t, err)
			require.NoError(t, r.Violation, "%s", r.Trace)
			require.Zero(t, r.Waiting)
			require.Greater(t, r.States, 100, "hardly anything happens")
			t.Logf("%+v", r.Counts)
		})
	}
}

func isLarge(sc explore.Scenario) bool { return slices.Contains(large, sc.Name) }
