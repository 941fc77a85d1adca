package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// skipCall matches a skip of a test, with the line before it. Decoders have a Skip, too, which takes a number.
	skipCall = regexp.MustCompile(`.*\n.*\.(Skip\("|Skipf\(|SkipNow\(|Skip\(err|Skip\(fmt).*|.*\n.*\b(t|tb|b|f)\.Skip\(.*`)
	// askedFor matches the condition under which the user has asked for fewer tests.
	askedFor = regexp.MustCompile(`^\s*if testing\.Short\(\) \{\n`)
)

// notSkips are calls of Skip that leave out no test.
var notSkips = []string{"b.SkipNow() // the time of the whole table"}

// goFiles returns the text of each file of Go by its path, those of the other modules too.
func goFiles(t *testing.T) map[string]string {
	out := map[string]string{}
	require.NoError(t, filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		text, err := os.ReadFile(path)
		out[strings.TrimPrefix(path, "../../../")] = string(text)
		return err
	}))
	require.Contains(t, out, "agent/test/conformance/programs_test.go")
	return out
}

// A skip that does not go through internal/test/need would be neither shown nor counted.
func TestNoSkipIsHidden(t *testing.T) {
	t.Parallel()
	for path, text := range goFiles(t) {
		if !strings.Contains(text, `"testing"`) || !strings.Contains(text, ".Skip") ||
			strings.HasPrefix(path, "internal/test/need/") || path == "internal/ci/lint/skips_test.go" {
			continue
		}
		for _, known := range notSkips {
			text = strings.ReplaceAll(text, known, "")
		}
		for _, call := range skipCall.FindAllString(text, -1) {
			if !askedFor.MatchString(call) {
				t.Errorf("%s: skip with internal/test/need, or directly below `if testing.Short() {`:\n%s", path, call)
			}
		}
	}
}

var (
	needCall = regexp.MustCompile(`need\.(Programs?|Optional|Python|Node|Missing|PartMissing)\([\w.]+((?:, "[^"]*")+)`)
	literal  = regexp.MustCompile(`"([^"]*)"`)
)

// .ci/run must pass on a machine with Go alone. So it has to know all that a test may ask for.
func TestCIKnowsWhatTestsNeed(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("../../../.ci/lacking")
	require.NoError(t, err)
	var known []string
	for _, list := range regexp.MustCompile(`(?m)^\w+="([^"]*)"`).FindAllStringSubmatch(string(script), -1) {
		known = append(known, strings.Fields(list[1])...)
	}
	for path, text := range goFiles(t) {
		for _, call := range needCall.FindAllStringSubmatch(text, -1) {
			names := literal.FindAllStringSubmatch(call[2], -1)
			if call[1] != "Programs" {
				names = names[:1]
			}
			for _, name := range names {
				what := map[string]string{"Python": "python:", "Node": "node:"}[call[1]] + name[1]
				if !slices.Contains(known, what) && !strings.HasPrefix(path, "internal/test/need/") {
					t.Errorf("%s needs %s: add it to .ci/lacking, and let .ci/steps or .ci/programs install it", path, what)
				}
			}
		}
	}
}
