package agenttest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/sleep"
)

// audience runs readers, and records what they see.
type audience struct {
	w       *World
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
	relaxed atomic.Bool // New reads are rare, so that minutes cost little.
	readers []*freshReader
	mu      sync.Mutex // guards what the readers have seen
}

// freshReader follows one kind of change in one way.
type freshReader struct {
	name, excuse string
	kind         changeKind
	cacheTime    time.Duration // is added to the promise
	seen         []glimpse
}

const (
	pollPause, relaxedPollPause = 500 * time.Millisecond, 4 * time.Second
	// pollTimeout is that of a usual resolver.
	pollTimeout = 5 * time.Second
)

func newAudience(w *World) *audience {
	ctx, cancel := context.WithCancel(w.Context())
	return &audience{w: w, ctx: ctx, cancel: cancel}
}

func (all *audience) dismiss() {
	all.cancel()
	all.running.Wait()
}

func (all *audience) record(r *freshReader, g glimpse) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.ctx.Err() == nil {
		r.seen = append(r.seen, g)
	}
}

// awaitFirstResponses proves that each reader works, and sees no change before there is one.
func (all *audience) awaitFirstResponses() {
	time.Sleep(3 * time.Second)
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, r := range all.readers {
		require.NotEmpty(all.w, r.seen, r.name)
		r.seen = slices.Delete(r.seen, 0, len(r.seen)-1)
		require.NoError(all.w, r.seen[0].err, r.name)
		require.Zero(all.w, r.seen[0].round, r.name)
	}
}

// readerGroup starts the readers of one place.
type readerGroup struct {
	*audience
	place, excuse string
}

func (all *audience) at(place, excuse string) readerGroup { return readerGroup{all, place, excuse} }

func (g readerGroup) add(name string, kind changeKind) *freshReader {
	r := &freshReader{name: fmt.Sprintf("%v by %s at %s", kind, name, g.place), kind: kind, excuse: g.excuse}
	g.readers = append(g.readers, r)
	return r
}

// poll starts new reads regularly. One that hangs does not hold up the next.
func (g readerGroup) poll(name string, kind changeKind, read look) *freshReader {
	r := g.add(name, kind)
	g.running.Go(func() {
		for pause := pollPause; g.ctx.Err() == nil; sleep.For(g.ctx, pause) {
			g.running.Go(func() { g.record(r, read.once(g.ctx)) })
			if g.relaxed.Load() {
				pause = relaxedPollPause
			}
		}
	})
	return r
}

// subscriber reports each result that it is sent, until it fails.
type subscriber func(ctx context.Context, see func(glimpse)) error

// subscribe runs a subscriber, and starts it again after a failure.
func (g readerGroup) subscribe(name string, kind changeKind, run subscriber) {
	r := g.add(name, kind)
	see := func(seen glimpse) {
		seen.asked, seen.got = time.Now(), time.Now()
		g.record(r, seen)
	}
	g.running.Go(func() {
		for ; g.ctx.Err() == nil; sleep.For(g.ctx, pollPause) {
			see(glimpse{err: run(g.ctx, see)})
		}
	})
}

// block repeats a blocking query.
func (g readerGroup) block(name string, kind changeKind, read look) {
	g.subscribe(name, kind, func(ctx context.Context, see func(glimpse)) error {
		var last glimpse
		for {
			if last = read(ctx, last.index); last.err != nil {
				return last.err
			}
			see(last)
			sleep.For(ctx, 10*time.Millisecond) // A query that never blocks must not take all of the processor.
		}
	})
}

// look makes one read, which blocks unless the index is 0.
type look func(ctx context.Context, index uint64) glimpse

func (l look) once(ctx context.Context) glimpse {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	asked := time.Now()
	g := l(ctx, 0)
	g.asked, g.got = asked, time.Now()
	return g
}

// noOlderThan is for a request that bounds the age. A response to it claims that bound, whatever its headers say.
func (l look) noOlderThan(bound time.Duration) look {
	return func(ctx context.Context, index uint64) glimpse {
		g := l(ctx, index)
		g.age, g.hasAge = min(g.age, bound), true
		return g
	}
}

// withoutAge is for a copy in another cluster, whose headers tell the age of that cluster's state.
func (l look) withoutAge() look {
	return func(ctx context.Context, index uint64) glimpse {
		g := l(ctx, index)
		g.hasAge = false
		return g
	}
}
