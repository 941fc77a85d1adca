//go:build system

package mutants

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

var replayCommand = regexp.MustCompile(`(?m)^replay: go run ./cmd/workbench (.*)`)

// With -v, this prints the CPU time that finds each harm.
func TestHarmIsFoundAlthoughItsRulesAreWaived(t *testing.T) {
	t.Parallel()
	need.Go(t)
	var bugs []Mutant
	for _, c := range harms {
		if m := c.mutant(t); !slices.Contains(bugs, m) {
			bugs = append(bugs, m)
		}
	}
	h := Harness{Root: "../.."}
	require.NoError(t, h.Build(t.Context(), t.TempDir(), bugs, Workbench))
	for _, c := range harms {
		t.Run(c.situation.Name+"/"+c.bug, func(t *testing.T) {
			run := func(m Mutant, line, checker string) (string, time.Duration) {
				cmd := h.command(t.Context(), Workbench, m, strings.Fields(line)...)
				cmd.Dir = t.TempDir()
				out, err := cmd.CombinedOutput()
				require.Equal(t, checker, readOutcome(string(out)).checker, "%s\n%s", line, out)
				require.Equal(t, checker == "", err == nil, "%s\n%s", line, out)
				return string(out), cpuTime(cmd)
			}
			out, cpu := run(c.mutant(t), c.command+" -without="+c.waived, c.checker)
			replay := replayCommand.FindStringSubmatch(out)
			require.NotNil(t, replay, out)
			t.Logf("%s after %v: %s", c.checker, cpu.Round(time.Millisecond), replay[1])
			run(c.mutant(t), replay[1], c.checker)
			out, _ = run(noBug, replay[1], "")
			require.Regexp(t, "situation "+c.situation.Name+", for .*: reached", out)
		})
	}
}
