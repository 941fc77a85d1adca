//go:build system && linux

package e2e

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// The guide to services advises leave_on_terminate = false for hosts that stay, and the command leave to retire them.
func TestRestartWithoutLeavingCausesNoGap(t *testing.T) {
	t.Parallel()
	c := testcluster.StartClusterOf(t, "", map[string]any{"leave_on_terminate": false})
	server, client := c.Servers[0], c.Client
	const passing = "/v1/health/service/web?passing"
	client.Must("PUT", "/v1/agent/service/register",
		`{"Name": "web", "Check": {"TCP": "`+server.HTTPAddr()+`", "Interval": "1h"}}`)
	server.WaitFor(t, "the instance", passing, 1)
	server.WaitFor(t, "its check and serfHealth", "/v1/health/node/"+client.Name, 2)
	before := server.Must("GET", passing, nil)

	restartAs("", syscall.SIGTERM, client)
	client.Must("PUT", "/v1/agent/service/register", `{"Name": "later"}`)
	server.WaitFor(t, "the first sync", "/v1/health/service/later?passing", 1)
	require.JSONEq(t, string(before), string(server.Must("GET", passing, nil)), "a gap would have changed an index")

	out, code := client.Run("leave")
	require.Zero(t, code, out)
	server.WaitFor(t, "the deregistration", "/v1/health/service/web", 0)
}
