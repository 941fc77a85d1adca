//go:build system && linux

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// TestBackupsOfAClusterInUse needs a real process, because no write falls into a read in virtual time. The load checks
// that each restore brings back one state.
func TestBackupsOfAClusterInUse(t *testing.T) {
	t.Parallel()
	config := guarded()
	config["server"], config["bootstrap"], config["log_level"] = true, true, "info"
	p := testcluster.NewAgent(t, "server", config)
	p.Start()
	p.WaitForLeader()
	testcluster.Use(t, "", p)
	file := filepath.Join(t.TempDir(), "backup.snap")
	for range 10 {
		mustRun(t, p, "snapshot", "save", file)
		require.NotContains(t, mustRun(t, p, "snapshot", "restore", file), "could not be read")
	}
}
