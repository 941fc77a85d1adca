package runner

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// After a pause, requests whose clients are gone are not carried out. Others have to wait for a moment only.
func TestClientsThatLeftDuringAPause(t *testing.T) {
	t.Parallel()
	var p pauses
	p.due.Store(int64(10 * time.Second))
	p.runs(10 * time.Second)
	require.False(t, p.justEnded(10*time.Second))
	require.True(t, p.justEnded(12*time.Second), "the loop did not run yet")
	p.runs(12 * time.Second)
	p.due.Store(int64(20 * time.Second))
	require.True(t, p.justEnded(12*time.Second+wakingUp-1))
	require.False(t, p.justEnded(12*time.Second+wakingUp))

	ctx, leave := context.WithCancel(t.Context())
	require.False(t, p.gone(ctx, 12*time.Second))
	leave()
	require.True(t, p.gone(ctx, 12*time.Second))
}
