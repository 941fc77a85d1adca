package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/internal/test/need"
	"concord/internal/version"
)

// builtAgent is the variable with the path of an agent that is built already. .ci/run builds one for all packages.
const builtAgent = "CONCORD_TEST_AGENT"

var (
	buildOnce sync.Once
	binary    string
	buildErr  error
)

// Program builds the binary once. The test's result is not cached, because it depends on the agent's sources.
func Program(t testing.TB) string {
	t.Helper()
	need.Go(t)
	if path := os.Getenv(builtAgent); path != "" {
		require.FileExists(t, path, "build the agent there, or unset %s", builtAgent)
		return path
	}
	buildOnce.Do(func() {
		dir, err := os.MkdirTemp("", "concord-e2e-")
		if err != nil {
			buildErr = err
			return
		}
		binary = filepath.Join(dir, "node")
		buildErr = build(binary)
	})
	require.NoError(t, buildErr)
	return binary
}

// Change replaces a text in a source file.
type Change struct{ File, Old, New string }

// OfRelease makes the binary say that it has another version.
func OfRelease(release string) Change {
	return Change{"internal/version/version.go", version.Version, release}
}

// ProgramWith builds the binary with changes to its sources.
func ProgramWith(t testing.TB, changes ...Change) string {
	t.Helper()
	need.SlowBuild(t, "a changed agent")
	dir := t.TempDir()
	root, err := exec.Command(need.Go(t), "list", "-m", "-f", "{{.Dir}}", "concord").Output()
	require.NoError(t, err)
	replace := map[string]string{}
	for i, c := range changes {
		source := filepath.Join(strings.TrimSpace(string(root)), c.File)
		if replace[source] == "" {
			replace[source] = source
		}
		text, err := os.ReadFile(replace[source])
		require.NoError(t, err)
		require.Contains(t, string(text), c.Old)
		replace[source] = filepath.Join(dir, fmt.Sprint(i, ".go"))
		require.NoError(t, os.WriteFile(replace[source], []byte(strings.Replace(string(text), c.Old, c.New, 1)), 0o600))
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	overlay := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, list, 0o600))
	require.NoError(t, build(filepath.Join(dir, "node"), "-overlay="+overlay))
	return filepath.Join(dir, "node")
}

// build builds the binary of this module, even for tests of another module.
func build(to string, flags ...string) error {
	root, err := agentproc.Output(context.Background(), "go", "list", "-m", "-f", "{{.Dir}}", "concord")
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	return agentproc.Build(context.Background(), root, to, flags...)
}

// Clean removes the built binary; call it from TestMain when the tests are done.
func Clean() {
	if binary != "" {
		os.RemoveAll(filepath.Dir(binary))
	}
}
