//go:build system

package released

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// trees are the folders of today's sources and of the release's.
type trees struct{ today, release string }

// lastRelease is the commit of the last release.
func lastRelease(t *testing.T) string { return strings.TrimSpace(read(t, "../../.ci/released")) }

// checkOut writes the files of a release into a temporary folder.
func checkOut(t *testing.T, release string) trees {
	today, err := filepath.Abs("../..")
	require.NoError(t, err)
	commit := need.Commit(t, release)
	tr := trees{today, t.TempDir()}
	output(t, today, "sh", "-c", `git archive "$1" | tar x -C "$2"`, "sh", commit, tr.release)
	return tr
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// output runs a command that must succeed.
func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	require.NoError(t, err, "%v", cmd)
	return string(out)
}

// glob returns the paths below root that match, without root.
func glob(t *testing.T, root, pattern string) []string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(root), pattern)
	require.NoError(t, err)
	return names
}
