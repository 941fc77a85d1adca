// Package cost is for tests that guard against an explosion of work, such as a small input that takes quadratic time.
// It measures processor time and allocations, so that a busy machine does not make them fail. It is not for asserting a
// speed: that is the job of a benchmark.
package cost

import (
	"runtime"
	"testing"
	"time"

	"concord/internal/sys/cputime"
)

// Both limits are at least a hundred times what any caller of Below needs, which also leaves room for the race
// detector. A test that needs more counts its work instead.
const (
	maxTime = 2 * time.Second
	// maxBytes finds the explosions that are too small for maxTime, because most work allocates.
	maxBytes = 64 << 20
)

// Below runs f once, and fails the test if it takes or allocates far more than a small input can justify. f must not
// leave its work to other goroutines, and the test must not be parallel.
func Below(t testing.TB, f func()) {
	t.Helper()
	below(t, maxTime, f)
}

func below(t testing.TB, limit time.Duration, f func()) {
	t.Helper()
	var took time.Duration
	allocated := Allocated(func() { took = spent(t, f) })
	if took > limit || allocated > maxBytes {
		t.Fatalf("took %v of processor time and allocated %d bytes, but the limits are %v and %d bytes",
			took, allocated, limit, maxBytes)
	}
}

// spent is the processor time that f takes on this thread.
func spent(t testing.TB, f func()) time.Duration {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadTime(t)
	f()
	return threadTime(t) - began
}

// threadTime is the processor time of this thread so far.
func threadTime(t testing.TB) time.Duration {
	t.Helper()
	now, err := cputime.Thread()
	if err != nil {
		t.Fatalf("cannot read the processor time of the thread: %v", err)
	}
	return now
}
