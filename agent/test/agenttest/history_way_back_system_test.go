//go:build system

package agenttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// sendBodies sends the bodies that an output has for the catalog, in their order.
func (a *Agent) sendBodies(output string) {
	for _, text := range strings.Split(output, "PUT /v1/catalog/register:\n")[1:] {
		var body json.RawMessage
		require.NoError(a.w, json.NewDecoder(strings.NewReader(text)).Decode(&body))
		a.Put("/v1/catalog/register", string(body))
	}
}

func TestServicesWithoutAnAgentAreRegisteredAgain(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		a.Put("/v1/catalog/register", `{"Node":"x","Address":"192.0.2.9","NodeMeta":{"a":"b"},
			"Service":{"Service":"db","ID":"db-1","Port":5,"Tags":["v1"],"Meta":{"c":"d"}},
			"Checks":[{"CheckID":"plain","ServiceID":"db-1","Status":"warning"},{"CheckID":"probe",
			"ServiceID":"db-1","Status":"passing","Definition":{"TCP":"127.0.0.1:1","Interval":"1h"}}]}`)
		state := func() []any {
			all := get[[]struct {
				Node, Service struct {
					ID, Node, Service, Address string
					Port                       int
					Tags, Meta                 any
				}
				Checks []struct{ CheckID, ServiceID, Status, Notes, Definition any }
			}](a, "/v1/health/service/db")
			require.Len(w, all, 1)
			return []any{all[0].Node, all[0].Service, all[0].Checks}
		}
		before := state()

		a.Put("/v1/catalog/deregister", `{"Node":"x","ServiceID":"db-1"}`)
		first := a.lastIndex("-kind=service")
		shown := a.run("history", "show", first)
		require.NotRegexp(w, "at the agent|LACKS", shown)
		require.Contains(w, a.run("history", "show", "-definition", first), "The node x has no agent")
		a.sendBodies(shown)
		require.Equal(w, before, state())

		a.Put("/v1/catalog/deregister", `{"Node":"x"}`)
		require.Regexp(w, `node +x +delete`, a.runAfter(a.run("history", "show", first), "This finds its record:"))
		shown = a.run("history", "show", a.lastIndex("-kind=node"))
		require.Contains(w, shown, "at the agent of the node x, if it has one")
		a.sendBodies(shown)
		require.Equal(w, before, state())

		a.run("services", "register", "-name=own")
		a.run("services", "deregister", "-id=own")
		require.NotContains(w, a.run("history", "show", a.lastIndex("-kind=service")), "/v1/catalog/register")
	})
}

func TestRecordsNameTheirLinks(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		policy := a.create("/v1/acl/policy", `{"Name":"former"}`).ID
		role := a.create("/v1/acl/role", `{"Name":"team","Policies":[{"Name":"former"}]}`).ID
		a.create("/v1/acl/token", `{"Policies":[{"Name":"former"}],"Roles":[{"Name":"team"}]}`)
		a.Put("/v1/acl/policy/"+policy, `{"Name":"present"}`)
		shown := func(kind string) string { return string(a.lastRecord("kind=" + kind).New) }
		require.Contains(w, shown("token"), `"Roles":[{"ID":"`+role+`","Name":"team"}]`)
		for _, kind := range []string{"role", "token"} {
			require.Contains(w, shown(kind), `"Policies":[{"ID":"`+policy+`","Name":"present"}]`)
		}
		a.Must("DELETE", "/v1/acl/policy/"+policy, "")
		for _, kind := range []string{"role", "token"} {
			require.Contains(w, shown(kind), `"Policies":[{"ID":"`+policy+`"}]`)
		}
	})
}

func TestARenamedInstanceHidesItsFormerOutput(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		a.Put("/v1/acl/policy", `{"Name":"pub",
			"Rules":"service \"pub\" { policy = \"write\" }\nnode \"e\" { policy = \"read\" }"}`)
		reader := a.create("/v1/acl/token", `{"Policies":[{"Name":"pub"}]}`).SecretID
		for _, step := range [][]any{{"priv", "critical", "hidden"}, {"pub", "passing", "open"}, {"pub", "warning", ""}} {
			a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":"e","Address":"192.0.2.9","Service":{"ID":"i","Service":%q},
				"Check":{"CheckID":"c","ServiceID":"i","Status":%q,"Output":%q}}`, step...))
		}
		seen := a.as(reader, "GET /v1/history?diff", "").Body
		require.NotContains(w, seen, "hidden")
		require.Contains(w, seen, `"Old":{"Status":"passing","Output":"open"}`)
		require.Contains(w, a.Get("/v1/history?service=pub"), "hidden", "for those who may read both")
	})
}

func TestShowOffersOnlyWhatWorks(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		a.Put("/v1/txn", `[{"KV":{"Verb":"set","Key":"k","Value":"MQ=="}},{"KV":{"Verb":"set","Key":"k","Value":"Mg=="}}]`)
		shown := a.run("history", "show", a.lastIndex("-kind=key"))
		require.Equal(w, 1, strings.Count(shown, toUndo))
		a.runAfter(shown, toUndo)
		require.Equal(w, http.StatusNotFound, a.Try("GET", "/v1/kv/k", "").Status)

		a.writeEntry(`{"Kind":"jwt-provider","Name":"j","JSONWebKeySet":{"Local":{"Filename":"keys.json"}}}`)
		a.writeEntry(`{"Kind":"service-intentions","Name":"web","Sources":[{"Name":"a","Action":"allow"}],
			"JWT":{"Providers":[{"Name":"j"}]}}`)
		a.Must("DELETE", "/v1/config/service-intentions/web", "")
		index := a.lastIndex("-kind=entry")
		a.Must("DELETE", "/v1/config/jwt-provider/j", "")
		require.Contains(w, a.refuses("history", "undo", index), "1 error occurred: Referenced JWT Provider")
		require.Contains(w, a.run("history", "show", index), toUndo, "the provider may come back")

		a.writeEntry(`{"Kind":"service-defaults","Name":"web"}`)
		index = a.lastIndex("-kind=entry")
		a.Put("/v1/snapshot", a.Get("/v1/snapshot"))
		shown = a.run("history", "show", index)
		require.Contains(w, shown, "An undo would be refused: A snapshot was restored")
		require.NotContains(w, shown, toUndo)
	})
}

func TestAPurgeFindsARenamedSubject(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		for _, kind := range []string{"policy", "role"} {
			id := a.create("/v1/acl/"+kind, `{"Name":"a1","Description":"leaked"}`).ID
			a.Put("/v1/acl/"+kind+"/"+id, `{"Name":"a2"}`)
			out := a.runAfter(a.run("history", "purge", "-kind="+kind, "a1"), "of that name, run:")
			require.Contains(w, out, "Purged 1 old value")
			require.NotContains(w, a.Get("/v1/history?diff"), "leaked")
			require.NotContains(w, a.run("history", "purge", "-kind="+kind, "a1"), "renamed")
		}
		a.Put("/v1/acl/policy", `{"Name":"operator","Rules":"operator = \"write\""}`)
		a.Token = a.create("/v1/acl/token", `{"Policies":[{"Name":"operator"}]}`).SecretID
		require.Contains(w, a.run("history", "purge", "-kind=policy", "a1"), "needs acl:read")
	})
}

func TestAStoppedImportCountsItsKeys(t *testing.T) {
	busy.Excuse(t, "it compares the list of all keys")
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		const data = `[{"key":"a","value":"MQ=="},{"key":"b","value":%q},{"key":"c","value":"MQ=="}]`
		require.Regexp(w, `413.*\n.*written 1 of 3 keys`,
			a.refuses("kv", "import", fmt.Sprintf(data, strings.Repeat("AAAA", 200_000))))
		a.run("kv", "import", fmt.Sprintf(data, "AAAA"))
		require.Len(w, get[[]string](a, "/v1/kv/?keys"), 3)
	})
}
