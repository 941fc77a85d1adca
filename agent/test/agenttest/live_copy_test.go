package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A copy of a running server's files has read one file earlier than the others.
func TestCopyOfARunningServerIsSalvaged(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := storeEverywhere(w.Cluster(Spec{Servers: 1})).Servers[0]
		id, segment := a.clusterID(), filepath.Join(a.DataDir, "server/raft/0000000000000001.log")
		synctest.Wait()
		early, err := os.ReadFile(segment)
		require.NoError(w, err)
		for n := range 3 {
			a.Put(fmt.Sprint("/v1/kv/later", n), "")
			time.Sleep(time.Second)
		}
		restore := a.freezeData()
		a.Crash()
		restore()
		require.NoError(w, os.WriteFile(segment, early, 0o600))

		const cause = "a copy of a running server's files ends early like this, and `snapshot salvage` saves its data"
		require.ErrorContains(w, a.TryStart(), cause)
		require.Contains(w, a.finding("data-unreadable", "-data-dir="+a.DataDir).What, cause)
		out, code := a.CLI("snapshot", "salvage", "-data-dir="+a.DataDir, a.DataDir+".snap")
		require.Contains(w, []int{0, 2}, code, out)
		removeFolder(w, a.DataDir)
		require.NoError(w, os.MkdirAll(a.DataDir, 0o700))
		require.NoError(w, os.Rename(a.DataDir+".snap", filepath.Join(a.DataDir, "initial.snap")))
		a.Flags = []string{"-replaces-cluster=" + id}
		awaitKept(a.Start())
	})
}
