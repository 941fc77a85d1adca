//go:build system

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// damage changes a byte in the middle of what the first matching file contains.
func damage(t *testing.T, pattern string) {
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files, pattern)
	data, err := os.ReadFile(files[0])
	require.NoError(t, err)
	used := len(bytes.TrimRight(data, "\x00"))
	data[len(bytes.TrimRight(data[:used/2], "\x00"))-1] ^= 0x55 // not in the space between records
	require.NoError(t, os.WriteFile(files[0], data, 0o600))
}

// A server whose log or state is damaged gets both from the others. It keeps the damaged files, and its place.
func TestDamageHeals(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t)
	for range 20 { // damage to the last record would look like a write that a crash cut short
		c.Client.Must("PUT", "/v1/kv/kept", "value")
		c.Client.Must("PUT", "/v1/kv/other", "value")
		c.Client.Must("DELETE", "/v1/kv/other", nil)
	}
	_, follower := c.Leader(c.Servers...)
	data := filepath.Join(follower.Dir, "data")
	remove := func(t *testing.T, folder string) { require.NoError(t, os.RemoveAll(folder)) }
	for _, c := range []struct {
		files string
		harm  func(*testing.T, string)
	}{{"server/raft/*.log", damage}, {"server/state/*/MANIFEST-*", damage}, {"server/raft", remove},
		{"server/state", remove}} {
		files := c.files
		follower.Kill()
		c.harm(t, filepath.Join(data, files))
		follower.Start()
		testcluster.Eventually(t, "the server has the state again after damage to "+files, func() string {
			if _, _, body, err := follower.Try("GET", "/v1/kv/kept?stale&raw", nil); err != nil || string(body) != "value" {
				return "the key, not " + string(body)
			}
			return ""
		})
		require.Contains(t, follower.Log(), "the server's data is damaged", files)
		require.DirExists(t, filepath.Join(data, "server.damaged"))
	}
	for _, p := range c.Servers { // a nonvoter without data cannot tell that it has lost any
		testcluster.Eventually(t, "all servers vote at "+p.Name, func() string {
			_, _, body, err := p.Try("GET", "/v1/operator/raft/configuration?stale", nil)
			if strings.Count(string(body), `"Voter":true`) != len(c.Servers) {
				return fmt.Sprint(string(body), err)
			}
			return ""
		})
	}
	t.Run("most servers", func(t *testing.T) { loseMost(t, c) })
}

// loseMost takes the data of two servers, and does what the doctor says.
func loseMost(t *testing.T, c *testcluster.Cluster) {
	last, rest := c.Servers[0], c.Servers[1:]
	for _, p := range c.Servers {
		p.Kill()
	}
	last.Start()
	for _, p := range rest {
		require.NoError(t, os.RemoveAll(filepath.Join(p.Dir, "data", "server")))
		p.Start()
	}
	for _, p := range c.All() {
		awaitFinding(t, p, "data-lost")
	}
	last.Kill()
	out, code := last.Run("operator", "raft", "recover", "-data-dir", filepath.Join(last.Dir, "data"))
	require.Zero(t, code, out)
	last.Start()
	for _, p := range rest {
		testcluster.Eventually(t, p.Name+" has the state again", func() string {
			if _, _, body, err := p.Try("GET", "/v1/kv/kept?stale&raw", nil); err != nil || string(body) != "value" {
				return "the key, not " + string(body)
			}
			return ""
		})
	}
}
