package agenttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A write with an idempotency key is repeated at every agent, after its subject has changed and all servers have
// crashed. Each repetition gets the first response, and changes nothing.
func TestIdempotencyKeyAtEveryAgent(t *testing.T) {
	t.Parallel()
	t.Run("primary", func(t *testing.T) {
		Run(t, func(w *World) { repeatKeyedWrites(w, w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true})) })
	})
	t.Run("secondary", func(t *testing.T) {
		Run(t, func(w *World) {
			repeatKeyedWrites(w, w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 3, Clients: 1, ACL: true,
				Primary: w.Cluster(Spec{Servers: 1, ACL: true})}))
		})
	})
}

func repeatKeyedWrites(w *World, c *Cluster) {
	client := c.Clients[0]
	var source struct{ AccessorID string }
	require.NoError(w, json.Unmarshal([]byte(client.Put("/v1/acl/token", `{}`)), &source))
	writes := [][3]string{
		{"PUT", "/v1/kv/created?cas=0", "first"},
		{"DELETE", "/v1/kv/deleted", ""},
		{"PUT", "/v1/txn", `[{"KV": {"Verb": "cas", "Key": "txn", "Index": 0}}]`},
		{"PUT", "/v1/session/create", `{"Node": "` + c.Servers[0].Name + `", "NodeChecks": []}`},
		{"PUT", "/v1/acl/policy", `{"Name": "once"}`},
		{"PUT", "/v1/acl/token", `{}`},
		{"PUT", "/v1/acl/token/" + source.AccessorID + "/clone", `{}`},
		{"DELETE", "/v1/acl/token/" + source.AccessorID, ""},
	}
	send := func(a *Agent, i int) Response {
		r := a.Do(time.Minute, writes[i][0], writes[i][1], writes[i][2], "Idempotency-Key", fmt.Sprint("key-", i))
		require.True(w, r.OK(), "%v at %s: %d %s", writes[i], a.Name, r.Status, r.Body)
		return r
	}
	var first []string
	for i := range writes {
		first = append(first, send(client, i).Body)
	}
	client.Put("/v1/kv/created", "later")
	client.Put("/v1/kv/deleted", "later")
	state := func() (all []string) {
		for _, path := range []string{"/v1/kv/?recurse", "/v1/session/list", "/v1/acl/tokens?dc=dc1", "/v1/acl/policies?dc=dc1"} {
			all = append(all, lastUses.ReplaceAllString(client.Get(path), ""))
		}
		return all
	}
	before := state()

	for _, s := range c.Servers {
		s.Crash()
	}
	for _, s := range c.Servers {
		s.Start()
	}
	c.Leader()
	for _, a := range c.Agents() {
		for i := range writes {
			again := send(a, i)
			require.Equal(w, first[i], again.Body, "%v at %s", writes[i], a.Name)
			require.Equal(w, "replayed", again.Header.Get("Idempotency-Status"), "%v at %s", writes[i], a.Name)
		}
	}
	require.Equal(w, before, state())
}

// A restore undoes a write like any later change would: the retry must not bring it back.
func TestRetryAfterARestore(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		server, client := c.Servers[0], c.Clients[0]
		write := func(key, status string, then int) {
			r := putKeyed(client, "", key, "/v1/kv/order", "paid")
			require.Equal(w, "true", r.Body)
			require.Equal(w, status, r.Header.Get("Idempotency-Status"))
			require.Equal(w, then, client.Try("GET", "/v1/kv/order", "").Status)
		}
		backup := server.Get("/v1/snapshot")
		write("first", "applied", http.StatusOK)
		server.Put("/v1/snapshot", backup)
		write("first", "replayed", http.StatusNotFound)
		server.Restart()
		c.Leader()
		write("first", "replayed", http.StatusNotFound)
		write("second", "applied", http.StatusOK)
	})
}

// tokenOfRules creates a token with some rules.
func tokenOfRules(a *Agent, name, rules string) (token struct{ AccessorID, SecretID string }) {
	a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	require.NoError(a.w, json.Unmarshal([]byte(a.Put("/v1/acl/token", `{"Policies": [{"Name": "`+name+`"}]}`)), &token))
	return token
}

func putKeyed(a *Agent, secret, key, path, body string) Response {
	return a.Do(time.Minute, "PUT", path, body, "Idempotency-Key", key, "X-Consul-Token", secret)
}

// A recorded request tells nothing but its outcome once its token is deleted, or has lost the permission.
func TestReplayAfterARevocation(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		a.Put("/v1/kv/read", "marked")
		const rules = `acl = "write"
			key_prefix "" { policy = "write" }
			session_prefix "" { policy = "write" }
			service_prefix "" { policy = "read" }
			query_prefix "" { policy = "write" }`
		for _, name := range []string{"deleted", "narrowed"} {
			token := tokenOfRules(a, name, rules)
			writes := [][3]string{ // the path, the body, and the field that must not come again
				{"/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`, "SecretID"},
				{"/v1/acl/policy", `{"Name": "by-` + name + `"}`, "ID"},
				{"/v1/acl/role", `{"Name": "by-` + name + `"}`, "ID"},
				{"/v1/session/create", `{}`, "ID"},
				{"/v1/txn", `[{"KV": {"Verb": "get", "Key": "read"}}, {"KV": {"Verb": "set", "Key": "seen"}}]`, "Value"},
			}
			var secrets []string
			for _, x := range writes {
				first := putKeyed(a, token.SecretID, x[0], x[0], x[1])
				secret := regexp.MustCompile(`"` + x[2] + `": ?"([^"]+)"`).FindStringSubmatch(first.Body)
				require.NotNil(w, secret, first.Body)
				require.Equal(w, first.Body, putKeyed(a, token.SecretID, x[0], x[0], x[1]).Body)
				secrets = append(secrets, secret[1])
			}
			if name == "deleted" {
				a.Must("DELETE", "/v1/acl/token/"+token.AccessorID, "")
			} else {
				a.Put("/v1/acl/token/"+token.AccessorID, `{"NodeIdentities": [{"NodeName": "n", "Datacenter": "dc1"}]}`)
			}
			for i, x := range writes {
				again := putKeyed(a, token.SecretID, x[0], x[0], x[1])
				require.True(w, again.OK(), "%s: %s", x[0], again.Body)
				require.Equal(w, "replayed", again.Header.Get("Idempotency-Status"), x[0])
				require.NotContains(w, again.Body, secrets[i], x[0])
			}
		}
	})
}

// A retry gets the value that a transaction has read and deleted, until that is purged in any way.
func TestReplayAfterAPurge(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		configure := func(fields string) { a.Put("/v1/config", `{"Kind": "history", `+fields+`}`) }
		for key, purge := range map[string]func(){
			"named":    func() { a.Must("DELETE", "/v1/history?name=named", "") },
			"below/a":  func() { a.Must("DELETE", "/v1/history?prefix=below/", "") },
			"excluded": func() { configure(`"ExcludePrefixes": ["ex"]`); configure(`"ExcludePrefixes": []`) },
			"off":      func() { configure(`"Enabled": false`); configure(`"Enabled": true`) },
		} {
			a.Put("/v1/kv/"+key, "leaked")
			a.Put("/v1/kv/stays", "current")
			pop := func() string {
				return putKeyed(a, "", key, "/v1/txn", fmt.Sprintf(`[{"KV": {"Verb": "get", "Key": %q}},
					{"KV": {"Verb": "get", "Key": "stays"}}, {"KV": {"Verb": "delete", "Key": %[1]q}}]`, key)).Body
			}
			first := pop()
			a.Must("DELETE", "/v1/history?name=other", "")
			require.Equal(w, first, pop(), key)
			purge()
			require.Equal(w, strings.Replace(first, `"bGVha2Vk"`, "null", 1), pop(), key)
			require.Contains(w, first, "bGVha2Vk")
		}
	})
}

// A client without a token may retry at an agent with another default token, if that could make the write, too.
func TestIdempotencyKeyWithDefaultTokens(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 2, ACL: true})
		server, one, other := c.Servers[0], c.Clients[0], c.Clients[1]
		for _, a := range c.Clients {
			token := tokenOfRules(server, a.Name, `key_prefix "" { policy = "write" }`)
			a.Put("/v1/agent/token/default", `{"Token": "`+token.SecretID+`"}`)
		}
		pay := func(a *Agent) Response { return putKeyed(a, "", "key", "/v1/kv/order", "paid") }
		require.Equal(w, http.StatusForbidden, pay(server).Status)
		require.Equal(w, "applied", pay(one).Header.Get("Idempotency-Status"), "the denial of another token does not count")
		server.Put("/v1/kv/order", "shipped")
		require.Equal(w, "replayed", pay(other).Header.Get("Idempotency-Status"))
		require.Contains(w, pay(server).Body, "first sent with a different token")
		require.Equal(w, "shipped", server.Get("/v1/kv/order?raw"))
	})
}
