package netlab

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBucketQueuesAndThenDrops(t *testing.T) {
	t.Parallel()
	b, now := bucket{bytesPerSecond: 1 << 20}, time.Now()
	var waits []time.Duration
	for wait, ok := b.admit(now, 1024); ok; wait, ok = b.admit(now, 1024) {
		waits = append(waits, wait)
	}
	require.Len(t, waits, 32+32+51, "the burst passes, and the queue holds another one and 50 ms")
	require.Zero(t, waits[31])
	require.InDelta(t, 81*time.Millisecond, waits[len(waits)-1], float64(time.Millisecond))
	wait, ok := b.admit(now.Add(time.Second), 1024)
	require.True(t, ok)
	require.Zero(t, wait)
}
