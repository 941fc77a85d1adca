package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachFileIsVerifiedDailyAtABoundedRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for size, want := range map[int64]time.Duration{8 << 20: time.Second, 1 << 30: 128 * time.Second,
			1 << 40: 6 * time.Hour} {
			pace, begun := pacer(t.Context(), size), time.Now()
			for range 1024 {
				require.NoError(t, pace(int(size/1024)))
			}
			took := time.Since(begun)
			require.InEpsilon(t, want, took, 0.03)
			require.Less(t, took+restAfter(took)+took, verifyWithin)
		}
	})
}

func TestAPassDoesNotCatchUpAfterAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Second)
		defer cancel()
		pace, read := pacer(ctx, 1<<30), 0
		time.Sleep(time.Hour)
		for ; pace(4096) == nil; read += 4096 {
		}
		require.InEpsilon(t, verifyRate, read, 0.03)
	})
}
