package agenttest

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/runner"
	"concord/store/raftlog"
)

// keepOnlyState stops a server, and compacts its whole log.
func keepOnlyState(a *Agent) {
	a.Stop()
	volume := runner.Volume{LogSizes: raftlog.Sizes{Segment: 1}} // so that no segment with entries stays
	disk, err := volume.Open(filepath.Join(a.DataDir, "server"), a.Process().ID(), nil)
	require.NoError(a.w, err)
	require.NoError(a.w, disk.Log.CompactTo(disk.Machine.Applied().Meta()))
	require.NoError(a.w, disk.Close())
}

// storeEverywhere writes the key "kept", and waits until all servers have it.
func storeEverywhere(c *Cluster) *Cluster {
	c.Servers[0].Put("/v1/kv/kept", "value")
	each(c.Servers, awaitKept)
	return c
}

func awaitKept(a *Agent) { a.awaitBody("/v1/kv/kept?stale&raw", "value") }

// e2e.TestDamageBesideConcord4 has a leader of an earlier release.
func TestStatelessServerGetsAState(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		harmed := storeEverywhere(w.Cluster(Spec{Servers: 3})).Followers()[0]
		keepOnlyState(harmed)
		require.NoError(w, os.WriteFile(filepath.Join(harmed.DataDir, "server/state/CURRENT"), nil, 0o600))
		harmed.Start()
		w.await("the end of the repair", func() bool {
			_, err := os.Stat(filepath.Join(harmed.DataDir, "server.damaged/NEEDED"))
			return os.IsNotExist(err)
		})
		awaitKept(harmed)
		require.NoFileExists(w, filepath.Join(harmed.DataDir, "server/DAMAGED"))
		require.DirExists(w, filepath.Join(harmed.DataDir, "server.damaged/state"))
		require.NoDirExists(w, filepath.Join(harmed.DataDir, "server.damaged/raft"))
	})
}

func TestPassingReadErrorCostsNoLog(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := storeEverywhere(w.Cluster(Spec{Servers: 3}))
		startUnreadable := func(a *Agent) (heal func()) {
			defer a.Start()
			return a.FailReads(filepath.Join(a.DataDir, "server/raft/0000000000000001.log"), 0, math.MaxInt64)
		}
		each(c.Servers, (*Agent).Crash)
		var heals []func()
		each(c.Servers, func(a *Agent) { heals = append(heals, startUnreadable(a)) })
		c.Servers[0].awaitFinding("state-missing")
		for _, heal := range heals {
			heal()
		}
		for _, a := range c.Servers {
			a.awaitBody("/v1/kv/kept?consistent&raw", "value")
		}

		one := c.Followers()[0] // whose error stays
		one.Crash()
		startUnreadable(one)
		one.awaitLog("the Raft log is unreadable")
		w.await("a new log", func() bool {
			_, err := os.Stat(filepath.Join(one.DataDir, "server/STAND-IN"))
			return os.IsNotExist(err)
		})
		awaitKept(one)
	})
}

func TestStatelessSurvivorIsNotRecovered(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := storeEverywhere(w.Cluster(Spec{Servers: 3}))
		each(c.Servers, keepOnlyState)
		harmed, whole := c.Servers[0], c.Servers[1]
		require.NoError(w, os.WriteFile(filepath.Join(harmed.DataDir, "server/state/CURRENT"), nil, 0o600))
		harmed.Start().Stop()
		const advice = "recover only the survivors that have a whole state, and start this one empty"
		require.Contains(w, harmed.refuses("operator", "raft", "recover", "-data-dir="+harmed.DataDir), advice)
		peers := `[{"id": "` + harmed.Process().ID() + `", "address": "` + harmed.rpcAddr() + `"}]`
		require.NoError(w, os.WriteFile(filepath.Join(harmed.DataDir, "raft/peers.json"), []byte(peers), 0o600))
		require.ErrorContains(w, harmed.TryStart(), advice)

		harmed.run("snapshot", "salvage", "-data-dir="+harmed.DataDir, harmed.DataDir+".snap")
		require.Contains(w, harmed.run("kv", "export", "-snapshot="+harmed.DataDir+".snap"), `"kept"`)
		whole.run("operator", "raft", "recover", "-data-dir="+whole.DataDir)
		whole.Start().awaitLeader()
		removeFolder(w, harmed.DataDir)
		awaitKept(harmed.Start())
	})
}
