//go:build system

package papers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	printed, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", printed)
	return string(printed)
}

// patchedWorkbench applies a patch to a copy of the files that it names, and builds the workbench with those.
func patchedWorkbench(t *testing.T, patch string) string {
	need.DoNotCache()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	patch = filepath.Join(root, patch)
	text, err := os.ReadFile(patch)
	require.NoError(t, err)
	dir, copies := t.TempDir(), map[string]string{}
	for _, file := range regexp.MustCompile(`(?m)^--- (.*)\n\+\+\+ b/(.*)$`).FindAllStringSubmatch(string(text), -1) {
		from, to := filepath.Join(root, file[2]), filepath.Join(dir, file[2])
		if copies[from] = to; file[1] != "/dev/null" {
			source, err := os.ReadFile(from)
			require.NoError(t, err)
			require.NoError(t, os.MkdirAll(filepath.Dir(to), 0o755))
			require.NoError(t, os.WriteFile(to, source, 0o644))
		}
	}
	git := need.Program(t, "git")
	output(t, dir, git, "init") // or else git would look for a repository further up
	output(t, dir, git, "apply", patch)
	text, err = json.Marshal(map[string]any{"Replace": copies})
	require.NoError(t, err)
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "workbench.exe")
	require.NoError(t, os.WriteFile(overlay, text, 0o644))
	output(t, root, need.Go(t), "build", "-overlay", overlay, "-o", program, "./cmd/workbench")
	return program
}

func TestLeaseGuard(t *testing.T) {
	t.Parallel()
	workbench := patchedWorkbench(t, "cmd/sim/papers/testdata/leaseguard.patch")
	table := output(t, t.TempDir(), workbench, "papers", "leaseguard", "-quick")
	differences := regexp.MustCompile(`\([+-](\d+) %\)`).FindAllStringSubmatch(table, -1)
	require.Len(t, differences, 10, table)
	for _, d := range differences {
		percent, _ := strconv.Atoi(d[1])
		require.LessOrEqual(t, percent, 10, table)
	}
	require.NotContains(t, table, "Warning")

	const study = "study raft -seeds=3 -preset=paper -servers=3 -duration=1500ms -scenario=partition "
	for settings, want := range map[string]string{
		"-warm-up=1s -lease-guard=1s -defer-commits=on -inherit-reads=on -keys=5 -route=any-leader": "Verdict: no violation",

		"-warm-up=1s -unchecked-reads=on":                            "fails the check 'stale read'",
		"-warm-up=1s -lease-guard=1s -skip-wait=on":                  "fails the check 'stale read'",
		"-warm-up=1s -lease-guard=1s -skip-wait=on -check-quorum=on": "may be unsafe",
		"-lease-guard=1s": "include the cluster's start",
	} {
		require.Contains(t, output(t, t.TempDir(), workbench, strings.Fields(study+settings)...), want, settings)
	}

	// CheckQuorum hides the flaw only while the leader steps down in time.
	late := output(t, t.TempDir(), workbench, append(strings.Fields("study raft -seeds=5 -servers=3 -duration=2s -leases=off "+
		"-lease-guard=1s -vary skip-wait=on,off"), "-events=0s delay all>leader 300ms; 500ms cut leader")...)
	require.Regexp(t, `UNSAFE .*skip-wait=on.*'stale read'`, late)
	require.NotRegexp(t, `UNSAFE .*skip-wait=off`, late)
}
