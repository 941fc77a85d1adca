package admission

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// withReaders has slots for two reads, and processors that are busy at first.
func withReaders(t *testing.T, test func(t *testing.T, a *agent, idle *atomic.Bool)) {
	t.Parallel()
	withAgent(t, func(t *testing.T, a *agent) {
		var idle atomic.Bool
		a.reads.base, a.reads.idle = 2, idle.Load
		a.reads.SetLimit(2)
		a.Reload(Config{RequestTimeout: time.Millisecond}) // which does not apply to a waiting read
		test(t, a, &idle)
	})
}

const readTime = 100 * time.Millisecond

func (a *agent) reader(t *testing.T, datacenter string, kind ReadKind, connections int) func() {
	return func() {
		var r Request
		defer r.Release()
		assert.Nil(t, a.AdmitRead(t.Context(), &r, Caller{Datacenter: datacenter}, kind, connections))
		time.Sleep(readTime)
	}
}

func (a *agent) twenty(client func()) time.Duration {
	a.crowd(20, client)
	return timed(a.Wait)
}

func TestListsAndCrowdsOfLocalReadsQueue(t *testing.T) {
	withReaders(t, func(t *testing.T, a *agent, _ *atomic.Bool) {
		assert.Equal(t, readTime, a.twenty(a.reader(t, "", ReadKind{}, 64)))
		assert.Equal(t, 10*readTime, a.twenty(a.reader(t, "", ReadKind{}, 150)), "one address can be a crowd")
		assert.Equal(t, 10*readTime, a.twenty(a.reader(t, "", ReadKind{List: true}, 20)))
		assert.Equal(t, readTime, a.twenty(a.reader(t, "far", ReadKind{}, crowd)))
	})
}

func TestAReadOvertakesThoseOfAnotherKindFromTheSameCaller(t *testing.T) {
	withReaders(t, func(t *testing.T, a *agent, _ *atomic.Bool) {
		for _, kind := range []ReadKind{{List: true}, {Cached: true}, {Consistency: wire.Stale}, {Route: "a"}, {Suffix: "a"}} {
			a.crowd(20, a.reader(t, "", kind, crowd))
			assert.LessOrEqual(t, timed(a.reader(t, "", ReadKind{}, crowd)), 3*readTime, kind)
			a.Wait()
		}
	})
}

func TestTheLimitOfReadsGrowsOnlyWhileTheProcessorsAreIdle(t *testing.T) {
	withReaders(t, func(t *testing.T, a *agent, idle *atomic.Bool) {
		idle.Store(true)
		assert.Equal(t, readTime+9*adaptInterval, a.twenty(a.reader(t, "", ReadKind{}, crowd)))
		idle.Store(false)
		assert.Equal(t, 10*readTime, a.twenty(a.reader(t, "", ReadKind{}, crowd)))
	})
}

// It is not parallel, because it looks at all goroutines of the process.
func TestProcessorsIdle(t *testing.T) {
	require.Eventually(t, processorsIdle, time.Minute, adaptInterval)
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
	require.Eventually(t, func() bool { return !processorsIdle() }, time.Minute, adaptInterval)
}
