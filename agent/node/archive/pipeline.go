package archive

import (
	"context"
	"time"
)

const (
	// maxUnderWay chunks keep the servers busy: one is applied while the next is replicated.
	maxUnderWay = 2
	// quickStep is the longest time for a chunk at which the next is sent ahead. On a slow link, two chunks would
	// only take twice as long, and might time out.
	quickStep = 250 * time.Millisecond
)

// pipeline sends chunks without waiting for each. Servers refuse one that overtakes another. Chunks that fail are
// repeated one at a time, so that they neither overtake again nor share a link that has become slow.
type pipeline struct {
	r        *restore
	underWay []flight
	quick    bool
}

type flight struct {
	chunk []byte
	began time.Time
	done  chan bool // the result of restore.try
}

// send begins a chunk, and returns when there is room for the next.
func (p *pipeline) send(ctx context.Context, chunk []byte) error {
	f, runs := flight{chunk, time.Now(), make(chan bool, 1)}, make(chan struct{})
	go func() {
		close(runs)
		f.done <- p.r.try(ctx, chunk)
	}()
	<-runs // or the next would often run first
	if p.underWay = append(p.underWay, f); p.quick {
		return p.await(ctx, maxUnderWay-1)
	}
	return p.await(ctx, 0)
}

// await returns when at most so many chunks are under way. After an error, none is.
func (p *pipeline) await(ctx context.Context, left int) error {
	var failed [][]byte
	for len(p.underWay) > left {
		f := p.underWay[0]
		if p.underWay = p.underWay[1:]; !<-f.done {
			failed, left = append(failed, f.chunk), 0
		}
		p.quick = failed == nil && time.Since(f.began) < quickStep
	}
	for _, chunk := range failed {
		if err := p.r.step(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}
