package conformance

import (
	"context"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// TestPrograms runs programs on clients in other languages. It skips those whose libraries are missing; .ci/programs
// installs them.
func TestPrograms(t *testing.T) {
	cluster := testcluster.StartCluster(t)
	for name, c := range map[string]struct {
		need                          func(testing.TB, string)
		library, interpreter, program string
	}{
		"Patroni and py-consul": {need.Python, "patroni.dcs.consul", "python3", "programs/postgres.py"},
		"the client of npm":     {need.Node, "consul", "node", "programs/client.js"},
	} {
		t.Run(name, func(t *testing.T) {
			c.need(t, c.library)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			address := fmt.Sprintf("127.0.0.1:%d", cluster.Client.HTTP)
			out, err := exec.CommandContext(ctx, c.interpreter, c.program, address).CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
	}
}
