//go:build system

package report

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// The plotting library brings megabytes of fonts, which neither an agent nor a user's program should carry.
func TestOnlyTheSimulatorLinksGonum(t *testing.T) {
	t.Parallel()
	gonum := func(patterns ...string) bool {
		list := exec.Command(need.Go(t), append([]string{"list", "-deps"}, patterns...)...)
		list.Dir = "../../.."
		out, err := list.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.Contains(string(out), "gonum.org/")
	}
	offered, err := os.ReadFile("../../../.ci/offered")
	require.NoError(t, err)
	require.True(t, gonum("./cmd/sim"))
	const plots = "./cmd/sim/labstudy" // This is "sim study" for a user's protocol, so drawing is its job.
	require.True(t, gonum(plots))
	others := slices.DeleteFunc(strings.Fields(string(offered)), func(pattern string) bool { return pattern == plots })
	require.False(t, gonum(append(others, "./cmd/concord", "./cmd/node")...))
}
