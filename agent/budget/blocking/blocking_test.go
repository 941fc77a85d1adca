package blocking

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/budget"
)

func TestAWaiterGetsTheUnitsWhenALeaseEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, begun, stuck := New(budget.Config{Limit: 1}), time.Now(), &budget.Claim{Lease: time.Hour}
		require.True(t, b.Try(stuck, 1))
		time.AfterFunc(time.Second, func() { b.Renew(stuck, 1, time.Second) })
		require.NoError(t, b.Acquire(t.Context(), &budget.Claim{}, 1))
		require.Equal(t, 2*time.Second, time.Since(begun))
		require.False(t, b.Renew(stuck, 1, time.Second))
		b.Release(stuck)
		require.Equal(t, 1, b.Used())
	})
}

func TestAWaiterThatGivesUpLeavesTheQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, c := New(budget.Config{}), &budget.Claim{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		check := func() (time.Duration, error) { return time.Minute, ctx.Err() }
		require.ErrorIs(t, b.AcquireWhile(t.Context(), c, 1, check), context.DeadlineExceeded)
		require.ErrorIs(t, b.Acquire(ctx, c, 1), context.DeadlineExceeded)
		require.Zero(t, b.Waiting()+b.Held(c))
	})
}
