// Package waittime tells a caller for how long the functions that it called were only waiting. The rest of their time
// was work.
package waittime

import (
	"context"
	"sync/atomic"
	"time"
)

type key struct{}

// Measure returns a context, and a function that returns the sum of the waits so far in that context.
func Measure(ctx context.Context) (context.Context, func() time.Duration) {
	sum := new(atomic.Int64)
	return context.WithValue(ctx, key{}, sum), func() time.Duration { return time.Duration(sum.Load()) }
}

// Begin notes the start of a wait, and end notes its end. Without Measure, neither reads a clock.
func Begin(ctx context.Context) (end func()) {
	sum, measured := ctx.Value(key{}).(*atomic.Int64)
	if !measured {
		return func() {}
	}
	began := time.Now()
	return func() { sum.Add(int64(time.Since(began))) }
}
