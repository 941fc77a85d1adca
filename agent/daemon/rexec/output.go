package rexec

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// pieceSize is the most output in one key; pieceTime is how long output waits for more.
const (
	pieceSize = 4 << 10
	pieceTime = 500 * time.Millisecond
)

// output buffers a command's output, so that the command never waits for the servers.
type output struct {
	mu      sync.Mutex
	waiting []byte
	total   int  // bytes of the command that were accepted
	closed  bool // further output is dropped
}

// Write drops what exceeds MaxOutput. It never fails, because a closed pipe would kill the command.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return len(p), nil
	}
	fits := min(len(p), MaxOutput-o.total)
	o.waiting, o.total = append(o.waiting, p[:fits]...), o.total+fits
	if fits < len(p) {
		o.waiting = fmt.Appendf(o.waiting, "\noutput beyond %d bytes is dropped; the command keeps running\n", MaxOutput)
		o.closed = true
	}
	return len(p), nil
}

// close adds a last remark, and drops whatever is written later.
func (o *output) close(remark string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting, o.closed = append(o.waiting, remark...), true
}

// take empties the buffer.
func (o *output) take() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := o.waiting
	o.waiting = nil
	return all
}

// report writes the output to the KV store until exited is closed, and an empty piece after each silence of life.
func (j *job) report(ctx context.Context, o *output, life time.Duration, exited <-chan struct{}) error {
	count, due := 0, time.Now().Add(life)
	for running := true; running; {
		select {
		case <-exited:
			running = false
		case <-time.After(min(pieceTime, time.Until(due))):
		}
		for rest := o.take(); len(rest) > 0 || running && !time.Now().Before(due); count++ {
			size := min(len(rest), pieceSize)
			if err := j.deliver(ctx, fmt.Sprintf("out/%05x", count), rest[:size]); err != nil {
				return err
			}
			rest, due = rest[size:], time.Now().Add(life)
		}
	}
	return nil
}
