//go:build system && linux

package serf

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/serf/ipc"
	"concord/internal/test/need"
)

// Files that are mounted by themselves cannot change. The agent says so, and its remedy works.
func TestMountedFiles(t *testing.T) {
	t.Parallel()
	const inside = "CONCORD_TEST_OWN_MOUNTS"
	if os.Getenv(inside) == "" {
		if out, err := exec.Command("unshare", "--mount", "true").CombinedOutput(); err != nil {
			need.Missing(t, "root", "unshare makes no mount namespace: %v %s", err, out)
		}
		cmd := exec.Command("unshare", "--mount", os.Args[0], "-test.run=^TestMountedFiles$")
		cmd.Env = append(os.Environ(), inside+"=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	const first, second = "cg8StVXbQJ0gPvMd9o7yrg==", "AAAAAAAAAAAAAAAAAAAAAA=="
	host, guest := t.TempDir(), t.TempDir()
	mount := func(name string) (unmount func()) {
		require.NoError(t, syscall.Mount(filepath.Join(host, name), filepath.Join(guest, name), "", syscall.MS_BIND, ""))
		return func() { require.NoError(t, syscall.Unmount(filepath.Join(guest, name), 0)) }
	}
	for name, text := range map[string]string{"keys": `["` + first + `"]`, "tags": "{}"} {
		require.NoError(t, os.WriteFile(filepath.Join(host, name), []byte(text), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(guest, name), nil, 0o600))
	}
	unmountKeys, unmountTags := mount("keys"), mount("tags")
	args := []string{"-node", "a", "-keyring-file", guest + "/keys", "-tags-file", guest + "/tags"}
	a := start(t, args...)
	a.awaitLine("Keys cannot be changed in " + guest + "/keys: " + mountRemedy)
	a.awaitLine("Tags cannot be changed in " + guest + "/tags: " + mountRemedy)
	r, err := a.Keys(t.Context(), ipc.InstallKey, second)
	require.Error(t, err)
	require.Contains(t, r.Messages["a"], "mount its directory instead, and restart the agent")
	require.ErrorContains(t, a.rpc.ChangeTags(map[string]string{"role": "db"}, nil), mountRemedy)

	a.stop()
	unmountKeys()
	unmountTags()
	defer mount("")()
	a = start(t, args...)
	_, err = a.Keys(t.Context(), ipc.InstallKey, second)
	require.NoError(t, err)
	require.NoError(t, a.rpc.ChangeTags(map[string]string{"role": "db"}, nil))
	for name, want := range map[string]string{"keys": second, "tags": "db"} {
		text, err := os.ReadFile(filepath.Join(host, name))
		require.NoError(t, err)
		require.Contains(t, string(text), want)
	}
}
