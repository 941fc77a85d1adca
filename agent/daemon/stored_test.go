package daemon

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/gossip"
	"concord/internal/test/golden"
)

// Every later release reads the files of version 1, and writes the same bytes for the same content. Package
// agent/test/formats has the rest of a data directory.
func TestStoredFiles(t *testing.T) {
	t.Parallel()
	const version1 = "../test/testdata/v1/data-more"
	dir := t.TempDir()
	introduced := &Certified{Node: "one", Cert: "cert", Key: "key", ServerAuthorities: "authorities",
		VerifyServerHostname: true, Settings: map[string]any{"datacenter": "dc1"}}
	require.NoError(t, save(dir, introduced))
	given, err := openTokens(Tokens{}, filepath.Join(dir, "acl-tokens.json"))
	require.NoError(t, err)
	require.NoError(t, given.set("agent", "secret"))
	seen, err := json.Marshal(metadata{LastSeenUnix: 1798096499})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, lastSeen), seen, 0o600))
	files, err := runner.OpenFiles(filepath.Join(dir, "serf"))
	require.NoError(t, err)
	ring, err := gossip.NewKeyring("c2l4dGVlbiBieXRlcy4uLg==", "b3RoZXIgc2l4dGVlbiBieQ==")
	require.NoError(t, err)
	saved := map[string]string{node.SavedRemoteIncarnation: "17", node.SavedRemotePeers: "192.0.2.2:8302\n",
		node.SavedServers: "192.0.2.2:8301\n192.0.2.3:8301\n", node.SavedRemoteKeyring: string(ring.Marshal())}
	for name, data := range saved {
		require.NoError(t, files.Write(name, []byte(data)))
	}
	if _, err := os.Stat(version1); err != nil && *golden.Update {
		require.NoError(t, os.CopyFS(version1, os.DirFS(dir)))
	}

	for _, name := range []string{introductionFile, "acl-tokens.json", lastSeen, "serf/" + node.SavedRemoteIncarnation,
		"serf/" + node.SavedRemotePeers, "serf/" + node.SavedServers, "serf/" + node.SavedRemoteKeyring} {
		was, err := os.ReadFile(filepath.Join(version1, name))
		require.NoError(t, err)
		is, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, string(was), string(is), name)
	}
	got, err := Introduced(version1)
	require.NoError(t, err)
	require.Equal(t, introduced, got)
	given, err = openTokens(Tokens{}, filepath.Join(version1, "acl-tokens.json"))
	require.NoError(t, err)
	require.Equal(t, "secret", given.now.Load().Agent)
}
