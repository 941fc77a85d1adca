//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestChangesReachTheCatalogWithoutTheAgentsToken(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Agent, aclRecord){
		"deleted":        (*Agent).revoke,
		"expired":        func(*Agent, aclRecord) { time.Sleep(10 * time.Minute) },
		"unknown":        func(a *Agent, _ aclRecord) { a.run("acl", "set-agent-token", "agent", "mistyped") },
		"policy removed": func(a *Agent, token aclRecord) { a.Must("DELETE", "/v1/acl/policy/"+token.ID, "") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
				own, web := a.grant("agent", nodeRules, `"ExpirationTTL": "10m", `), a.grant("web", serviceRules, "")
				a.run("acl", "set-agent-token", "agent", own.SecretID)
				for _, id := range []string{"stays", "fails", "leaves"} {
					a.registerWeb(web, id, "1h")
				}
				a.awaitHealthy(syncBound, "fails", "leaves", "stays")
				require.Empty(w, a.deniedTokens())

				end(a, own)
				a.awaitGauge(1, "agent.sync.denied", "agent")
				a.registerWeb(web, "new", "1h")
				a.putAs(web, "check/fail/service:fails", "")
				a.awaitHealthy(syncBound, "leaves", "new", "stays")
				a.putAs(web, "service/deregister/leaves", "")
				a.awaitHealthy(syncBound, "new", "stays")
				require.Regexp(w, `blocked by ACLs.*token=agent`, a.Log())
				require.NotContains(w, a.Log(), own.SecretID)

				advice := a.deniedTokens()
				require.Contains(w, advice, "c1 cannot use the agent token to sync its node")
				require.Contains(w, advice, "acl token create -node-identity=NODE:DATACENTER")
				require.Contains(w, advice, "acl set-agent-token ROLE SECRET")
				require.NoError(w, json.Unmarshal([]byte(a.run("acl", "token", "create", "-node-identity=c1:dc1",
					"-format=json")), &own))
				a.run("acl", "set-agent-token", "agent", own.SecretID)
				a.awaitGauge(0, "agent.sync.denied", "agent")
				require.Empty(w, a.deniedTokens())
				a.awaitHealthy(syncBound, "new", "stays")
			})
		})
	}
}

// An agent token that may write the service keeps its status up to date. One that may only write the node withdraws it.
func TestFailingInstanceWhoseTokenIsGone(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]string{"marked": nodeRules + serviceRules, "withdrawn": nodeRules} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
				a.run("acl", "set-agent-token", "agent", a.grant("agent", rules, "").SecretID)
				a.Put("/v1/agent/token/config_file_service_registration", `{"Token": ""}`)
				old, other := a.grant("old", serviceRules, ""), a.grant("other", serviceRules, "")
				const definition = `{"Name": "web", "ID": "fails", "Port": 80, "Check": {"TTL": "20s", "Status": "passing"},
					"Connect": {"SidecarService": {"Check": {"AliasService": "fails"}}}}`
				a.putAs(old, "service/register", definition)
				a.registerWeb(old, "stays", "1h")
				a.registerWeb(other, "other", "1h")
				a.awaitHealthy(syncBound, "fails", "other", "stays")
				a.awaitLen("/v1/health/connect/web?passing", 1)
				a.revoke(old)

				// The agent still has the token in its cache.
				a.registerWeb(old, "late", "1h")
				a.awaitHealthy(20*time.Second+syncBound, "other", "stays")
				require.Equal(w, "[]", strings.TrimSpace(a.Get("/v1/health/connect/web?passing")))
				require.Equal(w, name == "marked", strings.Contains(a.Get("/v1/catalog/service/web"), `"fails"`))
				a.putAs(old, "service/deregister/late", "")
				a.awaitGauge(2, "agent.sync.denied", "service")
				require.Regexp(w, `blocked by ACLs.*service:fails token=service`, a.Log())

				advice := a.deniedTokens()
				require.Contains(w, advice, `c1 cannot use the service token to sync the service "fails" (ACL not found)`)
				require.Contains(w, advice, "acl token create -service-identity=NAME")
				require.Contains(w, advice, "services register -token=SECRET FILE")
				require.NotContains(w, a.Log()+advice, old.SecretID)
				var fresh aclRecord
				require.NoError(w, json.Unmarshal([]byte(a.run("acl", "token", "create", "-service-identity=web",
					"-format=json")), &fresh))
				file := filepath.Join(w.TempDir(), "web.json")
				require.NoError(w, os.WriteFile(file, []byte(`{"Service": `+definition+`}`), 0o600))
				a.run("services", "register", "-token="+fresh.SecretID, file)
				a.putAs(fresh, "check/pass/service:fails", "")
				a.awaitHealthy(syncBound, "fails", "other", "stays")
				require.Empty(w, a.deniedTokens())
				a.awaitLen("/v1/health/connect/web?passing", 1)
			})
		})
	}
}

// Services and checks of the configuration have the agent's token for them, and the doctor's remedy replaces it.
func TestConfiguredServiceWhoseTokenIsGone(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const role = "config_file_service_registration"
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, ClientConfig: `service { name = "web", port = 80,
			check { ttl = "1m", status = "passing" } }`}).Clients[0]
		files := a.grant("files", serviceRules, "")
		a.run("acl", "set-agent-token", "agent", a.grant("agent", nodeRules, "").SecretID)
		a.run("acl", "set-agent-token", role, files.SecretID)
		a.awaitHealthy(syncBound, "web")
		a.revoke(files)
		a.awaitHealthy(time.Minute + syncBound)
		require.Contains(w, a.deniedTokens(), "c1 cannot use the "+role+` token to sync the service "web"`)
		a.run("acl", "set-agent-token", role, a.grant("new", serviceRules, "").SecretID)
		a.awaitLen("/v1/catalog/service/web", 1)
		require.Empty(w, a.deniedTokens())
	})
}

// The agent writes its clients' changes. Their records name the client's token or none, but never another one.
func TestHistoryNamesTheCallerAtAnAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, a := w.recording(Spec{ACL: true})
		const rules = nodeRules + serviceRules
		names := map[string]string{"": "nobody"}
		token := func(name string) aclRecord {
			made := a.grant(name, rules, "")
			names[made.AccessorID] = name
			return made
		}
		own, owner, deploy := token("agent"), token("owner"), token("deploy")
		a.run("acl", "set-agent-token", "agent", own.SecretID)
		var seen uint64
		authors := func() (all []string) {
			time.Sleep(syncBound)
			records := get[[]catalog.HistoryRecord](c.Servers[0], "/v1/history?node=c1")
			for _, r := range records {
				if r.Index > seen {
					all = append(all, strings.TrimSpace(names[r.Accessor]+" "+r.Address))
				}
			}
			seen = records[len(records)-1].Index
			slices.Sort(all)
			return slices.Compact(all)
		}
		a.registerWeb(owner, "web", "1h")
		authors()
		for _, request := range [][2]string{{"check/fail/service:web"}, {"check/warn/service:web"},
			{"check/update/service:web", `{"Status": "passing"}`}, {"service/maintenance/web?enable=true"},
			{"service/maintenance/web?enable=false"}, {"maintenance?enable=true"}, {"maintenance?enable=false"},
			{"check/register", `{"Name": "extra", "ServiceID": "web", "TTL": "1h"}`}, {"check/deregister/extra"},
			{"check/fail/service:web"}, {"service/register?replace-existing-checks", `{"Name": "web", "Port": 81,
				"Connect": {"SidecarService": {"Check": {"TTL": "1h"}}}}`}, {"service/deregister/web"}} {
			a.putAs(deploy, request[0], request[1])
			require.Equal(w, []string{"deploy 127.0.0.1"}, authors(), request[0])
		}

		a.registerWeb(owner, "web", "7s")
		require.Equal(w, []string{"owner 127.0.0.1"}, authors())
		require.Equal(w, []string{"nobody"}, authors(), "the TTL has expired")
		a.putAs(deploy, "check/fail/service:web", "") // the agent now has the token in its cache
		a.revoke(deploy)
		a.putAs(deploy, "service/deregister/web", "")
		require.Equal(w, []string{"nobody 127.0.0.1"}, authors())
		require.Empty(w, a.changes("kind=service&accessor="+own.AccessorID))
		require.Contains(w, a.changes("kind=service&accessor="+deploy.AccessorID), "service delete by c1 127.0.0.1")
	})
}

// A secondary datacenter asks the primary about tokens, and learns of their end only from there.
func TestTokensEndInASecondaryDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, ACL: true, Prefix: "a-"})
		a := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Clients: 1, ACL: true, Primary: primary}).Clients[0]
		one := primary.Servers[0]
		own := one.grant("agent", nodeRules, "")
		old, web := one.grant("old", serviceRules, ""), one.grant("web", serviceRules, "")
		a.awaitText("/v1/acl/policies", `"web"`, true)
		a.Put("/v1/agent/token/config_file_service_registration", `{"Token": ""}`)
		a.run("acl", "set-agent-token", "agent", own.SecretID)
		a.registerWeb(old, "old", "2m")
		a.registerWeb(web, "valid", "1h")
		a.awaitHealthy(syncBound, "old", "valid")
		one.revoke(old)
		a.awaitHealthy(2*time.Minute+syncBound, "valid")
		one.revoke(own)
		a.awaitGauge(1, "agent.sync.denied", "agent")
		a.putAs(web, "check/fail/service:valid", "")
		a.awaitHealthy(syncBound)
	})
}

// The doctor's remedy also covers a service in the configuration, and a separate check.
func TestOwnTokensOfFilesAndChecksAreReplaced(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		base := slices.Clone(a.Config)
		deploy := func(token aclRecord) {
			a.Config = append(slices.Clone(base), fmt.Sprintf(`service { name = "web", port = 80, token = %q,
				check { ttl = "10s", status = "passing" } }`, token.SecretID))
			a.run("reload")
			a.putAs(token, "check/register", `{"Name": "disk", "TTL": "10s", "Status": "passing"}`)
		}
		old := a.grant("old", nodeRules+serviceRules, "")
		deploy(old)
		a.awaitHealthy(syncBound, "web")
		a.revoke(old)
		a.awaitGauge(1, "agent.sync.denied", "check")
		a.awaitHealthy(syncBound)
		advice := a.deniedTokens()
		require.Contains(w, advice, `the service token to sync the service "web"`)
		require.Contains(w, advice, `the check token to sync the check "disk"`)
		deploy(a.grant("new", nodeRules+serviceRules, ""))
		require.Empty(w, a.deniedTokens())
	})
}
