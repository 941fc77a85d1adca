package agenttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// The leader marks and removes the instances of an agent that has no token left, and a later leader undoes the marks.
func TestFailingInstanceOfAnAgentWithoutTokens(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		a := c.Clients[0]
		web := a.grant("web", serviceRules, "")
		a.registerWeb(web, "stays", "1h")
		a.registerWeb(web, "fails", "1h")
		a.putAs(web, "service/register", `{"Name": "web", "ID": "reaped",
			"Check": {"TTL": "2m", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"}}`)
		a.awaitHealthy(syncBound, "fails", "reaped", "stays")
		for _, role := range []string{"agent", "default", "config_file_service_registration"} {
			a.Put("/v1/agent/token/"+role, `{"Token": ""}`)
		}
		a.revoke(web)

		a.putAs(web, "check/fail/service:fails", "") // the agent still has the token in its cache
		a.awaitHealthy(syncBound, "reaped", "stays")
		require.Contains(w, a.Get("/v1/health/checks/web"), "_stranded:fails")
		a.awaitHealthy(2*time.Minute+syncBound, "stays")
		w.Within(2*time.Minute, "the reaped instance is gone", func() bool {
			return !strings.Contains(a.Get("/v1/catalog/service/web"), "reaped")
		})
		a.awaitHealthy(syncBound, "stays")

		c.Servers[0].Stop()
		c.Servers[0].Start()
		w.Within(time.Minute, "a leader", func() bool { return a.Try("GET", "/v1/catalog/nodes", "").OK() })
		a.Put("/v1/agent/check/pass/service:fails", "")
		a.awaitHealthy(time.Minute, "fails", "stays")
	})
}

func TestParentsOfDottedNamesExistOnlyForTheirReaders(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		s := c.Servers[0]
		for _, name := range []string{"hidden.both", "seen.Both", "hidden.secret", "seen.x.deep"} {
			s.Put("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "10.0.0.5"}`, name))
			s.Must("POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Service": {"Service": "consul"}}`, name))
		}
		token := s.grant("dns", `node_prefix "seen" { policy = "read" } query_prefix "seen" { policy = "read" }`, "")
		for _, a := range []*Agent{s, c.Clients[0]} {
			a.run("acl", "set-agent-token", "dns", token.SecretID)
			for name, exists := range map[string]bool{"both": true, "deep": true, "x.deep": true, "secret": false, "eep": false} {
				for _, kind := range []string{"node", "query"} {
					want := map[bool]int{true: dns.RcodeSuccess, false: dns.RcodeNameError}[exists]
					require.Equal(w, want, a.lookup(name+"."+kind+".consul", dns.TypeA).Rcode, "%s.%s", name, kind)
				}
			}
		}
	})
}

func TestOnlyTheCommandRefusesAnUnusableAddress(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		for i, address := range []string{"10.0.0.5", "my_app", "2001:db8::1", "[2001:db8::1]", "/run/a.sock", "123456789012"} {
			a.run("services", "register", fmt.Sprint("-name=good", i), "-address="+address)
		}
		for _, address := range []string{"10.0.0.5:8080", "http://10.0.0.5", "10.0.0.256", "[::1]:80", "db:80"} {
			require.Nil(w, a.finding("service-address-invalid"))
			out, code := a.CLI("services", "register", "-name=web", "-address="+address)
			require.NotZero(w, code)
			require.Contains(w, out, "-port")
			a.Put("/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "Address": %q}`, address))
			require.Contains(w, a.finding("service-address-invalid").What, address)
			a.run("services", "register", "-name=web", "-address=10.0.0.5", "-port=8080")
		}
	})
}
