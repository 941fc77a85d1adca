package gate

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/fair"
)

var usual = Patience{Total: time.Minute, Stalled: 7 * time.Second}

// crowd starts callers that each work for a time. It returns how many worked at once, and how many were refused.
func crowd(t *testing.T, g *Gate, callers int, work time.Duration, succeeds bool) (wait func() (most, refused int)) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var inside, most int
	var refused atomic.Int32
	count := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		inside += n
		most = max(most, inside)
	}
	for range callers {
		wg.Go(func() {
			pass, err := g.Wait(t.Context(), fair.Caller{"crowd"}, 1, usual)
			if err != nil {
				assert.ErrorIs(t, err, ErrNoRoom)
				refused.Add(1)
				return
			}
			count(1)
			time.Sleep(work)
			count(-1)
			pass.Leave(succeeds)
		})
	}
	synctest.Wait()
	return func() (int, int) { wg.Wait(); return most, int(refused.Load()) }
}

func TestACrowdIsServedWithinTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(10)
		wait := crowd(t, g, 2000, 100*time.Millisecond, true)
		_, ok := g.Try(1)
		require.False(t, ok)
		begun := time.Now()
		pass, err := g.Wait(t.Context(), fair.Caller{"bystander"}, 1, usual)
		require.NoError(t, err)
		require.Equal(t, 100*time.Millisecond, time.Since(begun))
		pass.Leave(true)
		most, refused := wait()
		require.Equal(t, 10, most)
		require.Zero(t, refused, "they waited for longer than Stalled, but the work went on")
		require.Zero(t, inUse(g))
	})
}

func TestAnExtendedPassLapsesLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(1)
		slow, _ := g.Try(1)
		slow.Extend()
		begun := time.Now()
		next, err := g.Wait(t.Context(), fair.Caller{}, 1, Patience{Total: time.Minute, Stalled: time.Minute})
		require.NoError(t, err)
		require.Equal(t, 2*longPeriod, time.Since(begun))
		slow.Leave(true)
		require.Equal(t, 1, inUse(g))
		next.Extend()
		next.Leave(true)
		require.Zero(t, inUse(g))
	})
}

func TestStuckWorkKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(10)
		wait := crowd(t, g, 2000, usual.Stalled-time.Millisecond, false)
		begun := time.Now()
		_, err := g.Wait(t.Context(), fair.Caller{"bystander"}, 1, usual)
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(begun), 2*period)
		most, refused := wait()
		require.InDelta(t, 10*usual.Stalled.Seconds(), most, 10)
		require.Equal(t, 2000-most-10, refused, "ten more got the room of the first ones")
		time.Sleep(period) // the gate's timer ends
		require.Zero(t, g.Waiting())
	})
}

func TestSlowWorkRefusesNobodyEarly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, refused := crowd(t, New(10), 300, 3*usual.Stalled, true)()
		require.Zero(t, refused)
	})
}

func TestNobodyWaitsForLongerThanTheTotal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, refused := crowd(t, New(1), 1000, 110*time.Millisecond, true)()
		require.Equal(t, 1000-546, refused)
	})
}

func TestACallerThatLeavesTakesNoRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := New(1)
		first, ok := g.Try(100)
		require.True(t, ok, "work that exceeds the limit is done alone")
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := g.Wait(ctx, fair.Caller{}, 1, usual)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		first.Leave(true)
		first.Leave(true)
		require.Zero(t, inUse(g))
	})
}

// inUse takes the lock, because the gate's timer may fire at the same instant.
func inUse(g *Gate) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.used()
}
