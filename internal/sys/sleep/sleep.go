// Package sleep waits for a time, but not longer than a context lasts.
package sleep

import (
	"context"
	"time"
)

// For returns true when the time has passed, and false if the context ends first.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Left is the time until a moment, by the monotonic clock or by the wall clock, whichever is nearer to it. The first
// stands still while the host is suspended, and the second can be set back.
func Left(moment time.Time) time.Duration {
	return min(time.Until(moment), time.Until(moment.Round(0)))
}

// Toward is how long to set a timer before asking Left again, because timers follow the monotonic clock alone. All
// such timers end at the next full second, so they wake the process only once.
func Toward(moment time.Time) time.Duration {
	return min(Left(moment), time.Second-time.Duration(time.Now().Nanosecond()))
}
