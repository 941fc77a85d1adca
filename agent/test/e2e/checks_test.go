//go:build system && linux

package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// TestScriptChecks: programs decide over services, as long as the operator allows that.
func TestScriptChecks(t *testing.T) {
	t.Parallel()
	const allow = "-enable-script-checks"
	p := testcluster.NewAgent(t, "solo", map[string]any{"server": true, "bootstrap_expect": 1})
	p.Args = append(p.Args, allow)
	p.Start()
	p.WaitForLeader()
	check := map[string]any{"Args": []string{"sh", "-c", "echo is up"}, "Interval": "1h"}
	p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "web", "Port": 80, "Check": check,
		"Connect": map[string]any{"SidecarService": map[string]any{}}})
	p.WaitFor(t, "its program ran", "/v1/health/service/web?passing", 1)
	p.WaitFor(t, "it is in the mesh", "/v1/catalog/connect/web", 1)
	p.Kill()
	p.Args = slices.DeleteFunc(p.Args, func(arg string) bool { return arg == allow })
	p.Start()
	p.WaitForLeader()
	p.WaitFor(t, "its program may not run", "/v1/health/service/web?passing", 0)
	output := testcluster.Get[map[string]map[string]any](p, "/v1/agent/checks")["service:web"]["Output"]
	require.True(t, strings.HasPrefix(output.(string), "Scripts are disabled on this agent"), output)
	p.Must("PUT", "/v1/agent/service/deregister/web", nil)
	require.Empty(t, testcluster.Get[map[string]any](p, "/v1/agent/services"))
}
