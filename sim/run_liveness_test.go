package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLiveness runs the conditions that the golden seeds do not reach.
func TestLiveness(t *testing.T) {
	long(t)
	t.Parallel()
	outside := 0
	for s := uint64(goldenSeeds + 1); s <= uint64(len(conditions)); s++ {
		r := Run(liveness(s), nil)
		require.NoError(t, r.Err())
		outside += r.Stats.Coverage["a server outside the core"]
	}
	require.Positive(t, outside, "each core was the whole cluster")
}
