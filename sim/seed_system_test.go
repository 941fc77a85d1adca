//go:build system

package sim

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// The summary of a seed reaches the user, although `go test` hides the output of a package that passes.
func TestSeedIsShown(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		need.Missing(t, "linux", "elsewhere the summary is shown only on a terminal")
	}
	var shown strings.Builder
	hidden := exec.Command(need.Go(t), "-C", "..", "test", "./sim", "-seed=1", "-preset=calm")
	hidden.Stderr = &shown
	require.NoError(t, hidden.Run(), "%s", &shown)
	require.Regexp(t, `^seed 1: trace \w{32}, (?s:.*)linearizable(?s:.*)-preset=calm -seed=1 .*-html`, shown.String())

	// Without a package, `go test` passes the output on.
	direct := exec.Command(need.Go(t), "test", "-seed=1", "-preset=calm")
	printed, err := direct.Output()
	require.NoError(t, err)
	require.Contains(t, string(printed), shown.String()+"PASS\n")
}
