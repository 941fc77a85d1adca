// Package waittime tells the functions that serve a request for how long its client has waited.
package waittime

import (
	"context"
	"time"
)

// ArrivalKey finds a *time.Time in a context: when the client's request arrived. A type that is a context itself can
// return it from Value, and so spare each request the allocations of WithArrival.
type ArrivalKey struct{}

// WithArrival returns a context in which the timeouts of calls to the servers count from an earlier time. So a request
// that waits in several places, or makes several calls, does not start a new clock for each.
func WithArrival(ctx context.Context, arrived time.Time) context.Context {
	return context.WithValue(ctx, ArrivalKey{}, &arrived)
}

// SinceArrival is the time that a request has used up. It is 0 if the context does not say.
func SinceArrival(ctx context.Context) time.Duration {
	if arrived, known := ctx.Value(ArrivalKey{}).(*time.Time); known {
		return max(0, time.Since(*arrived))
	}
	return 0
}
