package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
)

func TestCoordinateDefaults(t *testing.T) {
	t.Parallel()
	require.Equal(t, CoordinateConfig{Interval: 15 * time.Second, Rate: 64, Period: 5 * time.Second, BatchSize: 128, MaxBatches: 5},
		CoordinateConfig{}.withDefaults())
}

// An agent tells its coordinate again when it has moved, or after a long time.
func TestWhenACoordinateIsTold(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	h := c.hosts[1]
	c.until("it is told", func() bool { return h.coordinate.sent != nil })
	long := resendAfter * h.coordinate.interval()
	for name, change := range map[string]struct {
		age, moved time.Duration
		phase      leavePhase
		told       bool
	}{
		"nothing new": {time.Minute, 0, staying, false}, "hardly moved": {time.Minute, minMove - 1000, staying, false},
		"moved": {time.Minute, minMove + 1000, staying, true}, "long ago": {long, 0, staying, true},
		"not long enough ago": {long - 1, 0, staying, false}, "it leaves": {long, 0, handingOver, false},
	} {
		own, _ := h.lan.Coordinate()
		own.Height += change.moved.Seconds()
		h.coordinate.sent, h.coordinate.sentAt, h.coordinate.at = &own, h.now-change.age, h.now
		h.leave.phase, h.calls = change.phase, newCalls(h.Node, prng.New(1))
		h.coordinateTick()
		require.Greater(t, h.coordinate.at, h.now)
		require.Equal(t, change.told, h.calls.Len() > 0, name)
	}
}
