//go:build system

package released

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/need"
	"concord/internal/tier"
)

var (
	testName = regexp.MustCompile(`^(Test|Example|Fuzz)`)
	// frame matches a line of -test.v=test2json that gives a test's verdict, or says that its output follows.
	frame = regexp.MustCompile(`^\x16 *(?:--- (PASS|FAIL|SKIP):|=== \w+) +(\S*)`)
)

// everyTime are the packages of the system tier, which runs them with -short. Most programs begin with one of them.
var everyTime = []string{"raft", "swim", "replica", "gossip/runner", "transport/sockets", "examples/counter",
	"examples/members"}

// TestPackages runs the release's tests of the offered packages and of the examples.
func TestPackages(t *testing.T) {
	t.Parallel()
	tr := checkOut(t, lastRelease(t))
	packages, excused := tr.packages(t), excuses(t)
	for pkg := range excused {
		assert.Contains(t, packages, pkg, "excused.txt names a package without tests")
	}
	var ran atomic.Int64
	t.Cleanup(func() {
		t.Logf("%d tests of the release ran", ran.Load())
		assert.NotZero(t, ran.Load())
	})
	for _, pkg := range tier.Size(everyTime, packages) {
		t.Run(pkg, func(t *testing.T) {
			t.Parallel()
			ran.Add(int64(tr.test(t, pkg, excused[pkg])))
		})
	}
}

// packages returns the folders in which the release has tests of an offered package or of an example.
func (tr trees) packages(t *testing.T) []string {
	args := []string{"list", "-tags=system", "-e", "-find", "-f",
		"{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}", "./examples/..."}
	args = append(args, strings.Fields(read(t, tr.release, ".ci/offered"))...)
	var folders []string
	for path := range strings.FieldsSeq(output(t, tr.release, need.Go(t), args...)) {
		// The tests in examples itself check the release's own sources and documents.
		if path != "concord/examples" && !slices.Contains(strings.Split(path, "/"), "internal") {
			folders = append(folders, strings.TrimPrefix(path, "concord/"))
		}
	}
	return folders
}

// excuses returns the tests that must fail, by their package.
func excuses(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(read(t, "testdata/excused.txt")) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			require.Greater(t, len(words), 2, "excused.txt needs a package, a test and a reason: %s", line)
			all[words[0]] = append(all[words[0]], words[1])
		}
	}
	return all
}

// test runs the release's tests of a package in the release's folder, where their data is, and returns their number.
func (tr trees) test(t *testing.T, pkg string, excused []string) (ran int) {
	program, leftOut := tr.compile(t, pkg)
	run := func(selection string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), program, "-test.v=test2json", "-test.timeout=9m", selection,
			fmt.Sprint("-test.short=", tier.Size(true, false)))
		if pkg == "replica" { // Its 24 seeds must reach a rare case, which they miss after one change in five.
			cmd.Args = append(cmd.Args, "-pool.seeds=96")
		}
		cmd.Dir = filepath.Join(tr.release, pkg)
		return cmd.CombinedOutput()
	}
	out, err := run("-test.skip=^" + strings.Join(excused, "$|^") + "$")
	require.Regexp(t, `(?m)^\x16(PASS|FAIL)$`, string(out), "the tests did not end: %v", err)
	verdicts, printed := readResults(string(out))
	for _, name := range slices.Sorted(maps.Keys(verdicts)) {
		if verdicts[name] != "SKIP" && !strings.Contains(name, "/") {
			ran++
		}
		if verdicts[name] == "FAIL" && !failsBelow(verdicts, name) {
			t.Errorf("the release's %s fails with today's code:\n%s", name, printed[name])
		}
	}
	for _, name := range excused { // each runs alone, because a panic would end the other tests
		out, err := run("-test.run=^" + name + "$")
		verdicts, _ := readResults(string(out))
		assert.True(t, err != nil || verdicts[name] == "SKIP", "%s does not fail: remove it from excused.txt", name)
	}
	t.Logf("%d tests ran, and %d no longer compile: %s", ran, len(leftOut), leftOut)
	require.NotZero(t, ran)
	return ran
}

// readResults returns the verdict and the output of each test and subtest, by its name.
func readResults(out string) (verdicts, printed map[string]string) {
	verdicts, printed = map[string]string{}, map[string]string{}
	current := ""
	for line := range strings.Lines(out) {
		if m := frame.FindStringSubmatch(line); m == nil {
			printed[current] += line
		} else if current = m[2]; m[1] != "" {
			verdicts[current] = m[1]
		}
	}
	return verdicts, printed
}

// failsBelow tells whether a subtest explains the failure of a test.
func failsBelow(verdicts map[string]string, test string) bool {
	for name, verdict := range verdicts {
		if verdict == "FAIL" && strings.HasPrefix(name, test+"/") {
			return true
		}
	}
	return false
}
