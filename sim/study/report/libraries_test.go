//go:build system

package report

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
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
	require.False(t, gonum(append(strings.Fields(string(offered)), "./cmd/concord", "./cmd/node")...))
}
