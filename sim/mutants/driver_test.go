//go:build system

package mutants

import (
	"flag"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

var huntAll = flag.Bool("all", false, "hunt all bugs of the driver and the cache, not only the first ones")

func TestLabFindsTheBugsOfTheDriver(t *testing.T) {
	huntWithTests(t, Driver, 2, `seed \d+ violates .*`, "./examples/counter", "-run", "Seeds", "-seeds=3000")
}

func TestStepsFindTheBugsOfTheCache(t *testing.T) {
	huntWithTests(t, Cache, 1, `--- FAIL: \w+`, "./node/machine", "-run", "CacheDuringWrites|CacheAroundACommit")
}

func TestAPropertyFindsTheBugsOfTheRestorer(t *testing.T) {
	huntWithTests(t, Restorer, 0, `--- FAIL: \w+`, "./catalog", "-run", "RestorerEquals", "-rapid.nofailfile",
		"-rapid.shrinktime=1s")
}

// huntWithTests plants the first bugs in turn, and looks for a sign of each in the output of go test.
func huntWithTests(t *testing.T, bugs []Mutant, first int, sign string, args ...string) {
	if testing.Short() {
		t.Skip("compiles")
	}
	t.Parallel()
	for i, m := range bugs {
		_, err := m.Source("../..")
		require.NoError(t, err)
		if i >= first && !*huntAll {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			overlay, err := m.overlay("../..", t.TempDir())
			require.NoError(t, err)
			cmd := exec.CommandContext(t.Context(), need.Go(t), append([]string{"test", "-overlay", overlay}, args...)...)
			cmd.Dir, cmd.Env = "../..", append(cmd.Environ(), "TMPDIR="+t.TempDir()) // for the report
			out, _ := cmd.CombinedOutput()
			found := regexp.MustCompile(sign).Find(out)
			require.NotEmpty(t, found, "%s", out)
			t.Logf("%s", found)
		})
	}
}
