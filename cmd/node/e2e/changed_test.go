//go:build system && linux

package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
	"concord/internal/changes"
	"concord/internal/need"
)

// TestChangedBehaviour runs the script of each line under "Changed" in the changelog, and of each upgrade note. The
// release before the change shows that the script is one that a user could have. The last release and today's program
// show that it still works. If its note corrects a wrong result, today's program must no longer give that, and must
// still give the right one. Only a break loses that too.
func TestChangedBehaviour(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "ip", "curl", "openssl")
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	scripts, err := changes.Read(os.DirFS(root))
	require.NoError(t, err)
	require.NotEmpty(t, scripts)
	rows, sources := level.Releases(), map[string]string{today: root}
	last := rows[len(rows)-2].Name
	for name, script := range scripts {
		text, err := os.ReadFile(filepath.Join(root, changes.Folder, name))
		require.NoError(t, err)
		releases := []string{script.Before, today}
		if script.Kind != changes.Correction && last != script.Before {
			releases = append(releases, last)
		}
		for _, release := range releases {
			if sources[release] == "" {
				sources[release] = sourcesOf(t, release)
			}
			files := sources[release]
			t.Run(strings.TrimSuffix(name, ".sh")+"/"+release, func(t *testing.T) {
				t.Parallel()
				for _, pkg := range []string{raftfsmModule, "linearizability"} {
					if strings.Contains(string(text), pkg) {
						fetchImports(t, filepath.Join(files, pkg))
					}
				}
				run := runChanged(t, string(text), "PROGRAM="+programOf(t, release), "SOURCES="+files)
				require.NoError(t, script.Judge(release != script.Before, run), "%s%s", run.Output, run.Verdicts)
			})
		}
	}
}

// Only a check that has run to its end, and is false, shows that a result is gone. The script goes on after it.
func TestChangedBehaviourTellsAccidents(t *testing.T) {
	t.Parallel()
	need.Programs(t, "bash", "ip")
	for script, want := range map[string]changes.Run{
		"wrong [ 1 = 1 ]; right [ 1 = 1 ]":                    {Verdicts: "wrong holds\nright holds\n"},
		"wrong [ 1 = 2 ]; right [ 1 = 1 ]":                    {Verdicts: "wrong fails\nright holds\n"},
		"cd bin; (right false); wrong false":                  {Verdicts: "right fails\nwrong fails\n"},
		"wrong [ 1 = 2 ]; false; right true":                  {Code: 1, Verdicts: "wrong fails\n"},
		"false; wrong [ 1 = 2 ]":                              {Code: 1},
		"wrong no-such-program":                               {Code: 127},
		"right no-such-program || true":                       {Code: 127},
		"wrong await eval 'SECONDS=$((SECONDS + 60)); false'": {Code: 124},
	} {
		run := runChanged(t, script, "PROGRAM=unused")
		want.Output = run.Output
		require.Equal(t, want, run, script)
	}
}

const raftfsmModule = "replica/raftfsm"

// fetchImports downloads the modules that a package needs, because a script has no network.
func fetchImports(t *testing.T, dir string) {
	out, err := exec.CommandContext(t.Context(), need.Go(t), "list", "-C", dir, "-deps").CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// sourcesOf returns a folder with the files of a release.
func sourcesOf(t *testing.T, release string) string {
	require.Contains(t, releaseCommits, release)
	dir := t.TempDir()
	gitOutput(t, "archive", "-o", filepath.Join(dir, "sources.tar"), need.Commit(t, releaseCommits[release]))
	untar, out := startAlone(t.Context(), t, dir, "tar x --no-same-owner -f sources.tar")
	require.NoError(t, untar.Wait(), "%s", out)
	return dir
}

// runChanged runs a script after the prelude. The exit code is -1 if it took too long.
func runChanged(t *testing.T, script string, env ...string) changes.Run {
	prelude, err := os.ReadFile("testdata/changed.sh")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dir := t.TempDir()
	cmd, out := startAlone(ctx, t, dir, string(prelude)+script, append(env, "LC_ALL=C")...)
	_ = cmd.Wait() // the exit code tells
	verdicts, err := os.ReadFile(filepath.Join(dir, ".verdicts"))
	require.NoError(t, err, "%s", out)
	return changes.Run{Code: cmd.ProcessState.ExitCode(), Output: out.String(), Verdicts: string(verdicts)}
}
