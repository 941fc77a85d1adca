package agenttest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
)

func TestDoctorReportsAServiceThatHasLostItsLastCheck(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		register := func(service, check string) {
			a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Check": {"CheckID": %q, "TTL": "1h"}}`, service, check))
		}
		finding := func() string {
			found := a.examine()
			if i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Name == "check-taken" }); i >= 0 {
				return found[i].What
			}
			return ""
		}
		register("dead", "alive")
		register("other", "alive")
		require.Len(w, a.lookup("dead.service.consul", dns.TypeA).Answer, 1, "health is as in Consul")
		require.Contains(w, finding(), `"dead" has lost the check "alive" to "other"`)
		require.Contains(w, a.Log(), "Check was taken from another service")

		register("dead", "dead-alive")
		require.Empty(w, finding())
		require.Empty(w, a.lookup("dead.service.consul", dns.TypeA).Answer)

		register("dead", "alive")
		require.Contains(w, finding(), `"other" has lost`)
		a.Put("/v1/agent/service/register", `{"Name": "other"}`)
		require.Empty(w, finding())
	})
}
