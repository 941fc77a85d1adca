package agenttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/catalog"
)

// lastRecord returns the newest record that a query selects, with all that it can have.
func (a *Agent) lastRecord(query string) catalog.HistoryRecord {
	a.w.Helper()
	records := get[[]catalog.HistoryRecord](a, "/v1/history?diff&authors&limit=1&"+query)
	require.NotEmpty(a.w, records, query)
	return records[len(records)-1]
}

type undoResponse struct {
	Index uint64
	catalog.Undone
}

func (a *Agent) tryUndo(index uint64, headers ...string) (r Response, done undoResponse) {
	a.w.Helper()
	if r = a.Do(time.Minute, "PUT", "/v1/history/undo", fmt.Sprintf(`{"Index":%d}`, index), headers...); r.OK() {
		require.NoError(a.w, json.Unmarshal([]byte(r.Body), &done))
	}
	return r, done
}

func (a *Agent) mustUndo(index uint64, headers ...string) undoResponse {
	a.w.Helper()
	r, done := a.tryUndo(index, headers...)
	require.True(a.w, r.OK(), r.Body)
	return done
}

func (a *Agent) writesWith(secret string) bool {
	return a.Do(time.Minute, "PUT", "/v1/kv/k", "v", "X-Consul-Token", secret).OK()
}

const writerPolicy = `{"Name":"writer","Rules":"key_prefix \"\" { policy = \"write\" }"}`

func TestAnUndoMakesTokensWorkAgain(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		policy := a.create("/v1/acl/policy", writerPolicy).ID
		role := a.create("/v1/acl/role", `{"Name":"writers","Policies":[{"Name":"writer"}]}`).ID
		direct := a.create("/v1/acl/token", `{"Policies":[{"Name":"writer"}]}`)
		member := a.create("/v1/acl/token", `{"Roles":[{"Name":"writers"}]}`)
		edited := a.create("/v1/acl/token", `{"Policies":[{"Name":"writer"}]}`)
		a.Must("DELETE", "/v1/acl/role/"+role, "")
		a.Must("DELETE", "/v1/acl/policy/"+policy, "")
		a.Put("/v1/acl/token/"+edited.AccessorID, `{"Description":"edited"}`)
		ofRole, ofPolicy := a.lastRecord("kind=role").Index, a.lastRecord("kind=policy").Index

		r, _ := a.tryUndo(ofRole)
		require.Equal(w, http.StatusConflict, r.Status)
		require.Contains(w, r.Body, fmt.Sprintf("Undo index %d first", ofPolicy))
		key := []string{"Idempotency-Key", "one"}
		dry := a.Do(time.Minute, "PUT", "/v1/history/undo", fmt.Sprintf(`{"Index":%d,"DryRun":true}`, ofPolicy), key...)
		require.Contains(w, dry.Body, "key_prefix")
		require.NotContains(w, dry.Body, `"Index"`)
		require.False(w, a.writesWith(direct.SecretID))

		done := a.mustUndo(ofPolicy, key...)
		require.Equal(w, catalog.Undone{Kind: "policy", Name: "writer", ID: policy, Op: "create", UnlinkedCount: 1,
			Unlinked: []catalog.Unlinked{{Kind: "token", ID: edited.AccessorID, Name: "edited"}}}, done.Undone)
		require.Equal(w, done, a.mustUndo(ofPolicy, key...), "a retry gets the first result")
		r, _ = a.tryUndo(ofPolicy)
		require.Equal(w, http.StatusPreconditionFailed, r.Status)
		a.mustUndo(ofRole)
		require.Equal(w, []bool{true, true, false},
			[]bool{a.writesWith(direct.SecretID), a.writesWith(member.SecretID), a.writesWith(edited.SecretID)})

		a.Put("/v1/snapshot", a.Get("/v1/snapshot"))
		r, _ = a.tryUndo(done.Index)
		require.Equal(w, http.StatusGone, r.Status, r.Body)
		require.Equal(w, "unknown", a.lastRecord("kind=policy").NewOmitted)
		a.Put("/v1/kv/k", "after")
		require.NotNil(w, a.lastRecord("kind=key").New)
	})
}

func TestASecondaryUndoesNoReplica(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, ACL: true})
		far := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, Primary: c}).Servers[0]
		policy := far.create("/v1/acl/policy", writerPolicy).ID
		far.awaitLen("/v1/history?name=writer", 1)
		local := far.create("/v1/acl/token", `{"Local":true,"Policies":[{"Name":"writer"}]}`)
		far.Must("DELETE", "/v1/acl/policy/"+policy, "")
		far.awaitLen("/v1/history?name=writer", 2)
		r, _ := far.tryUndo(far.lastRecord("kind=policy").Index)
		require.Equal(w, http.StatusBadRequest, r.Status)
		require.Contains(w, r.Body, "'history -datacenter=dc1 -kind=policy'")
		require.False(w, far.writesWith(local.SecretID))
		require.Contains(w, far.run("history", "-datacenter=dc1", "-kind=policy"), "writer")
		far.Put("/v1/history/undo?dc=dc1", fmt.Sprintf(`{"Index":%d}`, far.lastRecord("kind=policy&dc=dc1").Index))
		w.await("the policy in the secondary", func() bool { return far.writesWith(local.SecretID) })

		far.Put("/v1/config", `{"Kind":"exported-services","Name":"default"}`)
		require.Equal(w, "delete", far.mustUndo(far.lastRecord("kind=entry").Index).Op, "its exports are its own")
	})
}

func TestRecordsNameADeletedToken(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		a.Put("/v1/acl/policy", writerPolicy)
		a.Put("/v1/acl/policy", `{"Name":"operator","Rules":"operator = \"read\""}`)
		const token = `{"AccessorID":"a19707cd-%d000-4000-8000-000000000000","Description":%q,
			"Policies":[{"Name":"writer"},{"Name":"operator"}]}`
		job := a.create("/v1/acl/token", fmt.Sprintf(token, 1, "the job"))
		require.True(w, a.writesWith(job.SecretID))
		require.Equal(w, "the job", a.lastRecord("accessor=A19707CD").Author)
		a.Must("DELETE", "/v1/acl/token/"+job.AccessorID, "")
		require.Equal(w, "the job", a.lastRecord("accessor=a19707cd").Author)

		a.Token = a.create("/v1/acl/token", fmt.Sprintf(token, 2, "another")).SecretID
		r := a.lastRecord("accessor=a19707cd-1")
		require.Equal(w, []string{job.AccessorID, ""}, []string{r.Accessor, r.Author}, "a description needs acl:read")
		for prefix, says := range map[string]string{"a19707cd": "several", "a197": "at least", "b19707cd": "no known"} {
			refused := a.Try("GET", "/v1/history?accessor="+prefix, "")
			require.Equal(w, http.StatusBadRequest, refused.Status)
			require.Contains(w, refused.Body, says)
		}
	})
}

func TestADeregistrationHasItsDefinition(t *testing.T) {
	busy.Excuse(t, "it takes the newest change for its own")
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.Put("/v1/agent/service/register", `{"Name":"pay","Port":80,"Tags":["v1"],"Meta":{"a":"b"},"Address":"192.0.2.1",
			"Weights":{"Passing":3,"Warning":2},"Check":{"TTL":"1h","Status":"passing"},"Connect":{"SidecarService":{
			"Check":{"TTL":"1h"},"Proxy":{"Config":{"a":1},"Upstreams":[{"DestinationName":"db","LocalBindPort":1}]}}}}`)
		a.Put("/v1/agent/service/deregister/pay", "")
		for _, name := range []string{"pay", "pay-sidecar-proxy"} {
			a.awaitLen("/v1/history?kind=service&name="+name, 2)
			deleted := a.lastRecord("kind=service&name=" + name)
			require.Empty(w, deleted.Registration.MissingChecks, name)
			require.Contains(w, string(deleted.Registration.Definition), `"TTL":"1h0m0s"`)
			file := filepath.Join(w.TempDir(), "service.json")
			require.NoError(w, os.WriteFile(file, fmt.Appendf(nil, `{"Service":%s}`, deleted.Registration.Definition), 0o600))
			a.run("services", "register", file)
			a.Put("/v1/agent/service/register", string(deleted.Registration.Definition))
			require.Equal(w, withoutIndexes(string(deleted.Old)),
				withoutIndexes(string(a.lastRecord("kind=service&name="+name).New)))
		}

		a.Put("/v1/catalog/register", `{"Node":"far","Address":"192.0.2.2","NodeMeta":{"a":"b"},"Service":{"Service":"db"},
			"Checks":[{"CheckID":"host","Status":"passing","Definition":{"TCP":"127.0.0.1:22","Interval":"1m"}},
			{"CheckID":"up","ServiceID":"db","Definition":{"HTTP":"http://127.0.0.1:1/","Interval":"1h"}}]}`)
		a.Put("/v1/catalog/deregister", `{"Node":"far"}`)
		a.Put("/v1/catalog/register", string(a.lastRecord("kind=node").Registration.Definition))
		require.Regexp(w, `"host".*"passing".*127.0.0.1:22`, a.Get("/v1/health/node/far"))
		a.Put("/v1/agent/service/register", string(a.lastRecord("kind=service").Registration.Definition))
		require.Regexp(w, `"CheckID":"up".*"Type":"http"`, a.Get("/v1/agent/checks"))
	})
}

func TestALimitThatRefusesItsUndoNamesTheWayOut(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		for kind, rates := range map[string]string{"rate-limit": `"Config":{"Priority":true,"WriteRate":%v}`,
			"control-plane-request-limit": `"Mode":"enforcing","WriteRate":%v`} {
			limit := func(rate float64) { a.writeEntry(fmt.Sprintf(`{"Kind":%q,"Name":"global",`+rates+`}`, kind, rate)) }
			remove := func() { a.run("config", "delete", "-kind", kind, "-name", "global") }
			for _, remedy := range []func(){func() { limit(1000) }, remove} {
				limit(0.0001)
				index := a.lastRecord("kind=entry").Index
				w.await("the limit", func() bool { return !a.writesWith("") })
				r, _ := a.tryUndo(index)
				require.Contains(w, r.Body, "'config write' or 'config delete'", kind)
				remedy()
				w.await("the end of the limit", func() bool { return a.writesWith("") })
			}
		}
	})
}

func TestUndoTakesBackWritesOfKeys(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		for _, key := range []string{"t/k", "t/kk", "t/é", "t/è"} {
			a.Put("/v1/kv/"+key, "old")
		}
		values := func() string { return a.run("kv", "get", "-recurse", "t/") }
		before := values()
		for _, write := range [][3]string{{"PUT", "/v1/kv/t/k", "new"}, {"DELETE", "/v1/kv/t/k?recurse"}, {"PUT", "/v1/kv/t/k2"},
			{"PUT", "/v1/txn", `[{"KV":{"Verb":"set","Key":"t/é"}},{"KV":{"Verb":"delete","Key":"t/è"}}]`}} {
			a.Must(write[0], write[1], write[2])
			index, written := a.Must("GET", "/v1/kv/t/?keys", "").Index(), values()
			a.run("history", "undo", "-dry-run", index)
			require.Equal(w, written, values())
			a.run("history", "undo", index)
			require.Equal(w, before, values(), write[1])
			require.Contains(w, a.refuses("history", "undo", index), "changed again")
		}
	})
}
