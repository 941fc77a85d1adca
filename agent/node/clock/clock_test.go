package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
)

func TestJumps(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		monotonic, wall []time.Duration
		jumped          bool
	}{
		"both go on":            {[]time.Duration{0, 100 * ms, 5000 * ms}, []time.Duration{7 * ms, 107 * ms, 5007 * ms}, false},
		"little drift":          {[]time.Duration{0, 900 * ms, 1900 * ms}, []time.Duration{0, 950 * ms, 2000 * ms}, false},
		"suspended":             {[]time.Duration{0, 100 * ms, 101 * ms}, []time.Duration{0, 100 * ms, 900 * ms}, true},
		"wall clock is set":     {[]time.Duration{0, 100 * ms, 200 * ms}, []time.Duration{0, 100 * ms, -3600 * 1000 * ms}, true},
		"monotonic clock jumps": {[]time.Duration{0, 100 * ms, 900 * ms}, []time.Duration{0, 100 * ms, 120 * ms}, true},
		"monotonic runs slow":   {[]time.Duration{0, 30 * ms, 60 * ms}, []time.Duration{0, 60 * ms, 120 * ms}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var w Clock
			jumped := false
			for i := range c.monotonic {
				_, now := w.Jumped(c.monotonic[i], c.wall[i], func() (monotonic, wall time.Duration) { return c.monotonic[i], c.wall[i] })
				jumped = now || jumped
			}
			require.Equal(t, c.jumped, jumped)
		})
	}
}

// TestWaitingForAProcessorIsNoJump: a process had to wait between reading one clock and the other. It takes neither
// clock for broken, and forgets the reading.
func TestWaitingForAProcessorIsNoJump(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	now, waits := time.Duration(0), time.Duration(0)
	read := func() (monotonic, wall time.Duration) {
		wall = now
		now, waits = now+waits, 0
		return now, wall
	}
	var w Clock
	for i := range 100 {
		waits = time.Duration(i%3) * 40 * ms
		monotonic, wall := read()
		if i%2 == 0 {
			waits = 30 * ms // again, at the next reading
		}
		_, jumped := w.Jumped(monotonic, wall, read)
		require.False(t, jumped, "at %v", now)
		now += 70 * ms
	}
	now += 100 * ms
	_, jumped := w.Jumped(now, now+50*ms, func() (monotonic, wall time.Duration) { return now, now + 50*ms })
	require.True(t, jumped, "the wall clock was set")
}

// Clocks need not run alike. An answer that took long tells nothing.
func TestClocksOfOthers(t *testing.T) {
	t.Parallel()
	cs := New(prng.New(1))
	require.Zero(t, cs.Of("a", time.Hour))
	cs.Learn("a", time.Minute, time.Hour)
	cs.Learn("a", time.Minute+time.Second, time.Hour+3*time.Second)
	require.Equal(t, time.Minute+900*time.Millisecond, cs.Of("a", time.Hour+time.Second))
	cs.Learn("a", 2*time.Minute, time.Hour+time.Minute)
	require.Equal(t, 2*time.Minute, cs.Of("a", time.Hour+time.Minute))
	for _, anotherLife := range []time.Duration{99 * time.Hour, 9 * time.Hour} {
		cs.Learn("a", anotherLife, time.Hour+time.Minute)
		require.Equal(t, anotherLife, cs.Of("a", time.Hour+time.Minute))
	}
}
