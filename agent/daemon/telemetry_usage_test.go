package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

func TestUsageIsCountedOnlyAfterChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var u usage
		var epoch catalog.Epoch
		index, instances, scans := uint64(5), uint64(10), 0
		update := func() {
			require.True(t, u.update(t.Context(), func(_ context.Context, req *wire.Request) *wire.Response {
				counts := &catalog.Usage{}
				if !req.Read.Query.(*catalog.UsageQuery).Bare {
					scans, counts.Instances = scans+1, instances
					time.Sleep(time.Second)
				}
				return &wire.Response{Answer: &catalog.Answer{Value: counts, Index: index, Epoch: epoch}}
			}))
		}
		update()
		update()
		require.Equal(t, 1, scans)
		epoch.Restore++
		update()
		require.Equal(t, 2, scans, "a restore may bring the same index")

		index, instances = 6, 100_000
		update()
		require.Equal(t, instances, u.Instances, "a small catalog is counted at once")
		index, instances = 7, 100_001
		update()
		require.Equal(t, 3, scans, "a large one is not")
		time.Sleep(countingRest * time.Second)
		update()
		require.Equal(t, instances, u.Instances)
	})
}
