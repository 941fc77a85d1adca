package coordinate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/prng"
)

func TestRecentHasTheLatestValuesInOrder(t *testing.T) {
	t.Parallel()
	var r recent
	var all []float64
	rng := prng.New(1)
	for seen := range 10 * window {
		all = append(all, float64(rng.IntN(window))) // so that many are equal
		want := slices.Sorted(slices.Values(all[max(0, len(all)-window):]))
		require.Equal(t, want, r.add(seen, all[seen]))
	}
}
