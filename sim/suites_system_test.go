//go:build system

package sim

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// exampleSuite returns the files that docs/extending.md writes or changes for its suite, and the command that runs it.
func exampleSuite(t *testing.T) (files map[string]string, command string) {
	page, err := os.ReadFile("../docs/extending.md")
	require.NoError(t, err)
	parts := regexp.MustCompile("(?s)## A suite of the simulator\n.*?(suite_\\w+.go).*?```go\n(.*?)```.*?" +
		"```patch(\n.*?)\n```.*?\n    (go test [^\n]+)").FindStringSubmatch(string(page))
	require.NotNil(t, parts)
	files = map[string]string{"sim/" + parts[1]: parts[2]}
	for _, patch := range strings.Split(parts[3], "\n--- ")[1:] {
		name, hunks, _ := strings.Cut(patch, "\n")
		text, err := os.ReadFile("../" + name)
		require.NoError(t, err)
		files[name] = string(text)
		for hunk := range strings.SplitSeq(hunks, "\n@@\n") { // each adds lines before one that the file has
			added, context, _ := strings.Cut(strings.ReplaceAll("\n"+hunk, "\n+", "\n"), "\n ")
			require.Equal(t, 1, strings.Count(files[name], "\n"+context), "%s must have this line once: %s", name, context)
			files[name] = strings.Replace(files[name], "\n"+context, added+"\n"+context, 1)
		}
	}
	return files, parts[4]
}

// runWith runs a go command on the sources, with some files replaced.
func runWith(t *testing.T, files map[string]string, command string) (string, error) {
	dir, replaced := t.TempDir(), map[string]string{}
	for name, text := range files {
		replaced[name] = filepath.Join(dir, filepath.Base(name))
		require.NoError(t, os.WriteFile(replaced[name], []byte(text), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	args := slices.Insert(strings.Fields(command)[1:], 1, "-overlay="+filepath.Join(dir, "overlay.json"))
	cmd := exec.CommandContext(t.Context(), need.Go(t), append(args, "-v")...)
	cmd.Dir = ".."
	out, err := cmd.CombinedOutput()
	return string(out[max(0, len(out)-4000):]), err // the summary follows the log
}

func TestTheSuiteOfTheManual(t *testing.T) {
	t.Parallel()
	files, command := exampleSuite(t)
	require.Len(t, files, 4, "the suite's own file, and at most three others")
	out, err := runWith(t, files, command)
	require.NoError(t, err, out)
	require.Contains(t, out, "double-crash")

	const own = "sim/suite_counter.go"
	files[own] = strings.Replace(files[own], "catalog.KVCAS", "catalog.KVSet", 1)
	out, err = runWith(t, files, command)
	require.Error(t, err, out)
	require.Contains(t, out, "counter violated")
}
