//go:build system

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// Keys have the names that people give them, and keep them when they move to another cluster.
func TestKeysKeepTheirNames(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1, "disable_kv_key_validation": true})
	p.Start()
	p.WaitForLeader()
	run := func(args ...string) string {
		out, code := p.Run(args...)
		require.Zero(t, code, "%q: %s", args, out)
		return out
	}
	names := []string{"/app/config", "a/../b", "a/./b", "a//b", "a/b", "a\tb\n", "dir/"}
	for _, name := range names {
		run("kv", "put", name, "of "+name)
	}
	all := run("kv", "export")
	run("kv", "delete", "a//b")
	run("kv", "delete", "/app/config")
	require.Equal(t, "of a/b\n", run("kv", "get", "a/b"), "only a//b is gone")
	require.Len(t, testcluster.Get[[]string](p, "/v1/kv/?keys"), len(names)-2)
	run("kv", "delete", "-recurse", "")
	file := filepath.Join(t.TempDir(), "all.json")
	require.NoError(t, os.WriteFile(file, []byte(all), 0o600))
	run("kv", "import", "@"+file)
	require.ElementsMatch(t, names, testcluster.Get[[]string](p, "/v1/kv/?keys"))
	for _, name := range names {
		require.Equal(t, "of "+name+"\n", run("kv", "get", name))
	}
}
