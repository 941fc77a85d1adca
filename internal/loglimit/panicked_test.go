package loglimit

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

// slowOutput lets other goroutines run before it takes a line.
type slowOutput struct{ lines atomic.Int32 }

func (o *slowOutput) Write(line []byte) (int, error) {
	for range 1000 {
		runtime.Gosched()
	}
	o.lines.Add(1)
	return len(line), nil
}

func TestAPanicIsLoggedBeforeAnyOfItsKindReturns(t *testing.T) {
	t.Parallel()
	var (
		output    slowOutput
		unlogged  atomic.Int32
		reporters sync.WaitGroup
	)
	log := New(hclog.New(&hclog.LoggerOptions{Output: &output}))
	for range 4 * Few {
		reporters.Go(func() {
			if log.Panicked("a panic", "a planted bug"); output.lines.Load() == 0 {
				unlogged.Add(1)
			}
		})
	}
	reporters.Wait()
	require.Zero(t, unlogged.Load())
	require.EqualValues(t, Few, output.lines.Load())
}
