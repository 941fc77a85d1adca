package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A schedule finds its faults by name, so the second of two namesakes would never be made.
func TestKindsOfFaultsHaveDistinctNames(t *testing.T) {
	t.Parallel()
	var names []string
	for _, k := range allFaultKinds() {
		require.NotContains(t, names, k.name)
		names = append(names, k.name)
	}
}
