//go:build system

package viewer

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
	"concord/sim/trace"
)

// The types in the comments are right. TypeScript checks them.
func TestTypes(t *testing.T) {
	t.Parallel()
	need.Node(t, "typescript/package.json")
	checker, err := exec.Command("node", "-p", "require.resolve('typescript/package.json')").Output()
	require.NoError(t, err)
	out, err := exec.Command("node", filepath.Join(filepath.Dir(string(checker)), "bin/tsc")).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	t.Parallel()
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	dir := t.TempDir()
	pages := map[string][]trace.Event{"planted": planted(t), "marked": marked(), "long": long(), "empty": nil}
	for name, events := range pages {
		f, err := os.Create(filepath.Join(dir, name+".html"))
		require.NoError(t, err)
		require.NoError(t, WritePage(f, markup, events))
		require.NoError(t, f.Close())
	}
	require.FileExists(t, "testdata/browser.js") // so that Go runs the test again when it changes
	out, err := exec.CommandContext(t.Context(), "node", "testdata/browser.js", dir, markup).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
