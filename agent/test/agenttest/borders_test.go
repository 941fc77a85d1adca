package agenttest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog/level"
)

// secretWith returns the secret of a new token with these rules.
func (a *Agent) secretWith(name, rules string) string {
	a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, rules))
	return a.create("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name)).SecretID
}

// Before and after the end of an upgrade, and after a restore, only a known gateway registers without mesh:write.
func TestTheBorderNeedsPermissionThroughAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, history := range []bool{true, false} {
		Run(t, func(w *World) {
			c := w.foundedBy(level.Concord7, Spec{Servers: 1, Clients: 1, ACL: true,
				ServerConfig: fmt.Sprint("disable_history = ", !history)})
			a := c.Clients[0]
			shop := a.secretWith("shop", `service "shop" { policy = "write" } service "db" { policy = "read" }`)
			gate := a.secretWith("gate", `service "gate" { policy = "write" }`)
			register := func(token, name string) Response {
				return a.as(token, "PUT /v1/agent/service/register", `{"Kind":"mesh-gateway","Port":1,"Name":"`+name+`"}`)
			}
			require.Equal(w, http.StatusOK, register(RootToken, "gate").Status)
			a.awaitLen("/v1/catalog/service/gate", 1)
			a.writeEntry(`{"Kind":"exported-services","Name":"default","Services":[{"Name":"shop","Consumers":[{"Peer":"west"}]}]}`)
			c.upgradeTo(level.Newest, c.Agents()...)
			a.awaitLen("/v1/catalog/service/gate", 1)
			require.Contains(w, a.finding("border-permission").What, "gate is a mesh gateway")

			holds := func(meanwhile func()) {
				a.Put("/v1/agent/service/deregister/gate", "")
				a.awaitLen("/v1/catalog/service/gate", 0)
				meanwhile()
				require.Equal(w, http.StatusOK, register(gate, "gate").Status)
				a.awaitLen("/v1/catalog/service/gate", 1)
				for _, refused := range []Response{register(shop, "shop"),
					a.as(shop, "PUT /v1/catalog/register", `{"Node":"`+a.Name+`","SkipNodeUpdate":true,
						"Service":{"Kind":"mesh-gateway","Service":"shop","Port":1}}`),
					a.as(shop, "PUT /v1/config", `{"Kind":"service-resolver","Name":"shop","Redirect":{"Service":"db"}}`)} {
					require.Equal(w, http.StatusForbidden, refused.Status, refused.Body)
					require.Contains(w, refused.Body, "mesh:write")
				}
				require.NotContains(w, a.Get("/v1/agent/services"), "shop")
			}
			holds(func() {})
			a.run("operator", "upgrade", "finish")
			require.Nil(w, a.finding("border-permission"))
			holds(func() {})
			holds(func() {
				file := filepath.Join(w.TempDir(), "snap")
				a.run("snapshot", "save", file)
				a.run("snapshot", "restore", file)
			})
		})
	}
}

func TestNoReadShowsWhatMatchedByAHiddenPart(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		a.Put("/v1/catalog/register", `{"Node":"far","Address":"192.0.2.1","Service":{"Service":"db","Address":"192.0.2.9"}}`)
		a.Put("/v1/agent/service/register", `{"Name":"shop","Port":1,"Connect":{"SidecarService":{"Proxy":{
			"Upstreams":[{"DestinationName":"db","LocalBindPort":2}]}}}}`)
		a.awaitLen("/v1/catalog/connect/shop", 1)
		a.writeEntry(`{"Kind":"service-defaults","Name":"db","Protocol":"http"}`)
		a.writeEntry(`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"*","Permissions":[{"Action":"allow",
			"HTTP":{"PathPrefix":"/hush"}}]}]}`)
		shop := a.secretWith("shop", `service_prefix "" { policy = "read" } service "shop" { policy = "write" }
			node_prefix "" { policy = "read" } service "db" { policy = "read", intentions = "deny" }`)
		const match = "GET /v1/connect/intentions/match?by=source"
		for _, request := range []string{"GET /v1/connect/intentions", match + "&name=shop", match + "&name=*",
			match + "&name=1&name=2&name=3&name=4&name=5&name=6&name=7&name=8&name=shop"} {
			require.Contains(w, a.as(RootToken, request, "").Body, "/hush", request)
			seen := a.as(shop, request, "")
			require.Equal(w, http.StatusOK, seen.Status, request)
			require.NotContains(w, seen.Body, `"db"`, request)
		}
		require.Contains(w, a.as(shop, "GET /v1/internal/ui/service-topology/shop?kind=", "").Body, `"HasPermissions":true`)

		for token, answers := range map[string]int{shop: 1, a.secretWith("nodes", `node_prefix "" { policy = "read" }`): 0} {
			a.Put("/v1/agent/token/dns", `{"Token":"`+token+`"}`)
			m, err := a.DNS("udp", "9.2.0.192.in-addr.arpa.", dns.TypePTR)
			require.NoError(w, err)
			require.Len(w, m.Answer, answers)
		}
	})
}

func TestAReaderOfAKeyGetsNoPastValue(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		a.Put("/v1/kv/app/password", "hush")
		at := fmt.Sprint("-at=", get[[]struct{ ModifyIndex uint64 }](a, "/v1/kv/app/password")[0].ModifyIndex)
		a.Put("/v1/kv/app/password", "present")
		reader := "-token=" + a.secretWith("reader", `key_prefix "app/" { policy = "read" }`)
		require.Contains(w, a.refuses("kv", "get", reader, at, "app/password"), "key:write")
		require.Contains(w, a.refuses("kv", "export", reader, at, "app/"), "key:write")
		require.Regexp(w, `create\n    \(value omitted: needs write permission\)\n.*update\n    present\n$`,
			a.run("kv", "history", reader, "app/password"))
		writer := "-token=" + a.secretWith("writer", `key_prefix "app/" { policy = "write" }`)
		require.Equal(w, "hush\n", a.run("kv", "get", writer, at, "app/password"))
	})
}
