package agenttest

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

func TestTTLChecksWithOneID(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		register := func(service, check string) {
			a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Check": {"CheckID": %q, "TTL": "1h"}}`, service, check))
		}
		served := func(service string) bool { return len(a.lookup(service+".service.consul", dns.TypeA).Answer) > 0 }
		register("dead", "alive")
		a.Put("/v1/agent/check/fail/alive", "")
		register("web", "alive")
		register("api", "alive")
		a.Put("/v1/agent/check/pass/alive", "")
		require.Equal(w, []bool{false, true, true}, []bool{served("dead"), served("web"), served("api")})
		a.Put("/v1/agent/check/fail/alive", "")
		require.Equal(w, []bool{true, false}, []bool{served("web"), served("api")})
		require.Contains(w, a.finding("check-taken").What, `"alive:of:web"`)

		register("web", "web-alive")
		a.Put("/v1/agent/check/deregister/alive:of:web", "")
		require.Nil(w, a.finding("check-taken"))
	})
}

func TestTokensTellHeartbeatsForOneIDApart(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		web, db := a.grant("web", serviceRules, ""), a.grant("db", `service "db" { policy = "write" }`, "")
		for _, name := range []string{"web", "db"} {
			a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Check": {"CheckID": "alive", "TTL": "1h"}}`, name))
		}
		a.putAs(db, "check/pass/alive", "")
		require.Empty(w, a.lookup("web.service.consul", dns.TypeA).Answer)
		a.putAs(web, "check/pass/alive", "")
		a.awaitHealthy(syncBound, "web")
		a.putAs(web, "check/fail/alive", "")
		a.awaitHealthy(syncBound)
		require.Len(w, a.lookup("db.service.consul", dns.TypeA).Answer, 1)
	})
}
