package lint

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

var (
	systemTag = regexp.MustCompile(`\A//go:build system\b`)
	// namesSystem matches any build constraint that depends on that tag.
	namesSystem = regexp.MustCompile(`(?m)^//go:build .*\bsystem\b`)
	// startsProcess matches what starts a process, or skips without one.
	startsProcess = regexp.MustCompile(`exec\.Command|os\.StartProcess|exampletest\.(Command|Consoles)|` +
		`testcluster\.(Program|Start|NewAgent)|need\.(Go|Program|Python|Node|Root|Flag|Commit|Missing|PartMissing)`)
	// testBody matches the function of a test, unless that has only one line.
	testBody = regexp.MustCompile(`(?ms)^func Test[^\n]*\{\n.*?^}`)
	startsGo = regexp.MustCompile(`exec\.Command(Context)?\(([^"\n]*, )?"go"`)
)

// behindOptional are the files of the first tier that start a program only if need.Optional has found it.
var behindOptional = map[string]bool{"internal/ca/chain_test.go": true, "agent/mesh/envoy/check_test.go": true,
	"agent/mesh/envoy/live_test.go": true, "agent/mesh/judges/proxy_test.go": true}

// `go test ./...` needs only Go, starts no compiler, and skips nothing.
func TestFirstTierStaysInItsProcess(t *testing.T) {
	t.Parallel()
	for name, text := range goFiles(t) {
		otherModule := strings.HasPrefix(name, "agent/test/conformance/") || strings.HasPrefix(name, "bench/peers/")
		benchmarks := name == "bench_test.go" || filepath.Dir(name) == "bench" && !strings.Contains(text, "\nfunc Test")
		if !strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") || otherModule || benchmarks ||
			name == "internal/ci/lint/tiers_test.go" {
			continue
		}
		assert.Empty(t, startsGo.FindString(text), "%s: get the go command from need.Go, or a stale result is cached", name)
		if !systemTag.MatchString(text) {
			assert.Equal(t, behindOptional[name], startsProcess.MatchString(text),
				"%s: %s belongs in a file with //go:build system", name, startsProcess.FindString(text))
		}
	}
}

// With the tag system, .ci/run runs only the tests in files that have it, those that call tier.Sample, and those of
// packages whose test files call need.Optional. Any other test must do the same with the tag as without it.
func TestTagSystemChangesNoOtherTest(t *testing.T) {
	t.Parallel()
	for name, text := range goFiles(t) {
		isTest := strings.HasSuffix(name, "_test.go")
		switch {
		case name == "internal/ci/lint/tiers_test.go" || name == "internal/test/need/need.go" || filepath.Dir(name) == "internal/test/tier":
		case strings.Contains(text, "tier.System"):
			t.Errorf("%s: instead of tier.System, use need.Optional or a file with //go:build system", name)
		case samplesOutsideTests(text) > 0:
			t.Errorf("%s: call tier.Sample in the function of a test, or `.ci/run all` does not run its full size", name)
		case !isTest && (strings.Contains(text, "need.Optional") || namesSystem.MatchString(text)):
			t.Errorf("%s: only test files may call need.Optional or depend on the tag system", name)
		case namesSystem.MatchString(text) && !systemTag.MatchString(text):
			t.Errorf("%s: begin the file with //go:build system", name)
		case systemTag.MatchString(text) && strings.Contains(text, "\nfunc init()"):
			t.Errorf("%s: an init function could change the tests of the first tier", name)
		}
	}
}

// samplesOutsideTests counts the calls of tier.Sample that are not in the function of a test.
func samplesOutsideTests(text string) int {
	return strings.Count(testBody.ReplaceAllString(text, ""), "tier.Sample")
}

func TestSamplesOutsideTestsAreFound(t *testing.T) {
	t.Parallel()
	const body = "() {\n\ttier.Sample(1, 2)\n}\n"
	assert.Equal(t, 2, samplesOutsideTests("func TestA"+body+"func helper"+body+"var n = tier.Sample[int](1, 2)\n"))
}

// `go test` passes a package without a word if a build constraint hides its tests, so a wrong one must not get in.
func TestEveryTestIsInATier(t *testing.T) {
	t.Parallel()
	known := regexp.MustCompile(`^(system|search|!?(linux|unix|race))( && (search|linux|unix))*$`)
	for name, text := range goFiles(t) {
		first, _, _ := strings.Cut(text, "\n")
		if constraint, ok := strings.CutPrefix(first, "//go:build "); ok && strings.HasSuffix(name, "_test.go") {
			assert.Regexp(t, known, constraint, "%s: no step of .ci/run builds this file", name)
		}
	}
}
