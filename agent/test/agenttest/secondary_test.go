package agenttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

const cachesTokens = "acl { enable_token_replication = false }"

// withSecondary runs a test with the primary's server, and a server and a client agent of a secondary. That client
// agent is not told its primary.
func withSecondary(t *testing.T, servers int, config string, test func(w *World, one, two, client *Agent)) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		c := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: servers, Clients: 1, ACL: true, Primary: primary,
			ServerConfig: config, ClientConfig: `primary_datacenter = ""`})
		for _, name := range []string{"app", "secret", "logs"} {
			primary.Servers[0].Put("/v1/acl/policy", `{"Name": "`+name+`", "Rules": "acl = \"write\""}`)
		}
		c.Clients[0].awaitText("/v1/acl/policies", "logs", true)
		test(w, primary.Servers[0], c.Servers[0], c.Clients[0])
	})
}

// usedToken creates a global token with the policies app and secret, and has the secondary cache it.
func (a *Agent) usedToken() (token aclRecord, path string) {
	token = a.create("/v1/acl/token", `{"Policies": [{"Name": "app"}, {"Name": "secret"}]}`)
	require.True(a.w, a.as(token.SecretID, "GET /v1/acl/token/self", "").OK())
	return token, "/v1/acl/token/" + token.AccessorID
}

// stopReplication gives a secondary's server a replication token that the primary rejects.
func (a *Agent) stopReplication(primary *Agent) {
	a.run("acl", "set-agent-token", "replication", unknownToken)
	primary.Put("/v1/acl/policy", `{"Name": "wake"}`)
	primary.Put("/v1/config", `{"Kind": "service-defaults", "Name": "wake"}`)
	a.awaitText("/v1/acl/replication", "ACL not found", true)
	a.awaitText("/v1/internal/config-replication", "ACL not found", true)
}

func TestCachedTokenOnlyAuthorizes(t *testing.T) {
	withSecondary(t, 1, cachesTokens, func(w *World, one, _, client *Agent) {
		token, path := client.usedToken()
		self := client.as(token.SecretID, "GET /v1/acl/token/self", "").Body
		client.run("acl", "token", "update", "-accessor-id="+token.AccessorID, "-policy-name=app")
		require.NotContains(w, client.Get(path), `"secret"`)
		client.run("acl", "token", "update", "-stale", "-accessor-id="+token.AccessorID[:8], "-append-policy-name=logs")
		require.Equal(w, 409, client.Try("PUT", path, self).Status, "that is the cached record")
		require.Regexp(w, `"app".*"logs"`, one.Get(path))
		require.NotContains(w, one.Get(path), `"secret"`)
		client.Put(path, client.Get(path))

		client.Must("DELETE", path, "")
		require.NotContains(w, client.Get("/v1/acl/tokens"), token.AccessorID)
		for _, request := range []string{"GET " + path, "GET " + path + "?stale", "PUT " + path + "/clone"} {
			require.Contains(w, client.as(RootToken, request, "{}").Body, "ACL not found", request)
		}
	})
}

func TestTokenListOfSecondaryIsWhole(t *testing.T) {
	withSecondary(t, 1, cachesTokens, func(w *World, one, _, client *Agent) {
		const list, grants = "/v1/acl/tokens?servicename=web", `"ServiceIdentities": [{"ServiceName": "web"}]`
		one.Put("/v1/acl/token", `{"Local": true, `+grants+`}`)
		for i, body := range []string{`{` + grants + `}`, `{"Local": true, "Policies": [{"Name": "app"}], ` + grants + `}`} {
			index, woken := client.Must("GET", list, "").Header.Get("X-Consul-Index"), make(chan Response)
			go func() { woken <- client.Do(time.Minute, "GET", list+"&index="+index, "") }()
			time.Sleep(5 * time.Second)
			client.Put("/v1/acl/token", body)
			r := <-woken
			require.Equal(w, i+1, strings.Count(r.Body, "AccessorID"), r.Body)
			require.InDelta(w, 5, r.Took.Seconds(), 1)
		}
		for _, token := range get[[]catalog.Token](client, list) {
			if token.Local {
				r := client.as(token.SecretID, "GET "+list, "")
				require.Equal(w, 1, strings.Count(r.Body, "AccessorID"), r.Body)
				require.Equal(w, "true", r.Header.Get("X-Consul-Results-Filtered-By-ACLs"))
			}
		}
	})
}

func TestSecondaryWhilePrimaryIsDown(t *testing.T) {
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) { withSecondary(t, servers, cachesTokens, whilePrimaryIsDown) })
	}
}

func whilePrimaryIsDown(w *World, one, _, client *Agent) {
	global, path := client.usedToken()
	local := client.create("/v1/acl/token", `{"Local": true}`)
	one.Stop()
	const noPath = "the request to the primary datacenter dc1 failed: No path to datacenter"
	time.Sleep(time.Second) // Until the secondary has noticed, a write may have left.
	require.Equal(w, noPath, client.as(RootToken, "PUT /v1/acl/policy", `{"Name": "first"}`).Body)
	for _, request := range []string{"PUT /v1/acl/policy", "GET " + path, "PUT " + path + "/clone"} {
		r := client.as(RootToken, request, `{"Name": "second"}`)
		require.Equal(w, []any{500, noPath}, []any{r.Status, r.Body}, request)
		require.Less(w, r.Took, 3*time.Second, request)
	}
	require.Equal(w, 500, client.Try("GET", "/v1/acl/tokens", "").Status)

	require.True(w, client.as(global.SecretID, "GET /v1/acl/token/self", "").OK())
	client.run("acl", "token", "update", "-accessor-id="+local.AccessorID, "-description=changed", "-stale")
	client.Put("/v1/acl/token/"+local.AccessorID+"/clone", "{}")
	out, code := client.CLI("acl", "token", "list")
	require.Equal(w, []int{1, 2}, []int{code, strings.Count(out, "changed")}, out)
	require.Contains(w, out, "incomplete")
	out, code = client.CLI("operator", "usage", "instances", "-all-datacenters")
	require.Equal(w, 1, code)
	require.Contains(w, out, "dc2 Billable")
	require.Contains(w, out, "dc1 is not counted")
}

func TestWriteOutlastsRestartOfPrimary(t *testing.T) {
	withSecondary(t, 1, "", func(w *World, one, _, client *Agent) {
		one.Stop()
		done := make(chan Response)
		go func() { done <- client.as(RootToken, "PUT /v1/acl/policy", `{"Name": "new"}`) }()
		time.Sleep(2 * time.Second)
		one.Start()
		r := <-done
		require.True(w, r.OK(), r.Body)
	})
}

func TestOldReplicaIsNotWrittenBack(t *testing.T) {
	withSecondary(t, 1, "", func(w *World, one, two, client *Agent) {
		role := "/v1/acl/role/" + one.create("/v1/acl/role", `{"Name": "r", "Policies": [{"Name": "secret"}]}`).ID
		client.awaitText(role, "secret", true)
		wide := client.Get(role)
		client.Put(role, wide) // The replica is current.
		two.stopReplication(one)
		one.Put(role, `{"Name": "r"}`)
		one.Put("/v1/acl/policy", `{"Name": "late"}`)
		require.Contains(w, client.Get("/v1/acl/policies"), "late")

		require.Equal(w, 409, client.Try("PUT", role, wide).Status)
		client.run("acl", "role", "update", "-name=r", "-description=d")
		require.NotContains(w, one.Get(role), "secret")
		client.run("acl", "policy", "update", "-name=late", "-description=d")
	})
}

func TestCheckAndSetThroughSecondary(t *testing.T) {
	withSecondary(t, 1, "", func(w *World, one, two, client *Agent) {
		const path = "/v1/config/ingress-gateway/ig"
		for i := range 50 { // The indexes of the two datacenters must differ.
			one.Put("/v1/kv/a", fmt.Sprint(i))
		}
		for i, service := range []string{"a", "b"} {
			client.run("connect", "expose", "-ingress-gateway=ig", "-service="+service, fmt.Sprint("-port=8", i))
		}
		swap := func(read, mark string) Response {
			var e map[string]any
			require.NoError(w, json.Unmarshal([]byte(read), &e))
			e["Meta"] = map[string]string{"mark": mark}
			body, _ := json.Marshal(e)
			return client.Try("PUT", fmt.Sprint("/v1/config?cas=", e["ModifyIndex"]), string(body))
		}
		client.awaitText(path, `"b"`, true)
		first := client.Get(path)
		require.Equal(w, "true", swap(first, "one").Body)
		require.Equal(w, "false", swap(first, "lost").Body)
		require.Equal(w, "true", swap(one.Get(path), "two").Body)

		client.awaitText(path, "two", true)
		two.stopReplication(one)
		require.Equal(w, "true", swap(client.Get(path), "three").Body)
		for _, r := range []Response{swap(client.Get(path), "lost"), client.Try("PUT", "/v1/config", client.Get(path)),
			client.Try("DELETE", fmt.Sprint(path, "?cas=", get[catalog.RaftIndex](client, path).ModifyIndex), "")} {
			require.Equal(w, 409, r.Status, r.Body)
			require.Contains(w, r.Body, "?dc=dc1")
		}
		client.run("connect", "expose", "-ingress-gateway=ig", "-service=c", "-port=90")
		require.Contains(w, one.Get(path), "three")

		var legacy aclRecord
		require.NoError(w, json.Unmarshal([]byte(client.Must("POST", "/v1/connect/intentions",
			`{"SourceName": "x", "DestinationName": "y", "Action": "allow"}`).Body), &legacy))
		client.Must("DELETE", "/v1/connect/intentions/"+legacy.ID, "")
	})
}

func TestIndexOfPrimaryIsRefusedOnlyIfReplicaHadIt(t *testing.T) {
	withSecondary(t, 1, "", func(w *World, one, two, client *Agent) {
		const path, entry = "/v1/config/service-defaults/a", `{"Kind": "service-defaults", "Name": "a", "Meta": {"m": "%s"}}`
		had, versions := map[uint64]bool{}, 0
		write := func() (original, replica catalog.RaftIndex) {
			versions++
			mark := fmt.Sprintf("version %d.", versions)
			one.Put("/v1/config", fmt.Sprintf(entry, mark))
			client.awaitText(path, mark, true)
			replica = get[catalog.RaftIndex](client, path)
			had[replica.ModifyIndex] = true
			return get[catalog.RaftIndex](one, path), replica
		}
		original, replica := write()
		for i := range 100 { // The secondary's indexes get ahead.
			two.Put("/v1/kv/a", fmt.Sprint(i))
		}
		for original.ModifyIndex <= replica.CreateIndex {
			original, replica = write()
		}
		original, replica = write()
		require.Less(w, original.ModifyIndex, replica.ModifyIndex)
		swap := func(query string) Response {
			return client.Try("PUT", fmt.Sprint("/v1/config?cas=", original.ModifyIndex, query), fmt.Sprintf(entry, "swapped"))
		}
		require.Equal(w, "true", swap("").Body)

		for !had[original.ModifyIndex] {
			original, _ = write()
		}
		require.Equal(w, 409, swap("").Status)
		require.Equal(w, "true", swap("&dc=dc1").Body)
	})
}

func TestIntentionsAtAgentThatBlocksTheACLRoutes(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ServerConfig: `http_config { block_endpoints = ["/v1/acl"] }`}).Servers[0]
		a.run("connect", "expose", "-ingress-gateway=ig", "-service=a", "-port=80")
		a.run("intention", "create", "-replace", "-deny", "ig", "a")
		require.Contains(w, a.Get("/v1/config/service-intentions/a"), "deny")
	})
}

func TestGlobalAuthMethodIsRefusedInSecondary(t *testing.T) {
	withSecondary(t, 1, "", func(w *World, _, _, client *Agent) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(w, err)
		der, err := x509.MarshalPKIXPublicKey(key.Public())
		require.NoError(w, err)
		keys := fmt.Sprintf("[%q]", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
		write := func(query, locality string) Response {
			return client.Try("PUT", "/v1/acl/auth-method"+query, `{"Name": "m", "Type": "jwt", "TokenLocality": "`+
				locality+`", "Config": {"JWTValidationPubKeys": `+keys+`}}`)
		}
		require.Contains(w, write("", "global").Body, "can only be used in the primary datacenter")
		for _, r := range []Response{write("", "local"), write("?dc=dc1", "global")} {
			require.True(w, r.OK(), r.Body)
		}
	})
}
