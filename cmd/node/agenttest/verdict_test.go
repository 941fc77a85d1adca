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

const verdicts = "/v1/internal/ui/health"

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
