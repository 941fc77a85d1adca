package swim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The member has run for ten seconds by its monotonic clock when an event arrives. A suspend is a step ahead.
func TestWhichEventsAreOldAfterStepsOfTheWallClock(t *testing.T) {
	t.Parallel()
	const hour, decades = time.Hour, 50 * 365 * 24 * time.Hour
	type steps = []time.Duration
	for name, x := range map[string]struct {
		beforeJoin time.Duration
		afterJoin  steps
		age        time.Duration
		delivered  bool
	}{
		"back before the join":       {-hour, nil, 9 * time.Second, true},
		"back after the join":        {0, steps{-hour}, 9 * time.Second, true},
		"ahead before the join":      {hour, nil, 9 * time.Second, true},
		"fired during a suspend":     {0, steps{hour}, hour, true},
		"back, and then a suspend":   {0, steps{-hour, hour}, hour, true},
		"to and fro by decades":      {0, slices.Repeat(steps{decades, -decades}, 7), hour, true},
		"old, ahead before the join": {hour, nil, time.Minute, false},
		"old, back after the join":   {0, steps{-hour}, time.Minute, false},
		"older than a suspend":       {0, steps{hour}, hour + time.Minute, false},
	} {
		var now, offset time.Duration
		n := solo(t, Config{Wall: func() time.Time { return time.Unix(0, int64(now+offset)) }})
		offset = x.beforeJoin
		pushEvents(n, now, UserEvent{LTime: 1, Name: "old", From: "b", Age: time.Minute})
		for _, step := range x.afterJoin {
			offset += step
			n.Tick(now)
		}
		now = 10 * time.Second
		pushEvents(n, now, UserEvent{LTime: 1, Name: "old", From: "b", Age: time.Minute + now},
			UserEvent{LTime: 2, Name: "deploy", From: "b", Age: x.age})
		got := eventNames(n.Output().UserEvents)
		require.Equal(t, x.delivered, slices.Contains(got, "deploy"), name)
		require.NotContains(t, got, "old", name)
	}
}

func pushEvents(n *Node, now time.Duration, events ...UserEvent) {
	from := &Update{State: StateAlive, Name: "b", Addr: address(2), Incarnation: 1, From: "b"}
	n.HandleStream(now, Packet{Addr: from.Addr, Events: events,
		Message: Message{Type: MsgPushPull, From: "b", Members: []*Update{from}}})
}

func TestClockAheadDoesNotMoveTheStartIntoTheFuture(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{})
	n.ClockAhead(time.Hour)
	require.NoError(t, n.FireEvent(time.Second, "own", nil, false))
	pushEvents(n, 3*time.Second, UserEvent{LTime: 2, Name: "deploy", From: "b", Age: time.Second})
	require.Equal(t, []string{"own", "deploy"}, eventNames(n.Output().UserEvents))
}
