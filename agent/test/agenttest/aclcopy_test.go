package agenttest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

const unknownToken = "dddddddd-0000-4000-8000-00000000000d"

// as makes a request, such as "GET /v1/kv/a", with a token.
func (a *Agent) as(token, request, body string) Response {
	method, path, _ := strings.Cut(request, " ")
	return a.Do(time.Minute, method, path, body, "X-Consul-Token", token)
}

// awaitText waits until the body of a GET has a text, or lacks it.
func (a *Agent) awaitText(path, text string, there bool) {
	a.w.Helper()
	a.w.await(fmt.Sprintf("%q in %s at %s: %v", text, path, a.Name, there), func() bool {
		r := a.Try("GET", path, "")
		return r.OK() && strings.Contains(r.Body, text) == there
	})
}

type aclRecord struct{ ID, AccessorID, SecretID string }

func (a *Agent) create(path, body string) (made aclRecord) {
	a.w.Helper()
	require.NoError(a.w, json.Unmarshal([]byte(a.Put(path, body)), &made))
	return made
}

// The second datacenter has the policies and tokens of the first one, and writes them there.
func TestACLsOfTwoDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		one := primary.Servers[0]
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, ACL: true, Primary: primary}).Servers[0]
		two.awaitText("/v1/acl/policies", "global-management", true) // with a token that came from dc1
		policy := two.create("/v1/acl/policy", `{"Name":"from-two","Rules":"key \"a\" { policy = \"write\" }"}`)
		one.awaitText("/v1/acl/policies", "from-two", true)
		two.awaitText("/v1/acl/policies", "from-two", true)
		local := two.create("/v1/acl/token", `{"Description":"local-token","Local":true,"Policies":[{"Name":"from-two"}]}`)
		global := two.create("/v1/acl/token", `{"Description":"global-token","Policies":[{"Name":"from-two"}]}`)
		one.awaitText("/v1/acl/tokens", "global-token", true)
		two.awaitText("/v1/acl/tokens", "global-token", true)
		two.awaitText("/v1/acl/tokens", "local-token", true)
		one.awaitText("/v1/acl/tokens", "local-token", false)
		otherDatacenterDecides(w, one, two, global, local)
		asksForTokens(w, one, w.Cluster(Spec{Datacenter: "dc3", Prefix: "dc3-", Servers: 1, ACL: true, Primary: primary,
			Config: "acl { enable_token_replication = false }"}).Servers[0])
		replicatesEntries(one, two)

		for a, path := range map[*Agent]string{two: "/v1/acl/bootstrap", one: "/v1/acl/bootstrap?dc=dc2"} {
			r := a.as("", "PUT "+path, "")
			require.Equal(w, 403, r.Status, r.Body)
			require.Contains(w, r.Body, `"dc2" is a secondary datacenter`)
		}
		two.Must("DELETE", "/v1/acl/token/"+global.AccessorID, "")
		two.Must("DELETE", "/v1/acl/token/"+local.AccessorID, "")
		two.Must("DELETE", "/v1/acl/policy/"+policy.ID, "")
		for _, a := range []*Agent{one, two} {
			a.awaitText("/v1/acl/tokens", "-token", false)
			a.awaitText("/v1/acl/policies", "from-two", false)
		}
	})
}

// replicatesEntries: configuration entries and intentions, too, are written in the primary datacenter.
func replicatesEntries(one, two *Agent) {
	two.Put("/v1/config", `{"Kind":"service-defaults","Name":"entry-of-two","Protocol":"http"}`)
	for range 2 { // the second time there is an entry to change
		two.Put("/v1/connect/intentions/exact?source=a&destination=intention-of-two", `{"Action":"allow"}`)
	}
	for _, a := range []*Agent{one, two} {
		a.awaitText("/v1/config/service-defaults", "entry-of-two", true)
		a.awaitText("/v1/connect/intentions", "intention-of-two", true)
	}
	// Each datacenter has its own exports. Replication neither replaces nor removes them.
	export := func(query, service string) {
		two.Put("/v1/config"+query, `{"Kind":"exported-services","Name":"default",
			"Services":[{"Name":"`+service+`","Consumers":[{"Peer":"partner"}]}]}`)
	}
	export("", "export-of-two")
	one.Put("/v1/config", `{"Kind":"service-defaults","Name":"entry-of-one"}`)
	two.awaitText("/v1/config/service-defaults", "entry-of-one", true)
	export("?dc=dc1", "export-of-one")
	two.Must("DELETE", "/v1/config/service-defaults/entry-of-two", "")
	two.awaitText("/v1/config/service-defaults", "entry-of-two", false)
	one.awaitText("/v1/config/exported-services", "export-of-one", true)
	two.awaitText("/v1/config/exported-services", "export-of-two", true)
	one.Must("DELETE", "/v1/config/exported-services/default?dc=dc2", "")
	two.awaitText("/v1/config/exported-services", "export-of", false)
	one.awaitText("/v1/config/exported-services", "export-of-one", true)
}

// otherDatacenterDecides what a token may do there. Both tokens may use the key "a", but the second is not known there.
func otherDatacenterDecides(w *World, one, two *Agent, globalToken, localToken aclRecord) {
	global := get[aclRecord](two, "/v1/acl/token/"+globalToken.AccessorID).SecretID
	local := get[aclRecord](two, "/v1/acl/token/"+localToken.AccessorID).SecretID
	one.Put("/v1/kv/a", "in dc1")
	one.Put("/v1/kv/b", "in dc1")
	for _, test := range []struct {
		token, request string
		status         int
	}{
		{global, "GET /v1/kv/a?raw&dc=dc1", 200},
		{global, "PUT /v1/kv/a?dc=dc1", 200},
		{global, "GET /v1/kv/b?raw&dc=dc1", 403},
		{global, "PUT /v1/kv/b?dc=dc1", 403},
		{local, "PUT /v1/kv/a", 200},
		{local, "GET /v1/kv/a?raw&dc=dc1", 403},
		{local, "PUT /v1/kv/a?dc=dc1", 403},
		{"", "GET /v1/kv/a?raw&dc=dc1", 403},
		{unknownToken, "GET /v1/catalog/nodes?dc=dc1", 403},
	} {
		r := two.as(test.token, test.request, "in dc1")
		require.Equal(w, test.status, r.Status, "%+v: %s", test, r.Body)
		require.Equal(w, r.OK() && strings.HasPrefix(test.request, "GET"), strings.Contains(r.Body, "in dc1"), "%+v: %s", test, r.Body)
	}
}

// asksForTokens: a datacenter that does not replicate tokens asks the primary one for those that clients use.
func asksForTokens(w *World, one, three *Agent) {
	three.Put("/v1/kv/a", "in dc3")
	for a, query := range map[*Agent]string{three: "", one: "?dc=dc3"} {
		for local, want := range map[bool]int{false: 200, true: 403} { // dc3 knows nothing of dc1's local tokens
			path := "/v1/acl/token/" + one.create("/v1/acl/token", fmt.Sprintf(`{"Local":%t}`, local)).AccessorID
			for _, request := range []string{"GET " + path, "PUT " + path + "/clone"} {
				r := a.as(RootToken, request+query, "{}")
				require.Equal(w, want, r.Status, "%s at %s: %s", request, a.Name, r.Body)
			}
		}
	}
	for _, path := range []string{"/v1/catalog/nodes", "/v1/catalog/nodes?stale", "/v1/agent/members", "/v1/acl/token/self"} {
		for token, want := range map[string]int{RootToken: 200, unknownToken: 403} {
			r := three.as(token, "GET "+path, "")
			require.Equal(w, want, r.Status, "%s with %s: %s", path, token, r.Body)
			require.NotContains(w, r.Body, "ExpirationTime", "dc1 has none")
		}
	}
}

// ACLs are enabled in the primary first. The secondary does not check tokens yet, but passes them on.
func TestSecondaryWithoutACLs(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, Clients: 1, Primary: primary,
			ServerConfig: `acl { tokens { replication = "` + RootToken + `" } }`})
		one, c := primary.Servers[0], two.Clients[0]
		one.Put("/v1/agent/service/register", `{"Name": "db"}`)
		one.awaitLen("/v1/health/service/db", 1)
		const entry = `{"Kind": "service-defaults", "Name": "web"}`
		require.Equal(w, 403, c.Try("PUT", "/v1/config", entry).Status)
		require.Equal(w, 403, c.as("unknown", "PUT /v1/kv/a?dc=dc1", "v").Status)
		require.True(w, c.as("unknown", "PUT /v1/kv/a", "v").OK())
		require.True(w, c.as(RootToken, "PUT /v1/config", entry).OK())
		c.awaitLen("/v1/config/service-defaults", 1)
		w.await("a certificate", func() bool { return c.Try("GET", "/v1/agent/connect/ca/leaf/web", "").OK() })

		const cached = "/v1/health/service/db?dc=dc1&cached"
		require.Contains(w, c.as(RootToken, "GET "+cached, "").Body, `"db"`)
		require.NotContains(w, c.Get(cached), `"db"`, "it got what another token may read")
	})
}

// An operator gives a new secondary its replication token with a token of the primary, as Consul's guide says.
func TestReplicationTokenIsSetLater(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 3, ACL: true, Primary: primary,
			ServerConfig: `acl { tokens { replication = "" } }`})
		const status = "/v1/acl/replication"
		require.Zero(w, get[struct{ ReplicatedIndex int }](two.Servers[0], status).ReplicatedIndex)
		for _, s := range two.Servers {
			require.Equal(w, 403, s.as(unknownToken, "PUT /v1/agent/token/replication", `{"Token": "x"}`).Status)
			s.run("acl", "set-agent-token", "replication", RootToken)
		}
		two.Servers[0].awaitText(status, `"ReplicatedIndex":0`, false)
		two.Servers[0].awaitText("/v1/acl/policies", "global-read-only", true)
	})
}

// A prepared query takes its token to the datacenter that it fails over to, for DNS and HTTP clients without one.
func TestQueryFailsOverWithItsToken(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true,
			Config: `acl { tokens { dns = "anonymous" } }`})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, ACL: true, Primary: primary}).Servers[0]
		c := primary.Clients[0]
		token := c.create("/v1/acl/token", `{"ServiceIdentities": [{"ServiceName": "web"}]}`)
		two.awaitText("/v1/acl/tokens", token.AccessorID, true)
		two.Put("/v1/catalog/register", `{"Node": "far", "Address": "192.0.2.1", "Service": {"Service": "db"}}`)
		for name, secret := range map[string]string{"with": token.SecretID, "without": ""} {
			c.Must("POST", "/v1/query", fmt.Sprintf(
				`{"Name": %q, "Token": %q, "Service": {"Service": "db", "Failover": {"NearestN": 1}}}`, name, secret))
			for _, cached := range []string{"", "?cached"} {
				r := c.as("anonymous", "GET /v1/query/"+name+"/execute"+cached, "")
				require.Equal(w, secret != "", strings.Contains(r.Body, "192.0.2.1"), r.Body)
			}
			require.Equal(w, secret != "", len(c.lookup(name+".query.consul", dns.TypeA).Answer) == 1, name)
		}
	})
}
