package sidecar

import (
	"context"
	"sync"
	"time"
)

const (
	// requestTimeout is how long a service may think about a request, as with Envoy. gRPC has deadlines of its own.
	requestTimeout = 15 * time.Second
	// uploadTimeout is how long an upload may stall before the response begins, as with Envoy.
	uploadTimeout = 5 * time.Minute
)

// timeouts cancel a request that takes too long. As with Envoy, the service's time begins when the request is complete,
// so a slow upload does not use it up. A duration of 0 sets no limit.
type timeouts struct {
	whole  time.Duration // for the whole response
	head   time.Duration // for its headers
	idle   time.Duration // for silence in both directions; negative: an upload may stall, too
	cancel context.CancelCauseFunc

	mu                 sync.Mutex
	total, silence     *time.Timer
	responded, stopped bool
}

// sent tells that a part of the request has arrived, or the last one.
func (t *timeouts) sent(all bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.responded:
		t.set(&t.silence, t.idle, errTimeout)
	case all:
		t.set(&t.silence, 0, nil)
		t.set(&t.silence, t.idle, errTimeout)
	case t.idle > 0:
		t.set(&t.silence, t.idle, errStalled)
	case t.idle == 0 && t.whole+t.head > 0:
		t.set(&t.silence, uploadTimeout, errStalled)
	}
	if all && (t.whole > 0 || !t.responded) {
		t.set(&t.total, max(t.whole, t.head), errTimeout)
	}
}

// received tells that the headers of the response have arrived, or a part of its body.
func (t *timeouts) received() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.responded {
		t.responded = true
		t.set(&t.silence, 0, nil)
		if t.whole == 0 {
			t.set(&t.total, 0, nil)
		}
	}
	t.set(&t.silence, t.idle, errTimeout)
}

// upgraded tells that the connection now has another protocol. Only silence ends it.
func (t *timeouts) upgraded() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.whole = 0
	t.set(&t.total, 0, nil)
}

func (t *timeouts) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.set(&t.total, 0, nil)
	t.set(&t.silence, 0, nil)
}

// set starts a timer, or restarts it with its first cause. 0 removes it.
func (t *timeouts) set(timer **time.Timer, d time.Duration, cause error) {
	switch on := d > 0 && !t.stopped; {
	case on && *timer == nil:
		*timer = time.AfterFunc(d, func() { t.cancel(cause) })
	case on:
		(*timer).Reset(d)
	case *timer != nil:
		(*timer).Stop()
		*timer = nil
	}
}
