package runner

import (
	"context"
	"sync/atomic"
	"time"

	"concord/agent/internal/hangup"
	"concord/internal/sys/sleep"
)

// pauses notices that this program stood still: on a paused machine, or without a processor. The system then has
// requests whose clients are long gone. HTTP servers notice that only a moment after they began with a request.
type pauses struct {
	due  atomic.Int64 // when the loop runs next at the latest; 0: it did not run yet
	woke atomic.Int64 // when it last ran much too late; 0: never
}

const (
	muchTooLate = 250 * time.Millisecond
	// wakingUp is how long after a pause requests may be old ones.
	wakingUp = time.Second
	// catchingUp is how long a busy machine may have such requests. It then asks the system about their connections.
	catchingUp = time.Minute
	// aMoment is mostly enough to notice that a client has closed its connection.
	aMoment = 20 * time.Millisecond
)

// runs notes that the loop runs.
func (p *pauses) runs(now time.Duration) {
	if p.late(now) {
		p.woke.Store(int64(now))
	}
}

// justEnded tells whether there was a pause a short time ago.
func (p *pauses) justEnded(now time.Duration) bool {
	woke := time.Duration(p.woke.Load())
	return woke != 0 && now < woke+wakingUp || p.late(now)
}

func (p *pauses) late(now time.Duration) bool {
	due := time.Duration(p.due.Load())
	return due != 0 && now-due > muchTooLate
}

// gone tells whether the caller of a request has given up. After a pause it waits for a moment to find out.
func (p *pauses) gone(ctx context.Context, now time.Duration) bool {
	if p.justEnded(now) {
		sleep.For(ctx, aMoment)
	}
	woke := time.Duration(p.woke.Load())
	return ctx.Err() != nil || (woke != 0 && now < woke+catchingUp || p.late(now)) && hangup.Happened(ctx)
}
