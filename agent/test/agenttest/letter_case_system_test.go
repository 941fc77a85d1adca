//go:build system

package agenttest

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (a *Agent) localIDs(kind string) []string {
	return slices.Sorted(maps.Keys(get[map[string]any](a, "/v1/agent/"+kind)))
}

// The catalog has one of two IDs that differ only in case. The agent loses neither, with their checks and sidecars.
func TestIDsThatDifferOnlyInCase(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ leaves, stays string }{{"Web-1", "web-1"}, {"web-1", "Web-1"}} {
		for _, restart := range []bool{false, true} {
			Run(t, func(w *World) {
				a := w.Cluster(Spec{Servers: 1, Clients: 1}).Clients[0]
				for i, id := range []string{"Web-1", "web-1"} {
					a.Put("/v1/agent/service/register", fmt.Sprintf(`{"ID": %q, "Name": "web", "Port": %d,
						"Check": {"TTL": "1h"}, "Connect": {"SidecarService": {}}}`, id, 80+i))
					a.Put("/v1/agent/check/register", fmt.Sprintf(`{"Name": "of-%s", "ServiceID": %[1]q, "TTL": "1h"}`, id))
				}
				if restart {
					a.Restart()
					a.awaitLeader()
				}
				all := get[map[string]struct{ Port int }](a, "/v1/agent/services")
				require.Len(w, all, 4)
				require.NotEqual(w, all["Web-1-sidecar-proxy"], all["web-1-sidecar-proxy"])
				require.Len(w, a.localIDs("checks"), 8)
				a.awaitText("/v1/catalog/service/web", `"ServiceID":"web-1"`, true)
				a.Put("/v1/agent/check/pass/service:Web-1", "")
				require.Equal(w, "critical", get[map[string]struct{ Status string }](a, "/v1/agent/checks")["service:web-1"].Status)
				a.Put("/v1/agent/service/maintenance/"+c.leaves+"?enable=true", "")

				a.Put("/v1/agent/service/deregister/"+c.leaves, "")
				a.awaitText("/v1/catalog/service/web-sidecar-proxy", `"ServiceID":"`+c.stays+`-sidecar-proxy"`, true)
				require.Equal(w, 404, a.Try("PUT", "/v1/agent/service/deregister/"+c.leaves, "").Status)
				require.Equal(w, 404, a.Try("PUT", "/v1/agent/check/deregister/of-"+c.leaves, "").Status)
				for range 2 {
					require.Equal(w, []string{c.stays, c.stays + "-sidecar-proxy"}, a.localIDs("services"))
					require.Len(w, a.localIDs("checks"), 4)
					a.Put("/v1/agent/check/pass/service:"+c.stays, "")
					a.Put("/v1/agent/check/pass/of-"+c.stays, "")
					a.awaitText("/v1/health/service/web?passing", `"ID":"`+c.stays+`"`, true)
					a.Restart()
					a.awaitLeader()
				}
			})
		}
	}
}

func TestChecksAndFilesWithIDsInAnotherCase(t *testing.T) {
	const files = `services = [{id = "Db", name = "db", port = 1}, {id = "db", name = "db", port = 2}]`
	withServer(t, files, func(w *World, a *Agent) {
		require.Equal(w, []string{"Db", "db"}, a.localIDs("services"))
		a.awaitText("/v1/catalog/service/db", `"ServiceID":"db"`, true)
		for _, id := range []string{"Disk", "disk", "only"} {
			a.Put("/v1/agent/check/register", `{"Name": "`+id+`", "TTL": "1h"}`)
		}
		a.Restart()
		a.awaitLeader()
		a.Put("/v1/agent/check/deregister/disk", "")
		a.Put("/v1/agent/check/deregister/ONLY", "") // without a rival, any case finds it
		require.Equal(w, []string{"Disk"}, a.localIDs("checks"))
		a.awaitText("/v1/health/node/"+a.Name, `"CheckID":"Disk"`, true)
	})
}

// A service that stands by cannot displace one that its token may not write.
func TestDisplacingAServiceNeedsItsPermission(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		const secret, own = "6a1f0c52-7a0d-4f3e-9c11-5d2f8a6b9e71", `{"ID": "ID", "Name": "own"}`
		a.Put("/v1/acl/token", `{"SecretID": "`+secret+`", "ServiceIdentities": [{"ServiceName": "own"}]}`)
		register := func() int {
			return a.Do(time.Minute, "PUT", "/v1/agent/service/register", own, "X-Consul-Token", secret).Status
		}
		require.Equal(w, 200, register())
		a.Put("/v1/agent/service/register", `{"ID": "id", "Name": "other"}`)
		require.Equal(w, 403, register())
	})
}
