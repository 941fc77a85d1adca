//go:build system

package need

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goTest runs the tests of testdata/sample as a user does, and returns what that user sees.
func goTest(t *testing.T, env ...string) (string, error) {
	cmd := exec.Command(Go(t), "test", "-tags=system", "./testdata/sample")
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "CONCORD_") }),
		env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestSkipsAreShown(t *testing.T) {
	if runtime.GOOS != "linux" {
		Missing(t, "linux", "elsewhere skips are shown only on a terminal")
	}
	for range 2 { // the second run must not come from the cache
		out, err := goTest(t)
		require.NoError(t, err, out)
		require.Regexp(t, "^skip\tsample.TestWhole needs no-such-program: it is not installed\n"+
			"skip\tsample.TestPart/with_no-such-tool needs no-such-tool: it is not installed\nok .*s\n$", out)
	}
}

func TestUnexpectedSkipsFail(t *testing.T) {
	file := filepath.Join(t.TempDir(), "skips")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	out, err := goTest(t, mayLack+"=root no-such-program", skipFile+"="+file)
	require.Error(t, err)
	require.Contains(t, out, "--- FAIL: TestPart/with_no-such-tool")
	require.NotContains(t, out, "TestWhole")
	skips, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "no-such-program sample.TestWhole\n", string(skips))

	out, err = goTest(t, mayLack+"=")
	require.Error(t, err)
	require.Contains(t, out, "--- FAIL: TestWhole")
}
