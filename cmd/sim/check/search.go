package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"concord/internal/sleep"
	lin "concord/linearizability"
)

// search checks all objects within the limits. Each first gets a short time, so that a hard one does not hide a
// violation of another.
func (o options) search(ctx context.Context, objects []*lin.Object, p *progress) []lin.Finding {
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // a search keeps nearly all that it allocates
	ctx, cancel := context.WithTimeoutCause(ctx, o.timeout, fmt.Errorf("the -timeout of %v expired", o.timeout))
	defer cancel()
	findings := make([]lin.Finding, len(objects))
	check := func(i int, limit time.Duration) bool {
		ctx, cancel := context.WithTimeoutCause(ctx, limit, errors.New("its share of -timeout expired"))
		defer cancel()
		findings[i] = objects[i].Check(o.withinMemory(ctx), func(explained, all int) {
			p.set(func() string {
				return fmt.Sprintf("%s (%d of %d): an order explains %d of %d responses",
					objects[i].Name, i+1, len(objects), explained, all)
			})
		})
		return !errors.Is(findings[i].Err, lin.ErrUndecided)
	}
	var hard []int
	for i := range objects {
		if len(objects) == 1 {
			check(i, 2*o.timeout)
		} else if !check(i, o.timeout/time.Duration(2*len(objects))) {
			hard = append(hard, i)
		}
	}
	deadline, _ := ctx.Deadline()
	for n, i := range hard {
		if ctx.Err() == nil {
			runtime.GC() // of the search before
			check(i, time.Until(deadline)/time.Duration(len(hard)-n))
		}
	}
	return findings
}

// withinMemory returns a context that also ends when the program holds too much.
func (o options) withinMemory(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		defer cancel(nil)
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for sleep.For(ctx, 50*time.Millisecond) {
			if metrics.Read(live); live[0].Value.Uint64()>>20 >= o.memory {
				cancel(fmt.Errorf("the -memory limit of %d MiB was reached", o.memory))
			}
		}
	}()
	return ctx
}

// progress prints what is going on, every two seconds.
type progress struct {
	text atomic.Pointer[func() string]
	stop func()
}

func startProgress(out io.Writer, first string) *progress {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	p := &progress{stop: func() { cancel(); wg.Wait() }}
	p.set(func() string { return first })
	began := time.Now()
	wg.Go(func() {
		for sleep.For(ctx, 2*time.Second) {
			fmt.Fprintf(out, "%4.0fs %s\n", time.Since(began).Seconds(), (*p.text.Load())())
		}
	})
	return p
}

func (p *progress) set(text func() string) { p.text.Store(&text) }
