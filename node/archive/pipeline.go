package archive

import (
	"context"
	"errors"
	"time"
)

const (
	// maxUnderWay chunks keep the servers busy: one is applied while the next is replicated.
	maxUnderWay = 2
	// quickStep is the longest time for a chunk at which the next is sent ahead. On a slow link, two chunks would
	// only take twice as long, and might time out.
	quickStep = 250 * time.Millisecond
)

// pipeline sends chunks without waiting for each. Servers refuse one that overtakes another, and it is sent again.
type pipeline struct {
	step     func(context.Context, []byte) error
	underWay []flight
	quick    bool
}

type flight struct {
	chunk []byte
	began time.Time
	ended chan error
}

// send begins a chunk, and returns when there is room for the next.
func (p *pipeline) send(ctx context.Context, chunk []byte) error {
	f, runs := flight{chunk, time.Now(), make(chan error, 1)}, make(chan struct{})
	go func() {
		close(runs)
		f.ended <- p.step(ctx, chunk)
	}()
	<-runs // or the next would often run first
	if p.underWay = append(p.underWay, f); p.quick {
		return p.await(ctx, maxUnderWay-1)
	}
	return p.await(ctx, 0)
}

// await returns when at most so many chunks are under way. After an error, none is.
func (p *pipeline) await(ctx context.Context, left int) (err error) {
	for len(p.underWay) > left {
		f := p.underWay[0]
		p.underWay = p.underWay[1:]
		failed := <-f.ended
		if failed != nil {
			left = 0 // those behind it were refused, too
		}
		if err == nil && errors.As(failed, new(refusedStep)) {
			failed = p.step(ctx, f.chunk) // now all before it are there
		}
		if p.quick = time.Since(f.began) < quickStep; err == nil {
			err = failed
		}
	}
	return err
}
