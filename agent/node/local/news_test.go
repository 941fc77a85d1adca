package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestFirstResultReachesTheCatalogAtOnce(t *testing.T) {
	t.Parallel()
	for _, inFlight := range []bool{false, true} {
		w := start(t, testConfig())
		for _, target := range []string{"a:1", "b:1"} {
			require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "c", Notes: target, TCP: target, Interval: time.Second,
				Status: catalog.HealthPassing}))
			if !inFlight {
				w.serve()
			}
			for _, output := range []string{target, "later"} {
				require.NoError(t, w.local.UpdateCheck(0, "c", catalog.HealthPassing, output))
				w.serve()
				require.Equal(t, target, w.oracle.checks["c"].Output)
			}
		}
	}
}
