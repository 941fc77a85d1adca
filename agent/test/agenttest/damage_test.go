package agenttest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// damage changes a byte in the middle of what the first matching file contains.
func damage(w *World, pattern string) {
	files, err := filepath.Glob(pattern)
	require.NoError(w, err)
	require.NotEmpty(w, files, pattern)
	data, err := os.ReadFile(files[0])
	require.NoError(w, err)
	used := len(bytes.TrimRight(data, "\x00"))
	data[len(bytes.TrimRight(data[:used/2], "\x00"))-1] ^= 0x55 // not in the space between records
	require.NoError(w, os.WriteFile(files[0], data, 0o600))
}

func removeFolder(w *World, folder string) { require.NoError(w, os.RemoveAll(folder)) }

// A server whose log or state is damaged recovers with the help of the others. It keeps the damaged files, and its place.
func TestDamageHeals(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		for range 20 { // damage to the last record would look like a write that a crash cut short
			c.Clients[0].Put("/v1/kv/kept", "value")
			c.Clients[0].Put("/v1/kv/other", "value")
			c.Clients[0].Must("DELETE", "/v1/kv/other", "")
		}
		follower := c.Followers()[0]
		heals := func(harm func(*World, string), files string) {
			follower.Crash()
			harm(w, filepath.Join(follower.DataDir, files))
			follower.Start().awaitBody("/v1/kv/kept?stale&raw", "value")
			require.DirExists(w, filepath.Join(follower.DataDir, "server.damaged"))
		}
		heals(damage, "server/raft/*.log")
		heals(damage, "server/state/*/MANIFEST-*")
		heals(removeFolder, "server/raft")
		require.Equal(w, 2, strings.Count(follower.Log(), "the server's data is damaged"))
		require.Equal(w, 1, strings.Count(follower.Log(), "This server keeps its log"))
		heals(removeFolder, "server/state") // which is no damage as long as the log has all entries
		for _, s := range c.Servers {       // a nonvoter without data cannot tell that it has lost any
			w.await("all servers to vote at "+s.Name, func() bool {
				peers := s.Try("GET", "/v1/operator/raft/configuration?stale", "")
				return strings.Count(peers.Body, `"Voter":true`) == len(c.Servers)
			})
		}
		loseMostData(w, c)
	})
}

// The only server has nobody to fetch its data from. The error says what to do, and never to put an old copy back.
func TestOnlyServerIsDamaged(t *testing.T) {
	t.Parallel()
	overwrite := func(w *World, pattern string) {
		files, err := filepath.Glob(pattern)
		require.NoError(w, err)
		for _, file := range files {
			require.NoError(w, os.WriteFile(file, []byte("nonsense"), 0o600))
		}
	}
	for files, harm := range map[string]func(*World, string){"state/*/MANIFEST-*": overwrite, "raft": removeFolder} {
		Run(t, func(w *World) {
			c := w.Cluster(Spec{Servers: 1, Clients: 1})
			server, client := c.Servers[0], c.Clients[0]
			client.Put("/v1/kv/kept", "value")
			backup, id := server.DataDir+".snap", client.clusterID()
			client.run("snapshot", "save", backup)
			keepOnlyState(server)
			harm(w, filepath.Join(server.DataDir, "server", files))
			require.ErrorContains(w, server.TryStart(), "if this is the only server, move its data directory aside, "+
				"put a snapshot into a new one as initial.snap, and start it with -replaces-cluster set to the cluster's ID")

			require.NoError(w, os.Rename(server.DataDir, server.DataDir+".aside"))
			server.Config = append(server.Config, fmt.Sprintf("replaces_cluster = %q", id))
			require.NoError(w, os.Mkdir(server.DataDir, 0o700))
			require.NoError(w, os.Rename(backup, filepath.Join(server.DataDir, "initial.snap")))
			server.Start()
			client.awaitBody("/v1/kv/kept?raw", "value")
		})
	}
}

// loseMostData takes the data of two servers, and does what the doctor says.
func loseMostData(w *World, c *Cluster) {
	last, rest := c.Servers[0], c.Servers[1:]
	each(c.Servers, (*Agent).Crash)
	last.Start()
	for _, s := range rest {
		removeFolder(w, filepath.Join(s.DataDir, "server"))
		s.Start()
	}
	for _, a := range c.Agents() {
		a.awaitFinding("data-lost")
	}
	recoverAlone(w, last)
	for _, s := range rest {
		s.awaitBody("/v1/kv/kept?stale&raw", "value")
	}
}
