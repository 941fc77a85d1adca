package gate

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPassesCountWhileTheProcessorsAreBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &Gate{limit: 10, idle: func() bool { return false }}
		most, refused := crowd(t, g, 200, 100*time.Millisecond, true)()
		require.Equal(t, 10, most)
		require.Zero(t, refused)
	})
}

func TestWorkThatOnlyWaitsKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, begun := &Gate{limit: 10, idle: func() bool { return true }}, time.Now()
		most, refused := crowd(t, g, 2000, time.Minute, true)()
		require.Equal(t, 2000, most)
		require.Zero(t, refused)
		require.Equal(t, time.Minute+199*lookInterval, time.Since(begun))
	})
}

func TestAFloodAfterWaitingWorkFindsTheUsualRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var busy atomic.Bool
		g := &Gate{limit: 10, idle: func() bool { return !busy.Load() }}
		most, _ := crowd(t, g, 2000, 400*time.Millisecond, true)()
		require.Equal(t, 2000, most)
		busy.Store(true)
		most, _ = crowd(t, g, 200, 100*time.Millisecond, true)()
		require.Equal(t, 10, most)
	})
}

// It is not parallel, because it looks at all goroutines of the process.
func TestAGateSeesWhetherTheProcessorsAreIdle(t *testing.T) {
	g := ForProcessors(1)
	require.Eventually(t, g.idle, time.Minute, lookInterval)
	var stop atomic.Bool
	var spinners sync.WaitGroup
	defer spinners.Wait()
	defer stop.Store(true)
	for range 4 * runtime.GOMAXPROCS(0) {
		spinners.Go(func() {
			for !stop.Load() {
				runtime.Gosched()
			}
		})
	}
	require.Eventually(t, func() bool { return !g.idle() }, time.Minute, lookInterval)
}
