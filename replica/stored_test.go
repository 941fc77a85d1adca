package replica

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store/files"
	"concord/store/raftlog/wal"
)

// Every later release must open these. The flag -update writes one only if it is missing.
const (
	storedDurable = "testdata/durable-v1"
	storedBackup  = "testdata/backup-v1"
)

func isToBeWritten(path string) bool {
	_, err := os.Stat(path)
	return err != nil && *update
}

// storeDurable keeps the folder of a server that has moved from "a" to "b".
func (c *cluster) storeDurable() {
	c.form("a", nil)
	c.start("a")
	c.add("a", 30)
	c.stop("a")
	c.options.SnapshotBytes = 1 << 20 // no checkpoint covers the next commands
	c.start("a")
	c.add("a", 10)
	c.stop("a")
	c.relocate("a", "b")
	require.NoError(c.t, c.offline("b", Move))
	require.NoError(c.t, os.CopyFS(storedDurable, os.DirFS(filepath.Join(c.dir, "b"))))
	require.NoError(c.t, os.RemoveAll(filepath.Join(c.dir, "b")))
}

func TestStoredDurableFolderOpens(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.name, c.durable = "stored", true
		if isToBeWritten(storedDurable) {
			c.storeDurable()
		}
		dir := filepath.Join(c.dir, "b")
		require.NoError(t, os.CopyFS(dir, os.DirFS(storedDurable)))
		file, err := files.OS.Open(filepath.Join(dir, snapshotName))
		require.NoError(t, err)
		saved, _, err := verify(file)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		require.True(t, saved.checkpoint)
		require.Equal(t, "stored", saved.Name)
		require.NotZero(t, saved.Commands)
		require.Less(t, saved.Commands, uint64(40), "the log of results has commands, too")

		log, err := wal.Open(files.OS, filepath.Join(dir, "log"))
		require.NoError(t, err)
		var self record
		require.NoError(t, json.Unmarshal([]byte(log.Promise()), &self))
		require.NoError(t, log.Close())
		require.Equal(t, []addr{"a", "b"}, []addr{firstAddress(self.ID), self.Address})
		require.Greater(t, self.Committed.Index, saved.Meta.Index)

		d := c.onDisk("b")
		c.start("b")
		c.requireCount(40, "b")
		require.Equal(t, [2]int{}, [...]int{d.applied, d.restored})
		require.Equal(t, self.ID, c.status("b").Raft.ID)
		c.start("c", "b")
		c.add("c", 1)
		c.awaitVoters("c", "b", "c")
		c.requireCount(41, "b", "c")
	})
}

func TestStoredBackupForms(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.name = "stored"
		if isToBeWritten(storedBackup) {
			c.form("old", nil)
			c.start("old")
			c.add("old", 40)
			require.NoError(t, os.WriteFile(storedBackup, c.backup("old"), 0o644))
		}
		backup, err := os.ReadFile(storedBackup)
		require.NoError(t, err)
		c.onDisk("durable")
		for _, name := range []string{"in memory", "durable"} {
			c.form(name, bytes.NewReader(backup))
			c.start(name)
			c.add(name, 1)
			c.requireCount(41, name)
			require.EqualValues(t, 41, c.status(name).Commands)
		}
	})
}
