package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/known"
)

// After a recovery and a partition, a server has a write of the other cluster's agents. A change of the golden hashes
// may end this seed's failure without fixing the bug: then search the preset for another seed.
func TestWritesStayInTheirClusterAfterARecovery(t *testing.T) {
	t.Parallel()
	r := presetSeed{"clusters", 3533973743000006}.report(t)
	known.Bug(t, "write-crosses-clusters", "has a write of the other cluster's agents", func(t require.TestingT) {
		require.NoError(t, r.Err())
	})
}
