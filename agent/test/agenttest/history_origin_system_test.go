//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
	"concord/catalog"
)

// changes are an agent's records as "KIND OP by AGENT ADDRESS CAUSE", the oldest first.
func (a *Agent) changes(query string) (all []string) {
	for _, r := range get[[]catalog.HistoryRecord](a, "/v1/history?"+query) {
		all = append(all, strings.Join(strings.Fields(fmt.Sprintln(r.Kind, r.Op, "by", r.Agent, r.Address, r.Cause)), " "))
	}
	return all
}

// The agent writes its clients' changes for itself, so no limit for clients holds them back. The records name them.
func TestChangesAtAnAgentNameTheirClient(t *testing.T) {
	busy.Excuse(t, "it leaves a rate limit that refuses the load")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true, TLS: true})
		time.Sleep(5 * time.Second) // for its first full sync
		a.Put("/v1/config", `{"Kind": "control-plane-request-limit", "Name": "global", "Mode": "enforcing",
			"Catalog": {"WriteRate": 0.001}}`)
		a.Put("/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1m"}}`)
		a.Put("/v1/agent/check/pass/service:web", "")
		time.Sleep(61 * time.Second)
		a.Put("/v1/agent/service/maintenance/web?enable=true", "")
		a.Put("/v1/agent/service/deregister/web", "")
		const client = " by c1 127.0.0.1"
		require.Equal(w, []string{"service create" + client, "service delete" + client}, a.changes("kind=service&service=web"))
		require.Equal(w, []string{"check create" + client, "check update" + client, "check update by c1",
			"check create" + client}, a.changes("kind=check&service=web")[:4])
	})
}

func TestHistoryInASecondaryDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary, one := w.recording(Spec{ACL: true, TLS: true})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "b-", Servers: 2, Clients: 1, ACL: true, TLS: true,
			Primary: primary}).Clients[0]
		one.Put("/v1/config?dc=dc2", `{"Kind": "history", "MaxAge": "2h"}`)

		two.Put("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
		two.Put("/v1/acl/policy", `{"Name": "shop", "Rules": "key_prefix \"shop/\" { policy = \"write\" }"}`)
		token := two.create("/v1/acl/token", `{"Policies": [{"Name": "shop"}]}`)
		for query, kind := range map[string]string{"name=service-defaults/web": "entry", "name=shop": "policy",
			"name=" + token.AccessorID: "token"} {
			two.awaitLen("/v1/history?"+query, 1)
			require.Regexp(w, `^\[`+kind+` create by b-s\d replication]$`, fmt.Sprint(two.changes(query)))
			require.Equal(w, []string{kind + " create by b-c1.dc2 127.0.0.1"}, two.changes(query+"&dc=dc1"))
		}
		require.NotContains(w, two.Get("/v1/history"), token.SecretID)
		require.Contains(w, two.Get("/v1/history/status"), `"2h`, "replication leaves its entry alone")
		require.Contains(w, one.Get("/v1/history/status"), `"72h`)

		two.fill("shop/", 3)
		one.Put("/v1/kv/shop/0", "of dc1")
		one.Token = token.SecretID
		deletion := one.run("kv", "delete", "-datacenter=dc2", "-recurse", "shop/")
		deleted := get[[]catalog.HistoryRecord](two, "/v1/history?limit=1&prefix=shop/")[0]
		require.Equal(w, token.AccessorID, deleted.Accessor)
		require.Equal(w, "v", one.Get(fmt.Sprint("/v1/kv/shop/0?raw&dc=dc2&at=", deleted.Index-1)))
		require.Equal(w, http.StatusForbidden, one.Try("PUT", "/v1/history/revert?dc=dc2", `{"Prefix": "", "Undo": 9}`).Status)
		dry := one.run("kv", "revert", "-datacenter=dc2", fmt.Sprint("-undo=", deleted.Index), "-dry-run", "shop/")
		require.Contains(w, one.undo(dry), "3 created")
		require.Contains(w, one.undo(deletion), "Skipped 3 keys")
		require.Equal(w, "v, of dc1", two.Get("/v1/kv/shop/0?raw")+", "+one.Get("/v1/kv/shop/0?raw"))
		require.Equal(w, []string{"key delete-tree by c1.dc1 127.0.0.1", "key revert by c1.dc1 127.0.0.1"},
			two.changes("prefix=shop/&limit=2"))

		two.Put("/v1/config", `{"Kind": "history", "Enabled": false}`)
		require.Equal(w, http.StatusGone, one.Try("GET", "/v1/history?dc=dc2", "").Status)
		require.Equal(w, http.StatusGone, one.Try("PUT", "/v1/history/revert?dc=dc2",
			`{"Prefix": "shop/", "Undo": 9, "UnchangedSince": 9}`).Status)
		require.NotEmpty(w, one.changes("prefix=shop/"))
	})
}
