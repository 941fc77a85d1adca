//go:build system && linux

package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// plantedSteps stand in for .ci/steps. Each step notes that it ran, and then runs the variable of its name.
const plantedSteps = `plan='
  prepare    -         main
  first      gate,all  main  prepare
  background gate,all  idle  prepare
  last       all       main  background
'
use() { :; }
for name in prepare first background last; do
  eval "step_$name() { echo $name >>../ran; eval \"\${$name-}\"; }"
done
`

// gate is a repository with .ci/run and plantedSteps.
type gate struct {
	t   *testing.T
	dir string
}

func newGate(t *testing.T) gate {
	t.Parallel()
	need.Programs(t, "bash", "git", "go")
	g := gate{t, filepath.Join(t.TempDir(), "repository")}
	require.NoError(t, os.CopyFS(filepath.Join(g.dir, ".ci"), os.DirFS("../../.ci")))
	require.NoError(t, os.WriteFile(filepath.Join(g.dir, ".ci/steps"), []byte(plantedSteps), 0o600))
	g.passes("git init -q && git config user.name test && git config user.email test@example.com && git add . && " +
		"git commit -qm first && mkfifo ../started ../never")
	return g
}

// run runs a command line, and returns its output and the steps that ran.
func (g gate) run(line string) (out string, ran []string, err error) {
	noted := filepath.Join(g.dir, "../ran")
	require.NoError(g.t, os.WriteFile(noted, nil, 0o600))
	cmd := exec.Command("timeout", "2m", "bash", "-c", line)
	cmd.Dir = g.dir
	printed, err := cmd.CombinedOutput()
	names, failed := os.ReadFile(noted)
	require.NoError(g.t, failed)
	return string(printed), strings.Fields(string(names)), err
}

func (g gate) passes(line string, steps ...string) string {
	g.t.Helper()
	out, ran, err := g.run(line)
	require.NoError(g.t, err, out)
	require.ElementsMatch(g.t, steps, ran, out)
	return out
}

func (g gate) fails(line, step string) string {
	g.t.Helper()
	out, ran, err := g.run(line)
	require.EqualError(g.t, err, "exit status 1", out)
	require.Contains(g.t, out, "--- FAILED: "+step)
	require.NotContains(g.t, ran, "last")
	return out
}

func TestAllGoesOnWithTheStepsThatHaveNotPassed(t *testing.T) {
	g := newGate(t)
	out := g.passes(`first='echo "root a.TestB" >>$CONCORD_SKIPS' .ci/run`, "prepare", "first", "background")
	require.Contains(t, out, "only `.ci/run all` has: last\n")

	// The step "last" interrupts the run.
	out, _, err := g.run(`last='kill $$; cat ../never' .ci/run all`)
	require.EqualError(t, err, "exit status 143", out)
	require.NotContains(t, g.passes("CONCORD_MAY_LACK=root .ci/run list"), "passed")
	require.Regexp(t, `first +gate,all +passed\n.*\nlast +all +\n`, g.passes(".ci/run list"))

	out = g.passes(".ci/run all", "last")
	require.Contains(t, out, "skipped: a.TestB needs root\n", "an earlier step's skips are still listed")
	require.Contains(t, g.passes(".ci/run all"), "--- last: has passed on this commit")

	g.fails("first=false .ci/run first", "first")
	g.passes(".ci/run all", "prepare", "first")
}

func TestAllRepeatsAStepThatHasSkippedAPart(t *testing.T) {
	g := newGate(t)
	require.Contains(t, g.passes(`prepare='echo skipped: a program' .ci/run`, "prepare", "first", "background"),
		"=== not run\nskipped: a program\n")
	g.passes(`last='echo skipped: a part' .ci/run all`, "prepare", "first", "background", "last")
	g.passes(".ci/run all", "last")
}

func TestAnyChangeMakesAllBeginAgain(t *testing.T) {
	g := newGate(t)
	for _, change := range []string{"true", "echo a >new", "echo b >new", "git add new && git commit -qm new",
		"echo c >new", "export CONCORD_MAY_LACK=root"} {
		g.passes(change+" && .ci/run all", "prepare", "first", "background", "last")
	}
	require.Contains(t, g.passes(`first='echo d >new' .ci/run first`, "prepare", "first"), "files changed during the run")
	require.NotRegexp(t, "first.*passed", g.passes(".ci/run list && echo c >new && .ci/run list"))
}

// Nobody opens the pipe "never" for writing, so a run that waited for its reader would not end.
func TestAFailureEndsTheRunAtOnce(t *testing.T) {
	g := newGate(t)
	const hangs = `='echo $BASHPID >../hung; echo >../started; cat ../never' `
	for failing, hanging := range map[string]string{"background": "first", "first": "background"} {
		out := g.fails(hanging+hangs+failing+`='cat ../started; echo the reason; false; echo too late' .ci/run all`, failing)
		require.Contains(t, out, "the reason\n")
		require.NotContains(t, out, "too late")
		g.passes(`! grep -s '^State:.*[RS] ' /proc/$(cat ../hung)/status`)
	}
	out := g.fails(`first='fail_at ^FAIL sh -c "echo FAIL; echo more; cat ../never"' .ci/run first`, "first")
	require.Contains(t, out, "FAIL\nmore\n")
	g.fails(`first='fail_at ^FAIL false' .ci/run first`, "first")
	g.fails(`first='kill -KILL 0' .ci/run first`, "first")
}

func TestUnknownStepsAreRefused(t *testing.T) {
	out, ran, err := newGate(t).run(".ci/run first frist")
	require.Error(t, err)
	require.Contains(t, out, "there is no step frist")
	require.Empty(t, ran)
}
