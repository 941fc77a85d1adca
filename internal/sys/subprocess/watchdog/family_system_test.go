//go:build system && unix

package watchdog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/subprocess"
)

// A command may run for days after a pause, and the IDs of its children are reused meanwhile.
func TestChildrenAreForgottenAfterAPause(t *testing.T) {
	c := &Cmd{Command: subprocess.Command(t.Context(), 0, "sh", "-c", "sleep 1000 & echo; wait"),
		Lease: func() time.Duration { return time.Hour }, Unwatched: func(err error) { t.Error(err) }}
	out, err := c.Command.StdoutPipe()
	require.NoError(t, err)
	release, err := c.Start()
	require.NoError(t, err)
	defer func() { c.End(); c.Command.Wait(); release() }()
	_, err = out.Read(make([]byte, 1))
	require.NoError(t, err)
	for range 2 {
		c.family.pause()
		require.Len(t, c.family.Members, 2)
		c.family.resume()
		require.Equal(t, []int{c.Command.Process.Pid}, c.family.Members)
	}
}
