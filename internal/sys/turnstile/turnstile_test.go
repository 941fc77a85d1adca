package turnstile

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// A goroutine that becomes runnable during a storm waits for a few of the crowd, and not for all.
func TestACrowdDoesNotHoldUpOthers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const crowd = 2000
	var worked atomic.Int64
	var all sync.WaitGroup
	gate, start := New(4), make(chan struct{})
	for range crowd {
		all.Go(func() {
			<-start
			gate.Pass()
			worked.Add(1)
		})
	}
	close(start)
	var longest int64
	for before := int64(0); before < crowd; {
		runtime.Gosched()
		after := worked.Load()
		longest, before = max(longest, after-before), after
	}
	all.Wait()
	require.Less(t, longest, int64(crowd/10))
}

func TestBlockedWorkKeepsNobodyOut(t *testing.T) {
	gate := New(1)
	var passed, ended sync.WaitGroup
	passed.Add(2 * cap(gate))
	for range 2 * cap(gate) {
		ended.Go(func() {
			gate.Pass()
			passed.Done()
			passed.Wait()
		})
	}
	ended.Wait()
	require.Empty(t, gate)
}
