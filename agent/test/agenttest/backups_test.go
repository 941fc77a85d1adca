package agenttest

import (
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	apiendpoint "concord/agent/api/endpoint"
)

func (a *Agent) backups() apiendpoint.Backups {
	return get[apiendpoint.Backups](a, "/v1/snapshot/backups")
}

// finds runs a command that reports a finding by the exit code 2.
func (a *Agent) finds(args ...string) string {
	out, code := a.CLI(args...)
	require.Equal(a.w, 2, code, out)
	return out
}

func TestOnlyACompletedDownloadIsABackup(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, Encrypt: true})
		server, a := c.Servers[0], c.Clients[0]
		value := make([]byte, 400<<10)
		for i := range 16 {
			rand.Read(value)
			a.Put(fmt.Sprint("/v1/kv/k", i), string(value))
		}
		resp, err := a.HTTP.Get(a.URL("/v1/snapshot"))
		require.NoError(w, err)
		_, err = io.CopyN(io.Discard, resp.Body, 100)
		require.NoError(w, err)
		resp.Body.Close()
		require.True(w, a.Do(patience, "HEAD", "/v1/snapshot", "").OK())
		a.refuses("snapshot", "save", filepath.Join(w.TempDir(), "missing", "backup.snap"))
		time.Sleep(time.Minute)
		require.Zero(w, a.backups().Time)
		require.Contains(w, fmt.Sprint(a.examine()), "backup-none")

		a.Get("/v1/snapshot")
		w.await("the record", func() bool { return a.backups().Agent == a.Name })
		file := server.backUp()
		last := a.backups()
		require.Equal(w, server.Name, last.Agent)
		require.NotContains(w, fmt.Sprint(a.examine()), "backup-none")
		a.run("snapshot", "restore", file)
		require.Equal(w, last, a.backups(), "a restore keeps the record")
	})
}

func TestAScheduledBackupBecomesOverdue(t *testing.T) {
	withServer(t, fmt.Sprintf("encrypt = %q", spareKey), func(w *World, a *Agent) {
		a.run("snapshot", "status", "-expect=2m")
		time.Sleep(170 * time.Second)
		a.run("snapshot", "status", "-expect=2m") // as after a restart of the job
		time.Sleep(20 * time.Second)
		require.Regexp(w, `WARNING: .*None has been completed.*\(backup-overdue\)`, a.finds("doctor"))
		a.backUp()
		a.run("doctor")
		time.Sleep(190 * time.Second)
		require.Contains(w, a.finds("snapshot", "status"), "OVERDUE")
		require.Regexp(w, `snapshot.backup_age",\s*"Value":\s*19\d\b`, a.Get("/v1/agent/metrics"))
		a.run("snapshot", "status", "-expect=0")
		a.run("doctor")
	})
}

func TestASaveDoesNotWaitForItsRecord(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		c.Servers[1].Stop()
		c.Servers[2].Stop()
		a := c.Servers[0]
		w.await("the loss of the leader", shows(a, "/v1/status/leader", `""`))
		begun := time.Now()
		a.Get("/v1/snapshot?stale")
		a.run("snapshot", "save", "-stale", filepath.Join(w.TempDir(), "backup.snap"))
		require.Less(w, time.Since(begun), 2*time.Second)
	})
}
