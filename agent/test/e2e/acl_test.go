//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const management = "4a1d7c1e-3b52-4f0e-9d3e-7a1e2b4c6d80"

// closed prepares an agent of a cluster that denies everything without a token. Its file is one that articles about
// Consul show, for version 1.6.
func closed(t *testing.T, name string, join []string, ports testcluster.Ports, more map[string]any) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgentAt(t, name, "127.0.0.1", ports, nil)
	config := map[string]any{
		"datacenter": "prometheus", "bind_addr": "127.0.0.1", "log_level": "INFO", "node_name": name,
		"data_dir": filepath.Join(p.Dir, "data"), "encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", "ui": true,
		"client_addr": "0.0.0.0", "retry_join": join,
		"ports": map[string]any{"http": ports.HTTP, "dns": ports.DNS, "serf_lan": ports.LAN, "serf_wan": ports.WAN,
			"server": ports.RPC, "grpc": testcluster.FreePort(t)},
		"acl": map[string]any{"enabled": true, "default_policy": "deny", "down_policy": "extend-cache",
			"tokens": map[string]any{"master": management, "agent": management}},
	}
	maps.Copy(config, more)
	text, err := json.Marshal(config)
	require.NoError(t, err)
	folder := filepath.Join(p.Dir, "config")
	require.NoError(t, os.Mkdir(folder, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "config.json"), text, 0o600))
	p.Args = []string{"agent", "-config-dir=" + folder}
	return p
}

// with adds a token to a path.
func with(token, path string) string {
	if strings.Contains(path, "?") {
		return path + "&token=" + token
	}
	return path + "?token=" + token
}

// Three servers and a client agent serve those who have a token, and nobody else.
func TestClosedCluster(t *testing.T) {
	t.Parallel()
	var join []string
	var ports []testcluster.Ports
	for range 4 {
		free := testcluster.FreePorts(t)
		free.WAN = testcluster.FreePort(t)
		ports, join = append(ports, free), append(join, fmt.Sprint("127.0.0.1:", free.LAN))
	}
	c := &testcluster.Cluster{}
	for i := range 3 {
		p := closed(t, fmt.Sprint("server", i+1), join[:3], ports[i], map[string]any{"server": true, "bootstrap_expect": 3})
		p.Start()
		c.Servers = append(c.Servers, p)
	}
	c.Client = closed(t, "client", join[:3], ports[3], map[string]any{"disable_remote_exec": false})
	c.Client.Start()
	for _, p := range c.All() {
		p.WaitForLeader()
		p.WaitFor(t, "all nodes are registered", with(management, "/v1/catalog/nodes?filter=TaggedAddresses.lan!=nothing"), 4)
	}
	runsCommandsOfAToken(t, c)
	deniesStrangers(t, c)
	takesNewTokensAtOnce(t, c)
	token := servesAToken(t, c)
	capturesATokenInAQuery(t, c, token)
	logsIn(t, c)
	worksWithoutServers(t, c, token)
}

func deniesStrangers(t *testing.T, c *testcluster.Cluster) {
	c.Servers[0].Must("PUT", with(management, "/v1/kv/a"), "1")
	for _, p := range c.All() {
		for _, request := range []string{"GET /v1/kv/a", "PUT /v1/kv/a", "GET /v1/agent/self", "PUT /v1/agent/leave",
			"PUT /v1/session/create", "GET /v1/operator/raft/configuration", "GET /v1/snapshot", "GET /v1/acl/tokens"} {
			method, path, _ := strings.Cut(request, " ")
			status, _, out, err := p.Try(method, path, nil)
			require.NoError(t, err)
			require.Equal(t, 403, status, "%s at %s: %s", request, p.Name, out)
			status, _, out, err = p.Try(method, with("none", path), nil)
			require.NoError(t, err)
			require.Equal(t, "403 ACL not found", fmt.Sprint(status, " ", string(out)), "%s at %s", request, p.Name)
		}
		for _, path := range []string{"/v1/catalog/nodes", "/v1/agent/members", "/v1/health/state/any"} {
			require.Equal(t, "[]", string(p.Must("GET", path, nil)), path)
		}
		out, code := p.Run("kv", "get", "a")
		require.Equal(t, 1, code)
		require.Contains(t, out, "Permission denied: anonymous token lacks permission 'key:read' on \"a\"")
		out, code = p.Run("kv", "get", "-token", management, "a")
		require.Equal(t, "1\n0", fmt.Sprint(out, code))
		require.Equal(t, dns.RcodeNameError, p.Lookup("consul.service.consul.", dns.TypeA).Rcode)
	}
}

// takesNewTokensAtOnce: a token works at every agent as soon as its maker has it, even if a server lacks it yet.
func takesNewTokensAtOnce(t *testing.T, c *testcluster.Cluster) {
	for range 10 {
		for _, p := range c.All() {
			var made struct{ SecretID string }
			out := p.Must("PUT", with(management, "/v1/acl/token"), map[string]any{"ExpirationTTL": "1h"})
			require.NoError(t, json.Unmarshal(out, &made))
			for _, other := range c.All() {
				other.Must("GET", with(made.SecretID, "/v1/agent/services"), nil)
			}
		}
	}
}

// servesAToken returns a token that may write the service web, and see nothing else.
func servesAToken(t *testing.T, c *testcluster.Cluster) string {
	p := c.Client
	p.Must("PUT", with(management, "/v1/acl/policy"), map[string]string{"Name": "web",
		"Rules": `service "web" { policy = "write" } node_prefix "" { policy = "read" }`})
	var made struct{ SecretID string }
	out := p.Must("PUT", with(management, "/v1/acl/token"), map[string]any{"Policies": []any{map[string]string{"Name": "web"}}})
	require.NoError(t, json.Unmarshal(out, &made))
	web := map[string]any{"Name": "web", "Port": 80}
	status, _, _, err := p.Try("PUT", "/v1/agent/service/register", web)
	require.NoError(t, err)
	require.Equal(t, 403, status)
	p.Must("PUT", with(made.SecretID, "/v1/agent/service/register"), web)
	for _, other := range c.All() {
		other.WaitFor(t, "the service", with(made.SecretID, "/v1/health/service/web"), 1)
		require.Equal(t, `{"web":[]}`, string(other.Must("GET", with(made.SecretID, "/v1/catalog/services"), nil)))
		out, code := other.Run("acl", "set-agent-token", "-token", management, "dns", made.SecretID)
		require.Zero(t, code, out)
		awaitAddress(t, other, "web.service.consul.")
		require.Equal(t, dns.RcodeNameError, other.Lookup("consul.service.consul.", dns.TypeA).Rcode)
	}
	return made.SecretID
}

// capturesATokenInAQuery lets everyone find the service, through a query that has the token.
func capturesATokenInAQuery(t *testing.T, c *testcluster.Cluster, token string) {
	c.Client.Must("POST", with(management, "/v1/query"), map[string]any{"Name": "find", "Token": token,
		"Service": map[string]string{"Service": "web"}})
	for _, p := range c.All() {
		found := testcluster.Get[struct{ Nodes []any }](p, "/v1/query/find/execute")
		require.Len(t, found.Nodes, 1, p.Name)
		require.NotContains(t, string(p.Must("GET", with(token, "/v1/query"), nil)), token)
	}
}

// runsCommandsOfAToken: the agent that runs a command has the permissions of its own token, and the operator those of
// another.
func runsCommandsOfAToken(t *testing.T, c *testcluster.Cluster) {
	c.Servers[0].WaitFor(t, "it can have sessions", with(management, serfHealthOf(c.Servers[0])), 1)
	out, code := c.Client.Run("exec", "echo hi")
	require.Equal(t, 1, code, out)
	require.Contains(t, out, "Permission denied")
	out, code = runExec(c.Servers[0], testcluster.HasExited, "-token", management, "-node=client", "echo hi")
	require.Zero(t, code, out)
	require.Contains(t, out, "client: hi\n")
}

// worksWithoutServers: the client agent goes on with what it knows of tokens, and its recovery token always works.
func worksWithoutServers(t *testing.T, c *testcluster.Cluster, token string) {
	p, recovery := c.Client, "0b7f1c5e-1111-4222-8333-444444444444"
	p.Must("PUT", with(management, "/v1/agent/token/agent_recovery"), map[string]string{"Token": recovery})
	for _, s := range c.Servers {
		s.Kill()
	}
	require.Contains(t, string(p.Must("GET", with(token, "/v1/agent/services"), nil)), `"web"`)
	require.Len(t, testcluster.Get[[]any](p, with(recovery, "/v1/agent/members")), 4)
	status, _, out, err := p.Try("GET", with("c0000000-1111-4222-8333-444444444444", "/v1/agent/self"), nil)
	require.NoError(t, err)
	require.Equal(t, 403, status, "%s", out)
}
