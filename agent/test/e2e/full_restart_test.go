//go:build system && linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// Another program can take each byte that a server frees for its restart. A full disk for the PID file does that without a race.
func TestARestartWithinTheProcessWaitsForSpace(t *testing.T) {
	concord := ownMachine(t)
	if concord == "" {
		return
	}
	c := startOnSmallDisks(t, concord, "32m", "32m", "16m")
	p, small := c.Servers[0], c.Servers[2]
	run := filepath.Join(small.Dir, "run")
	pid, other := filepath.Join(run, "pid"), filepath.Join(run, "other")
	require.NoError(t, os.Mkdir(run, 0o700))
	require.NoError(t, syscall.Mount("tmpfs", run, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { syscall.Unmount(run, syscall.MNT_DETACH) })
	small.Stop(syscall.SIGQUIT)
	testcluster.AddConfigFile(small, "pid.json", map[string]any{"pid_file": pid})
	small.Start()
	awaitPut(t, small, "restarted")
	require.NoError(t, os.Remove(pid))
	require.ErrorIs(t, os.WriteFile(other, make([]byte, 2<<20), 0o600), syscall.ENOSPC)

	// The server restarts only if its state is in the way. If the leader's snapshot fits beside it first, it rightly keeps it.
	restarts := func() bool { return strings.Contains(small.Log(), "too full for the restart") }
	installed := func() int { return strings.Count(small.Log(), "installed remote snapshot") }
	for flood := 0; !restarts(); flood++ {
		require.Less(t, flood, 6, "its state is never in the way")
		before := installed()
		floodDisks(t, p)
		p.Must("DELETE", "/v1/kv/flood/?recurse", nil)
		testcluster.Eventually(t, "the restart finds no space, or the server catches up", func() string {
			if !restarts() && installed() == before {
				return "neither in the log"
			}
			return ""
		}, small.Process)
	}
	require.NoError(t, os.Remove(other))
	awaitAnswer(t, small, "GET", "/v1/agent/ready", nil)
	require.FileExists(t, pid)
}
