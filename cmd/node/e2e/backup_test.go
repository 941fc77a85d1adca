//go:build system && linux

package e2e

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/busy"
	"concord/internal/testcluster"
)

// earlierReleases are the commits of concord.1 to concord.6. The programs of a test have the same order, and end with
// that of this module.
var earlierReleases = []string{"f236d751", withoutHistory, "86bf591a", "bcd704fe", "b3d9e022", "18b60b8c"}

const tooOldForBackups = "the agent's release is too old for this cluster's snapshots"

func programsOfAllReleases(t *testing.T) (all []string) {
	for _, release := range earlierReleases {
		all = append(all, released(t, release))
	}
	return append(all, testcluster.Program(t))
}

// backupAgent starts a client agent of a server, or else a cluster of one server.
func backupAgent(t *testing.T, name, program string, server *testcluster.Agent) *testcluster.Agent {
	p := testcluster.NewAgent(t, name, map[string]any{"performance": map[string]any{"raft_multiplier": 1}})
	if p.Binary = program; server == nil {
		testcluster.AddConfig(p, map[string]any{"server": true, "bootstrap_expect": 1,
			"ports": map[string]any{"grpc_tls": testcluster.FreePort(t)}}, nil)
	} else {
		testcluster.AddConfig(p, nil, []string{server.LANAddr()})
	}
	p.Start()
	p.WaitForLeader()
	return p
}

func restartWith(p *testcluster.Agent, program string) {
	p.Stop(syscall.SIGINT)
	p.Binary = program
	p.Start()
	p.WaitForLeader()
}

// mustRun runs the agent's own program.
func mustRun(t *testing.T, p *testcluster.Agent, args ...string) string {
	t.Helper()
	out, code := p.Run(args...)
	require.Zero(t, code, "%s: %s", p.Name, out)
	return out
}

// fillForBackup writes what all releases have.
func fillForBackup(t *testing.T, p *testcluster.Agent) {
	testcluster.Eventually(t, "the mesh CA, which a peering needs", func() string {
		if _, _, roots, err := p.Try("GET", "/v1/connect/ca/roots", nil); !bytes.Contains(roots, []byte("RootCert")) {
			return fmt.Sprint(string(roots), err)
		}
		return ""
	})
	p.Must("PUT", "/v1/kv/a?flags=7", "1")
	p.Must("PUT", "/v1/catalog/register", map[string]any{"Node": "outside", "Address": "192.0.2.1",
		"Service": map[string]any{"Service": "db", "Port": 5432},
		"Check":   map[string]any{"CheckID": "up", "Name": "up", "Status": "passing", "ServiceID": "db"}})
	p.Must("PUT", "/v1/config", map[string]any{"Kind": "service-defaults", "Name": "db", "Protocol": "http"})
	p.Must("POST", "/v1/peering/token", map[string]any{"PeerName": "partner"})
}

var notInArchives = regexp.MustCompile(`,\s*"(ModifyTime|StatusSince)":\s*"[^"]*"`)

// backedUp is what an agent shows of the records that a restore must bring back.
func backedUp(t *testing.T, p *testcluster.Agent) map[string]string {
	all := map[string]string{}
	for _, path := range []string{"kv/?recurse", "catalog/node/outside", "health/node/outside", "peerings",
		"config/service-defaults", "config/history", "config/control-plane-request-limit"} {
		status, _, body, err := p.Try("GET", "/v1/"+path, nil)
		require.NoError(t, err)
		if status == 200 && len(body) > len("[]\n") { // earlier releases lack some kinds
			all[path] = notInArchives.ReplaceAllString(string(body), "")
		}
	}
	return all
}

// restoresWhole restores a file at an agent, over a later write.
func restoresWhole(t *testing.T, p *testcluster.Agent, file string, want map[string]string) {
	t.Helper()
	p.Must("PUT", "/v1/kv/later", "x")
	require.NotContains(t, mustRun(t, p, "snapshot", "restore", file), "Not restored", "%s at %s", file, p.Name)
	require.Equal(t, want, backedUp(t, p), "%s at %s", file, p.Name)
}

func refusesToRestore(t *testing.T, p *testcluster.Agent, file, why string) {
	t.Helper()
	p.Must("PUT", "/v1/kv/later", "x")
	before := backedUp(t, p)
	out, code := p.Run("snapshot", "restore", file)
	require.Equal(t, 1, code, out)
	require.Contains(t, out, why)
	require.Equal(t, before, backedUp(t, p))
}

// TestBackupsAtAgentsOfAllReleases has a new cluster, with all the records that concord.2 does not know.
func TestBackupsAtAgentsOfAllReleases(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys, and saves at leaders of releases that fail beside writes")
	t.Parallel()
	programs, now, dir := programsOfAllReleases(t), len(earlierReleases), t.TempDir()
	server := backupAgent(t, "server", programs[now], nil)
	fillForBackup(t, server)
	server.Must("PUT", "/v1/config", map[string]any{"Kind": "history", "ExcludePrefixes": []string{"secret/"}})
	server.Must("PUT", "/v1/config", `{"Kind": "control-plane-request-limit", "Name": "a", "Mode": "disabled"}`)
	want := backedUp(t, server)
	require.Len(t, want, 7)
	var agents []*testcluster.Agent
	for i, program := range programs {
		agents = append(agents, backupAgent(t, fmt.Sprint("concord-", i+1), program, server))
	}
	fileOf := func(p *testcluster.Agent) string { return filepath.Join(dir, p.Name+".snap") }

	out, code := agents[0].Run("snapshot", "save", fileOf(agents[0]))
	require.Equal(t, 1, code, out)
	require.Contains(t, out, tooOldForBackups+": it would lose the mark that the history is on by default")
	for _, p := range agents[1:] {
		mustRun(t, p, "snapshot", "save", fileOf(p))
		mustRun(t, p, "snapshot", "save", "-stale", fileOf(p)+".stale")
	}
	for _, p := range agents[:2] {
		refusesToRestore(t, p, fileOf(agents[now]), tooOldForBackups)
	}
	for _, p := range agents[1:] {
		restoresWhole(t, server, fileOf(p)+".stale", want)
		restoresWhole(t, agents[now], fileOf(p), want)
		server.Must("DELETE", "/v1/config/history/global", nil)
		require.Contains(t, string(server.Must("GET", "/v1/history/status", nil)), `"Enabled":true`, "by default")
	}
	for _, p := range agents[3:now] {
		restoresWhole(t, p, fileOf(agents[now]), want)
	}
	for _, p := range []*testcluster.Agent{agents[2], backupAgent(t, "way-back", programs[2], nil)} {
		require.Contains(t, mustRun(t, p, "snapshot", "restore", fileOf(agents[1])), "Not restored:\n3 Index")
		restoresWhole(t, p, fileOf(agents[2]), want)
		restoresWhole(t, p, fileOf(agents[now]), want)
	}
}

// TestBackupsDuringAnUpgrade saves before and after an upgrade, and restores before and after the rollback.
func TestBackupsDuringAnUpgrade(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys, and saves at leaders of releases that fail beside writes")
	t.Parallel()
	programs, now := programsOfAllReleases(t), len(earlierReleases)
	founded := filepath.Join(t.TempDir(), "founded.snap")
	other := backupAgent(t, "other", programs[2], nil)
	fillForBackup(t, other)
	mustRun(t, other, "snapshot", "save", founded)
	for i, former := range programs[:now] {
		t.Run(fmt.Sprint("concord.", i+1), func(t *testing.T) {
			t.Parallel()
			server := backupAgent(t, "server", former, nil)
			old, current := backupAgent(t, "old", former, server), backupAgent(t, "current", programs[now], server)
			fillForBackup(t, server)
			want, dir := backedUp(t, server), t.TempDir()
			saveAt := func(p *testcluster.Agent, name string) string {
				p.WaitForLeader()
				mustRun(t, p, "snapshot", "save", filepath.Join(dir, name))
				return filepath.Join(dir, name)
			}
			restoresWhole(t, server, saveAt(server, "before"), want)
			early := saveAt(current, "early")

			restartWith(server, programs[now])
			files, upgraded := []string{saveAt(old, "old"), saveAt(current, "current")}, backedUp(t, server)
			for _, file := range append(files, early) {
				restoresWhole(t, current, file, upgraded)
			}
			if former == programs[0] {
				refusesToRestore(t, old, early, tooOldForBackups)
			} else {
				restoresWhole(t, old, files[1], want)
			}
			if i < 2 {
				refusesToRestore(t, current, founded, `run "concord operator upgrade finish -datacenter=dc1"`)
			}

			restartWith(server, former)
			restoresWhole(t, server, files[0], want)
			if former == programs[0] { // it ignores the form that peerings have had since concord.2
				delete(want, "peerings")
			}
			restoresWhole(t, server, files[1], want)

			restartWith(server, programs[now])
			mustRun(t, server, "operator", "upgrade", "finish")
			mustRun(t, server, "snapshot", "restore", founded)
		})
	}
}
