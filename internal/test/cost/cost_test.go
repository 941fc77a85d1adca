package cost

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// recorder notes a failure instead of ending the test.
type recorder struct {
	testing.TB
	failed bool
}

func (r *recorder) Fatalf(string, ...any) { r.failed = true }

// spin uses the processor for d.
func spin(t testing.TB, d time.Duration) {
	for began := threadTime(t); threadTime(t)-began <= d; {
	}
}

var kept []byte

func TestBelow(t *testing.T) {
	const short = 5 * time.Millisecond
	for name, c := range map[string]struct {
		limit time.Duration
		f     func()
		fails bool
	}{
		"little work":                 {maxTime, func() { kept = make([]byte, 1<<10) }, false},
		"work just above the limit":   {short, func() { spin(t, short) }, true},
		"work whose result is cached": {short, sync.OnceFunc(func() { spin(t, short) }), true},
		"too many bytes":              {time.Hour, func() { kept = make([]byte, maxBytes+1) }, true},
	} {
		r, runs := &recorder{TB: t}, 0
		below(r, c.limit, func() { runs++; c.f() })
		require.Equal(t, c.fails, r.failed, name)
		require.Equal(t, 1, runs, name)
	}
}

// Neither waiting nor the work of other threads counts, so a busy machine adds nothing.
func TestSpentIsTheTimeOfOneThread(t *testing.T) {
	const others = 100 * time.Millisecond
	require.Less(t, spent(t, func() {
		var wg sync.WaitGroup
		wg.Go(func() { spent(t, func() { spin(t, others) }) })
		wg.Wait()
	}), others)
}
