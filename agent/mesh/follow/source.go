package follow

import (
	"context"
	"errors"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/mesh/authority"
	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

const (
	// readWait is how long a read may wait for a change.
	readWait = 5 * time.Minute
	// betweenReads is the pause after a change. So changes that come close together cost one computation.
	betweenReads = 20 * time.Millisecond
	firstRetry   = 250 * time.Millisecond
	lastRetry    = 30 * time.Second
)

// asker reads something once its index is greater than after, or after some time.
type asker func(ctx context.Context, after uint64) (value any, index uint64, err error)

// source is one read that proxies follow. While it fails, it keeps the last value.
type source struct {
	ask     asker
	subject subject
	cancel  context.CancelFunc
	users   map[*proxy]struct{} // the Follower's lock guards them
	overdue atomic.Bool         // another datacenter has had its time to respond

	mu       sync.Mutex
	answered bool // there is a value, or a reason why there is none
	value    any
	err      error
	version  uint64 // of the value
	derived  map[string]derived
}

// derived is what proxies made of a value. They share it, and see by its identity that it has not changed.
type derived struct {
	version uint64
	value   any
}

// follow reads again and again until ctx ends, and tells of each change.
func (s *source) follow(ctx context.Context, changed func()) {
	var at uint64
	pause := firstRetry
	for ctx.Err() == nil {
		value, index, err := s.ask(ctx, at)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			if s.fail(err) {
				changed()
			}
			if authority.Denies(err) { // The value is gone, so the next read must not wait for another one.
				at = 0
			}
			if refusal := new(authority.Refusal); errors.As(err, &refusal) {
				pause = min(pause, blocking.MaxRetryAfter(refusal.Response, lastRetry))
			}
			sleep.For(ctx, pause+rand.N(pause/4))
			pause = min(2*pause, lastRetry)
			continue
		}
		if s.take(value) { // a rebuilt cluster may have another value at the same index
			changed()
		}
		if pause = firstRetry; index != at || index == 0 {
			sleep.For(ctx, betweenReads)
		}
		at = index
	}
}

// take keeps a value, and tells whether it is another one.
func (s *source) take(value any) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.answered && s.err == nil && reflect.DeepEqual(s.value, value) {
		return false
	}
	s.value, s.err, s.answered = value, nil, true
	s.version++
	return true
}

// fail notes an error, and tells whether that changes anything. The last answer stands while reads fail, and a value
// until the client loses its permission.
func (s *source) fail(err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var refusal *authority.Refusal
	lost := errors.As(err, &refusal) && refusal.Response.Code == wire.Denied
	stands := s.answered && s.err == nil && !lost || isAnswer(s.err) && !isAnswer(err)
	if stands || s.err != nil && s.err.Error() == err.Error() {
		return false
	}
	if s.answered, s.err = true, err; lost {
		s.value = nil
		s.version++
	}
	return true
}

// now returns the present value. It is nil if there is an error.
func (s *source) now() (value any, answered bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value, s.answered, s.err
}

// derive returns what make makes of the value. As long as that is the same, it is the same object.
func (s *source) derive(key string, make func(value any) any) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, known := s.derived[key]
	if known && d.version == s.version {
		return d.value
	}
	if s.derived == nil {
		s.derived = map[string]derived{}
	}
	next := make(s.value)
	if known && reflect.DeepEqual(next, d.value) {
		next = d.value
	}
	s.derived[key] = derived{s.version, next}
	return next
}
