//go:build system && unix

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// checkout is a repository with one package, in which the test runs.
type checkout struct{ *testing.T }

func newCheckout(t *testing.T) checkout {
	need.Programs(t, "git", "go")
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	c := checkout{t}
	c.git("init", "--initial-branch=main")
	c.git("config", "user.name", "test")
	c.git("config", "user.email", "test@example.com")
	c.write("internal/ci/search/doc.txt", "")
	c.write("go.mod", "module concord\n\ngo 1.27\n")
	c.write("sum/sum_test.go", "package sum\n\nimport \"testing\"\n\nfunc TestOld(*testing.T) {}\n")
	c.commit("begin")
	return c
}

func (c checkout) git(args ...string) string {
	out, err := git(args...)
	require.NoError(c, err)
	return out
}

func (c checkout) write(name, text string) {
	require.NoError(c, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(c, os.WriteFile(name, []byte(text), 0o644))
}

func (c checkout) commit(message string) {
	c.git("add", "--all")
	c.git("commit", "--allow-empty", "-m", message)
}

// find searches with one job that fails, and returns all open failures.
func (c checkout) find(ctx context.Context, j job) []failure {
	var out strings.Builder
	require.Equal(c, 1, search(ctx, []kind{{"some", "", 1, []job{j}}}, []string{"-share=a"}, &out), "%s", &out)
	open, err := openFailures()
	require.NoError(c, err)
	require.NotEmpty(c, open, "%s", &out)
	return open
}

// gate requires the exit code of the listing, and returns its output.
func (c checkout) gate(code int) string {
	c.Helper()
	var out strings.Builder
	require.Equal(c, code, search(c.Context(), nil, []string{"-failures"}, &out), "%s", &out)
	return out.String()
}

var broken = job{"broken", 1, "false $SEED"}

func TestAFailureStaysListedUntilItIsFixed(t *testing.T) {
	c := newCheckout(t)
	require.Contains(t, c.gate(0), "no open failure")
	found := c.find(t.Context(), broken)
	require.Equal(t, c.git("rev-parse", "--short=12", "HEAD"), found[0].Commit)
	require.Regexp(t, `^false \d+$`, found[0].Command)
	require.Equal(t, found, c.find(t.Context(), broken), "the same failure is recorded once")
	c.commit("record")
	c.write("other.txt", "")
	second := c.find(t.Context(), broken)[1]
	require.Contains(t, second.Commit, "with uncommitted changes")
	c.commit("unrelated")
	require.Contains(t, c.gate(0), found[0].ID+": some/broken at "+found[0].Commit+": "+found[0].Command)

	c.write(failuresFile, "")
	require.NoError(t, record(second))
	require.NotContains(t, c.gate(0), found[0].ID)
	require.Contains(t, c.gate(0), second.ID)
}

func TestADamagedListStopsTheGateAndTheSearch(t *testing.T) {
	c := newCheckout(t)
	for _, text := range []string{"<<<<<<< HEAD\n- id: a\n", "- {id: a, commit: b, command: edited}\n"} {
		c.write(failuresFile, text)
		require.Contains(t, c.gate(1), "repair "+failuresFile)
		var out strings.Builder
		require.Equal(t, 1, search(t.Context(), []kind{{"some", "", 1, []job{broken}}}, []string{"-share=a"}, &out))
		require.NotContains(t, out.String(), "broken")
	}
}

func TestAnEntryNamesEachFailedTest(t *testing.T) {
	c := newCheckout(t)
	c.write("job.sh", "echo '--- FAIL: TestA'; seq 100; echo '--- FAIL: TestB'; exit 1")
	require.Regexp(t, `(?s)^--- FAIL: TestA\n1\n.*\n19\n--- FAIL: TestB\n$`, c.find(t.Context(), job{"a", 1, "sh job.sh"})[0].Output)
}

func TestACompilerErrorIsRecordedOnlyOnceItIsCommitted(t *testing.T) {
	c := newCheckout(t)
	c.write("sum/sum.go", "package sum\n\nvar a int = b\n")
	tests := job{"sum", 1, "go test -C sum"}
	require.Equal(t, 1, search(t.Context(), []kind{{"some", "", 1, []job{tests}}}, []string{"-share=a"}, t.Output()))
	require.NoFileExists(t, failuresFile)
	c.commit("break")
	require.Contains(t, c.find(t.Context(), tests)[0].Output, "undefined: b")
}

func TestAFailureIsRecordedIfItsJobIsCutOff(t *testing.T) {
	c := newCheckout(t)
	require.NoError(t, syscall.Mkfifo("reported", 0o600))
	c.write("job.sh", "echo progress; echo 'safety violated at 1s of seed 7'; echo >reported; sleep 3600")
	ctx, cut := context.WithCancel(t.Context())
	go func() { os.ReadFile("reported"); cut() }()
	require.Regexp(t, "^safety violated", c.find(ctx, job{"shrinking", 1, "sh job.sh"})[0].Output)
}

func TestAFuzzersInputIsKeptInItsCommand(t *testing.T) {
	c := newCheckout(t)
	t.Setenv("GOCACHE", strings.TrimSpace(c.shell("go env GOCACHE")))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const target = `package sum

import (
	"strings"
	"testing"
)

func FuzzSum(f *testing.F) {
	f.Add("'$a\\n")
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 5 && strings.HasPrefix(text, "'$a\\n") {
			t.Fatalf("too long: %q", text)
		}
	})
}
`
	c.write("sum/fuzz_test.go", target)
	c.commit("fuzz")
	found := c.find(t.Context(), fuzzJobs(map[string][]string{"sum": {target}})[0])[0]
	require.Regexp(t, "^ok", c.shell("go test ./sum"), "the input does not fail the gate")
	require.Contains(t, c.shell(found.Command), `too long: "'$a\\n`)
}

// shell returns what a command line prints, whether it fails or not.
func (c checkout) shell(line string) string {
	out, _ := exec.CommandContext(c.Context(), "sh", "-c", line).CombinedOutput()
	return string(out)
}
