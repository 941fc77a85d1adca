package agenttest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// syncBound is how long a change at an agent may take to reach the catalog, whatever happens to other tokens.
const syncBound = 5 * time.Second

// grant creates a token with a policy of its own. The ID of the result is the policy's.
func (a *Agent) grant(name, rules, more string) aclRecord {
	a.w.Helper()
	policy := a.create("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	token := a.create("/v1/acl/token", fmt.Sprintf(`{%s"Policies": [{"Name": %q}]}`, more, name))
	token.ID = policy.ID
	return token
}

const (
	nodeRules    = `node "c1" { policy = "write" } service_prefix "" { policy = "read" } `
	serviceRules = `service_prefix "web" { policy = "write" } `
)

func (a *Agent) revoke(token aclRecord) { a.Must("DELETE", "/v1/acl/token/"+token.AccessorID, "") }

// putAs is Put with another token.
func (a *Agent) putAs(token aclRecord, path, body string) {
	a.w.Helper()
	r := a.as(token.SecretID, "PUT /v1/agent/"+path, body)
	require.True(a.w, r.OK(), "%s: %s", path, r.Body)
}

func (a *Agent) registerWeb(token aclRecord, id, ttl string) {
	a.w.Helper()
	a.putAs(token, "service/register", fmt.Sprintf(`{"Name": "web", "ID": %q, "Port": 80,
		"Check": {"TTL": %q, "Status": "passing"}}`, id, ttl))
}

// awaitHealthy waits until these are the healthy instances of web, over HTTP and DNS.
func (a *Agent) awaitHealthy(limit time.Duration, want ...string) {
	a.w.Helper()
	a.w.Within(limit, fmt.Sprint("the healthy instances ", want), func() bool {
		var ids []string
		for _, e := range get[[]struct{ Service struct{ ID string } }](a, "/v1/health/service/web?passing") {
			ids = append(ids, e.Service.ID)
		}
		slices.Sort(ids)
		return slices.Equal(ids, want) && len(a.lookup("web.service.consul", dns.TypeA).Answer) == min(1, len(want))
	})
}

// deniedTokens are the doctor's findings about tokens that the agent syncs with, with their remedies.
func (a *Agent) deniedTokens() (text string) {
	out, _ := a.CLI("doctor", "-json", "-token="+RootToken)
	var found []struct{ Name, What, Remedy string }
	require.NoError(a.w, json.Unmarshal([]byte(out), &found), out)
	for _, f := range found {
		if strings.HasSuffix(f.Name, "-token-denied") {
			text += f.What + " " + f.Remedy + "\n"
		}
	}
	return text
}

// Without its token an agent cannot compare. It still repairs the catalog, and leaves the tags of others alone.
func TestAntiEntropyWithoutTheAgentsToken(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		a, server := c.Clients[0], c.Servers[0]
		web := a.grant("web", serviceRules, "")
		a.registerWeb(web, "lost", "1h")
		a.putAs(web, "service/register", `{"Name": "web-db", "EnableTagOverride": true}`)
		a.run("acl", "set-agent-token", "agent", "mistyped")
		a.awaitGauge(1, "agent.sync.denied", "agent")
		server.Put("/v1/catalog/register", `{"Node": "c1", "SkipNodeUpdate": true,
			"Service": {"Service": "web-db", "Tags": ["primary"], "EnableTagOverride": true}}`)
		server.Put("/v1/catalog/deregister", `{"Node": "c1", "ServiceID": "lost"}`)
		a.awaitHealthy(90*time.Second, "lost")
		require.Contains(w, a.Get("/v1/catalog/service/web-db"), "primary")

		a.Stop()
		a.Config = append(a.Config, `acl { tokens { agent = "mistyped" } }`)
		a.Start()
		a.awaitHealthy(time.Minute, "lost")
		a.putAs(web, "check/fail/service:lost", "")
		a.awaitHealthy(syncBound)
		require.Contains(w, a.deniedTokens(), "agent token")
	})
}
