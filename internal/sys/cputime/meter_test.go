package cputime

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A meter gets the work of its own section, and not that of another goroutine at the same time.
func TestAMeterCountsOnlyItsOwnWork(t *testing.T) {
	const work = 100 * time.Millisecond
	_, busy := WithMeter(t.Context())
	ctx, idle := WithMeter(t.Context())
	require.Same(t, idle, MeterOf(ctx))
	idle.Run(func() {
		done := make(chan struct{})
		go func() {
			defer close(done)
			busy.Run(func() {
				began, _ := Thread()
				for now := began; now-began < work; {
					now, _ = Thread()
				}
			})
		}()
		<-done
	})
	require.Greater(t, busy.Total(), work/2)
	require.Less(t, idle.Total(), work/2)
}
