package daemon

import (
	"io/fs"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The first tries to join follow soon, unless their number is limited.
func TestPauses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		interval time.Duration
		max, try int
		want     time.Duration
	}{
		{30 * time.Second, 0, 1, time.Second}, {30 * time.Second, 0, 4, 8 * time.Second},
		{30 * time.Second, 0, 6, 30 * time.Second}, {30 * time.Second, 0, 1 << 40, 30 * time.Second},
		{200 * time.Millisecond, 0, 1, 200 * time.Millisecond}, {30 * time.Second, 5, 1, 30 * time.Second},
	} {
		j := Joining{RetryInterval: c.interval, RetryMax: c.max}
		require.Equal(t, c.want, j.pause(c.try), "%+v", c)
	}
}

// An administrator who ran an agent as root learns why the agent's own user cannot start it.
func TestFilesOfAnotherUser(t *testing.T) {
	t.Parallel()
	require.NoError(t, unopened(nil))
	require.ErrorContains(t, unopened(&fs.PathError{Op: "open", Path: "log", Err: syscall.EACCES}), "chown")
	require.NotContains(t, unopened(&fs.PathError{Op: "open", Path: "log", Err: syscall.EIO}).Error(), "chown")
}
