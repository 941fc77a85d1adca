package lab

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/replica"
)

// An attempt that has waited at a paused server may fail after a later attempt has succeeded.
func TestALateFailureDoesNotReopenAChange(t *testing.T) {
	t.Parallel()
	s, err := storeSystem("").withDefaults()
	require.NoError(t, err)
	w := s.newWorld(1, plan{})
	run := w.playScript(func() {
		w.live()
		attempts := 0
		require.True(t, w.change(prng.New(1), func(ctx context.Context, server *replica.Replica) error {
			if attempts++; attempts > 1 {
				return nil
			}
			return errors.Join(server.Add(ctx, "nobody"), context.DeadlineExceeded)
		}))
		for _, h := range w.hosts { // so the first attempt begins, and times out, a moment later
			h.paused = true
			w.time.After(s.Timeout/2, "heal", h.index, h.resume)
		}
		w.runUntil(w.time.Now() + 2*s.Timeout)
		require.Equal(t, 2, attempts)
	}, false)
	require.Nil(t, run.Violation)
	require.False(t, w.operator.busy)
}
