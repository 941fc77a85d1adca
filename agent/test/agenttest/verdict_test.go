package agenttest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/health"
)

const verdicts = "/v1/internal/ui/health"

// A verdict says what it could not see, and is never "down" without the total.
func TestVerdictKnowsItsLimits(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true})
		a := c.Clients[0]
		for node, status := range map[string]string{"n1": "critical", "n2": "passing"} {
			a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"10.9.0.1","Service":{"Service":"api"},
				"Check":{"Name":"host","Status":%q}}`, node, status))
		}
		a.Put("/v1/catalog/register", `{"Node":"n1","Address":"10.9.0.1","Service":{"Service":"db"}}`)
		const read = ` { policy = "read" } `
		for i, c := range []struct{ rules, statuses, unseen string }{
			{`node_prefix ""` + read + `service_prefix ""` + read, "db down, api degraded, ", ""},
			{`node_prefix ""` + read + `service "db"` + read, "db down, ", "may not read all services"},
			{`node "n1"` + read + `service_prefix ""` + read, "api unknown, db unknown, ", "may not read all nodes"},
		} {
			secret := fmt.Sprintf("00000000-0000-4000-8000-00000000010%d", i)
			a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":"p%d","Rules":%q}`, i, c.rules))
			a.Put("/v1/acl/token", fmt.Sprintf(`{"SecretID":%q,"Policies":[{"Name":"p%d"}]}`, secret, i))
			var sum health.Summary
			require.NoError(w, json.Unmarshal([]byte(a.as(secret, "GET "+verdicts, "").Body), &sum))
			statuses := ""
			for _, s := range sum.Services {
				statuses += fmt.Sprintf("%s %s, ", s.Name, s.Status)
			}
			require.Equal(w, c.statuses, statuses)
			require.Len(w, sum.Unseen, min(1, len(c.unseen)))
			require.Contains(w, strings.Join(sum.Unseen, ""), c.unseen)
			require.NotContains(w, a.as(secret, "GET "+verdicts+"/service/api", "").Body, `"down"`)
		}
		// The servers do not tell a client without a token that they hide something.
		a.Put("/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"Policies":[{"Name":"p2"}]}`)
		for _, path := range []string{"", "/services", "/service/api"} {
			body := a.as("anonymous", "GET "+verdicts+path, "").Body
			require.Contains(w, body, `"Status":"unknown"`, path)
			require.Contains(w, body, "may not read all", path)
		}
		out, code := a.CLI("doctor", "-token=anonymous")
		require.Contains(w, out, "Log in first")
		require.NotContains(w, out, "Start the agent")
		require.Equal(w, 2, code)

		const down = `The service db is down: 0 of 1 instances healthy. See the check "host" on n1.`
		out, code = a.CLI("doctor", "-token="+RootToken)
		require.Contains(w, out, down)
		require.NotContains(w, out, "services-unchecked")
		require.Equal(w, 2, code)
		for _, s := range c.Servers[1:] {
			s.Crash()
		}
		last := c.Servers[0]
		last.awaitFinding("quorum-lost", "-token="+RootToken)
		out, _ = last.CLI("doctor", "-token="+RootToken)
		require.Contains(w, out, down)
		require.Contains(w, out, "This is the last known health.")
		last.Crash()
		out, _ = a.CLI("doctor", "-token="+RootToken)
		require.Contains(w, out, "The services were not checked: no server responds.")
	})
}

// The doctor pins its stale read, because it describes the server that it asks.
func TestPinnedVerdictsAreNotRelayed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		leader := c.Leader()
		behind := without(c.Servers, leader)[0]
		behind.HangDisk()
		leader.Put("/v1/catalog/register", `{"Node": "late", "Address": "10.9.9.9",
			"Check": {"Name": "down", "Status": "critical"}}`)
		w.await("the relayed read", shows(behind, verdicts+"?stale", `"late"`))
		require.True(w, shows(behind, verdicts+"?stale&pinned", `"Counts"`)())
		require.False(w, shows(behind, verdicts+"?stale&pinned", `"late"`)())
	})
}
