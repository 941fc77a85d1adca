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

	"concord/internal/sys/sleep"
	lin "concord/linearizability"
	"concord/linearizability/recorded"
)

// bytes is the memory limit.
func (o options) bytes() int64 { return int64(min(o.memory, 1<<40) << 20) }

// heapBytes is what Go's runtime may take. The rest is for the program's code, and for allocations that outrun the
// garbage collector.
func (o options) heapBytes() int64 { return o.bytes() - min(o.bytes()/6, 40<<20+o.bytes()/20) }

// searchBytes is what a search may hold. The rest is for the garbage collector.
func (o options) searchBytes() int64 { return o.bytes() / 5 * 4 }

// minHistory is the memory that a history may always take.
const minHistory = 16 << 20

// load reads a history. The search and the report each hold a copy of its operations.
func (o options) load(path string) (*recorded.Recording, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	ctx, stop := withinMemory(context.Background(), max(o.bytes()/3, minHistory), fmt.Errorf(
		"the operations need more than a third of the -memory limit of %d MiB: raise it, or split the history by key",
		o.memory))
	defer stop()
	return recorded.LoadContext(ctx, path, o.Options)
}

// The time that an object gets in the first round, and what each operation adds.
const (
	firstRound   = 20 * time.Millisecond
	perOperation = 20 * time.Microsecond
)

// search checks all objects within the limits. They take turns with growing shares of the time, so that a hard one does
// not hide a violation of another. The round that finds a violation is the last.
func (o options) search(ctx context.Context, objects []*lin.Object, p *progress) []lin.Finding {
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // a search keeps nearly all that it allocates
	ctx, cancel := context.WithTimeoutCause(ctx, o.timeout, fmt.Errorf("the -timeout of %v expired", o.timeout))
	defer cancel()
	deadline, _ := ctx.Deadline()
	findings := make([]lin.Finding, len(objects))
	violated := false
	var hard []int
	for i := range objects {
		hard = append(hard, i)
	}
	for factor := time.Duration(1); len(hard) > 0; factor *= 4 {
		round := hard
		hard = nil
		for n, i := range round {
			limit := factor * (firstRound + perOperation*time.Duration(objects[i].History.Len()))
			share := time.Until(deadline) / time.Duration(len(hard)+len(round)-n)
			last := factor > 1 && 4*limit > share
			if len(round) == 1 {
				limit, last = o.timeout+firstRound, true
			} else if last {
				limit = share
			}
			findings[i] = o.check(ctx, objects[i], limit, func(explained, all int) {
				p.set(func() string {
					return fmt.Sprintf("%s (%d of %d): an order explains %d of %d responses",
						objects[i].Name, i+1, len(objects), explained, all)
				})
			})
			if errors.Is(findings[i].Err, errShare) && !last {
				hard = append(hard, i)
			}
			violated = violated || findings[i].Err != nil && !errors.Is(findings[i].Err, lin.ErrUndecided)
		}
		if violated || ctx.Err() != nil {
			break
		}
	}
	return findings
}

var errShare = errors.New("its share of -timeout expired")

func (o options) check(ctx context.Context, object *lin.Object, limit time.Duration, tell func(int, int)) lin.Finding {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errShare)
	defer cancel()
	full := fmt.Errorf("the -memory limit of %d MiB was reached", o.memory)
	ctx, stop := withinMemory(ctx, o.searchBytes(), full)
	defer stop()
	f := object.Check(ctx, tell)
	if errors.Is(f.Err, full) || errors.Is(f.Err, errShare) && limit > time.Second {
		runtime.GC() // so that this search does not count against the next
	}
	return f
}

// withinMemory returns a context that also ends when the program holds too much.
func withinMemory(ctx context.Context, bytes int64, cause error) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for sleep.For(ctx, 20*time.Millisecond) {
			if metrics.Read(live); int64(live[0].Value.Uint64()) >= bytes {
				cancel(cause)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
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
			say(out, "%4.0fs %s", time.Since(began).Seconds(), (*p.text.Load())())
		}
	})
	return p
}

func (p *progress) set(text func() string) { p.text.Store(&text) }
