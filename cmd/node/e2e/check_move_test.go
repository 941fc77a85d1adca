//go:build system && linux

package e2e

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/agentproc"
	"concord/internal/testcluster"
)

// A check moves between two services in the files of a client agent, each with a token of its own. An agent of
// concord.6 does not deregister the old check, so it needs one of the remedies in the upgrade guide.
func TestCheckMovesBetweenServices(t *testing.T) {
	t.Parallel()
	acls := func(tokens map[string]any) map[string]any {
		return map[string]any{"enabled": true, "default_policy": "deny", "tokens": tokens}
	}
	server := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true,
		"acl": acls(map[string]any{"initial_management": management, "agent": management})})
	server.Start()
	operator := server.As(management)
	awaitText(t, operator, "/v1/acl/token/self", management)
	token := func(grants string) string {
		var created struct{ SecretID string }
		require.NoError(t, json.Unmarshal(operator.Must("PUT", "/v1/acl/token", grants), &created))
		return created.SecretID
	}
	ofNode := token(`{"NodeIdentities": [{"NodeName": "client", "Datacenter": "dc1"}]}`)
	tokens := map[string]string{"db": token(`{"ServiceIdentities": [{"ServiceName": "db"}]}`),
		"web": token(`{"ServiceIdentities": [{"ServiceName": "web"}]}`)}
	client := testcluster.NewAgent(t, "client", map[string]any{"retry_join": []string{server.LANAddr()},
		"acl": acls(map[string]any{"agent": ofNode})})
	files := func(owner string) map[string]any {
		var all []map[string]any
		for _, name := range []string{"db", "web"} {
			all = append(all, map[string]any{"name": name, "token": tokens[name]})
			if name == owner {
				all[len(all)-1]["check"] = map[string]any{"id": "health", "ttl": "1h", "status": "passing"}
			}
		}
		return map[string]any{"services": all}
	}
	reload := func(owner string) {
		require.NoError(t, agentproc.WriteJSON(filepath.Join(client.Dir, "services.json"), files(owner)))
		client.As(management).Must("PUT", "/v1/agent/reload", nil)
	}
	awaitOwner := func(name string) { awaitText(t, operator, "/v1/health/checks/"+name, `"health"`) }
	testcluster.AddConfigFile(client, "services.json", files("db"))
	client.Binary = programOf(t, concord6)
	client.Start()
	awaitOwner("db")

	isBlocked := func(owner string) {
		before := strings.Count(client.Log(), "Check registration blocked by ACLs")
		reload(owner)
		testcluster.Eventually(t, "the servers deny the move", func() string {
			if strings.Count(client.Log(), "Check registration blocked by ACLs") == before {
				return "the log has no denial"
			}
			return ""
		}, client.Process)
		require.NotContains(t, string(operator.Must("GET", "/v1/health/checks/"+owner, nil)), `"health"`)
	}
	isBlocked("web")
	server.As(ofNode).Must("PUT", "/v1/catalog/deregister", `{"Node": "client", "CheckID": "health"}`)
	reload("web")
	awaitOwner("web")

	isBlocked("db")
	restartAs(programOf(t, today), syscall.SIGTERM, client)
	awaitOwner("db")
	reload("web")
	awaitOwner("web")
	require.NotContains(t, string(operator.Must("GET", "/v1/health/checks/db", nil)), `"health"`)
}
