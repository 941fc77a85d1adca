package dnsapi

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Every task is done once, however many come at once, and not many workers stay.
func TestWorkers(t *testing.T) {
	t.Parallel()
	w := newWorkers()
	var done atomic.Int64
	var callers sync.WaitGroup
	for range 50 {
		callers.Go(func() {
			for range 20 {
				w.run(func() { done.Add(1) })
			}
		})
	}
	require.Eventually(t, func() bool { return done.Load() >= 100 }, 10*time.Second, time.Millisecond)
	require.LessOrEqual(t, w.lasted.Load(), int64(16*runtime.GOMAXPROCS(0)+50))
	w.close()
	callers.Wait()
	require.EqualValues(t, 1000, done.Load())
	require.Zero(t, w.lasted.Load())
	w.run(func() { done.Add(1) }) // a query under way when the server closes
	require.EqualValues(t, 1001, done.Load())
}
