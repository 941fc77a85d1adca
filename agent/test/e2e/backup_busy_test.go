//go:build system && linux

package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// TestBackupsOfAClusterInUse needs a real process, because no write falls into a read in virtual time. The load checks
// that each restore brings back one state, and a marker shows that it is the saved state.
func TestBackupsOfAClusterInUse(t *testing.T) {
	t.Parallel()
	config := guarded()
	config["server"], config["bootstrap"], config["log_level"] = true, true, "info"
	p := testcluster.NewAgent(t, "server", config)
	p.Start()
	p.WaitForLeader()
	testcluster.Use(t, "", p)
	file := filepath.Join(t.TempDir(), "backup.snap")
	for i := range 10 {
		p.Must("PUT", "/v1/kv/marker", fmt.Sprint("saved ", i))
		mustRun(t, p, "snapshot", "save", file)
		p.Must("PUT", "/v1/kv/marker", "later")
		require.NotContains(t, mustRun(t, p, "snapshot", "restore", file), "could not be read")
		require.Equal(t, fmt.Sprint("saved ", i), string(p.Must("GET", "/v1/kv/marker?raw", nil)))
	}
}
