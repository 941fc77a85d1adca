//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog/health"
)

// registerAtRandom registers an instance with checks of its own and of its node. Its port tells it from all others.
func (a *Agent) registerAtRandom(r *rand.Rand) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	node, slot := r.IntN(4), r.IntN(3)
	id := fmt.Sprint("i", slot)
	checks := []map[string]string{}
	for range r.IntN(3) {
		c := map[string]string{"Name": "check", "CheckID": pick("a", "b", health.NodeMaintenance),
			"Status": pick("passing", "passing", "passing", "warning", "critical", "odd")}
		if r.IntN(3) > 0 {
			c["CheckID"], c["ServiceID"] = pick("a-", "b-", health.ServiceMaintenancePrefix)+id, pick(id, strings.ToUpper(id))
		}
		checks = append(checks, c)
	}
	list, err := json.Marshal(checks)
	require.NoError(a.w, err)
	a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":"n%d","Address":"10.9.0.%d","Checks":%s,
		"Service":{"ID":%q,"Service":%q,"Port":%d}}`, node, node+1, list, id, pick("web", "Web", "db", "api", "pay"),
		1+3*node+slot))
}

// agreesWithDNS compares all of an agent's verdicts with its DNS answers, and counts their statuses.
func (a *Agent) agreesWithDNS(seen map[health.Status]int) {
	w, sum := a.w, get[health.Summary](a, verdicts)
	counts := map[health.Status]int{}
	for _, s := range get[struct{ Services []*health.Service }](a, verdicts+"/services").Services {
		answer, err := a.DNS("tcp", s.Name+".service.consul.", dns.TypeSRV)
		require.NoError(w, err)
		var served, healthy []int
		for _, rr := range answer.Answer {
			served = append(served, int(rr.(*dns.SRV).Port))
		}
		one := get[struct {
			Service   *health.Service
			Instances []struct {
				Port    int
				Healthy bool
			}
		}](a, verdicts+"/service/"+s.Name)
		for _, i := range one.Instances {
			if i.Healthy {
				healthy = append(healthy, i.Port)
			}
		}
		require.ElementsMatch(w, served, healthy, s.Name)
		require.Len(w, served, s.Healthy, s.Name)
		require.Equal(w, len(served) == 0, s.Status == health.Down || s.Status == health.Maintenance, s.Name)
		require.Equal(w, s, one.Service)
		if s.Reason != nil {
			require.Contains(w, sum.Services, s)
		}
		counts[s.Status]++
		seen[s.Status]++
	}
	require.Equal(w, counts, sum.Counts.Services)
}

// On random catalogs, each agent's verdicts are what its DNS answers. One of the two has only_passing.
func TestVerdictIsThatOfDNS(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ClientConfig: "dns_config { only_passing = true }"})
		r, seen := rand.New(rand.NewPCG(47, 4)), map[health.Status]int{}
		for range 40 {
			c.Servers[0].Put("/v1/catalog/deregister", fmt.Sprintf(`{"Node":"n%d"}`, r.IntN(4)))
			for range 5 {
				c.Servers[0].registerAtRandom(r)
			}
			for _, a := range c.Agents() {
				a.agreesWithDNS(seen)
			}
		}
		require.Len(w, seen, 5, "all statuses but unknown occur: %v", seen)
	})
}

// Rules tell "web" from "Web", but DNS does not.
func TestVerdictMindsHiddenSpellings(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		for i, c := range [][2]string{{"web", "critical"}, {"Web", "passing"}} {
			a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":"n%d","Address":"10.9.0.1","Service":{"Service":%q},
				"Check":{"Name":"host","Status":%q}}`, i, c[0], c[1]))
		}
		a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":"web","Rules":%q}`,
			`node_prefix "" { policy = "read" } service "web" { policy = "read" }`))
		const grant = `{"Policies":[{"Name":"web"}]}`
		a.Put("/v1/acl/token/00000000-0000-0000-0000-000000000002", grant)
		token := a.create("/v1/acl/token", grant).SecretID
		paths := []string{verdicts, verdicts + "/services", verdicts + "/service/web"}
		for _, path := range paths {
			for _, secret := range []string{token, "anonymous"} {
				require.Contains(w, a.as(secret, "GET "+path, "").Body, `"Status":"unknown"`, path)
			}
		}
		a.Put("/v1/catalog/deregister", `{"Node":"n1"}`)
		for _, path := range paths {
			require.Contains(w, a.as(token, "GET "+path, "").Body, `"Status":"down"`, path)
		}
	})
}
