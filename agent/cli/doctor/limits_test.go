package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIdleClientLimitsAreNamed(t *testing.T) {
	t.Parallel()
	a := sound(t, "a")
	a[requestLimits] = `[{"Name":"idle","Mode":"enforcing"},{"Name":"working","Mode":"enforcing","ReadRate":5}]`
	found := Cluster(t.Context(), map[string]API{"1": a})
	require.Len(t, found, 1)
	require.Equal(t, "limit-idle", found[0].Name)
	require.Contains(t, found[0].What, `"idle" has no effect`)
	require.NotContains(t, found[0].What, "working")
}
