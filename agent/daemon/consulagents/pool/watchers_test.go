//go:build system

package pool_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
)

// These tests watch services at Consul's agent. From Consul 1.10 on it subscribes over gRPC, and before that it calls
// over RPC. Give -consuls a recent one to test the subscriptions.

// watching starts servers with ACLs, and an agent of Consul whose service they know.
func (e *estate) watching(servers int) *tc.Agent {
	acl := func(tokens config) config { return config{"enabled": true, "default_policy": "deny", "tokens": tokens} }
	root := tc.ManagementToken
	e.startServers(servers, config{"consul_agents": true, "acl": acl(config{"initial_management": root, "agent": root})})
	agent := e.consul(10, config{"acl": acl(config{"agent": root, "default": root})})
	agent.Token, e.servers[0].Token = root, root
	e.await("the first token works", 0, func() bool { _, ok := get[any](e.servers[0], "/v1/acl/token/self"); return ok })
	agent.Start()
	e.awaitWeb(agent, "the service is there", 0, agent)
	return agent
}

// watch makes a blocking query. It waits for less than the 12 s in which an agent retries a subscription in silence.
func (e *estate) watch(at *tc.Agent, query string) (status int, index, body string) {
	e.t.Helper()
	status, header, out, err := at.Try("GET", "/v1/health/service/"+query+"&wait=4s", nil)
	require.NoError(e.t, err)
	return status, header.Get("X-Consul-Index"), string(out)
}

func TestARefusedWatcherGetsNoEmptyList(t *testing.T) {
	e := newEstate(t)
	agent := e.watching(1)
	var token struct{ AccessorID, SecretID string }
	require.NoError(t, json.Unmarshal(e.servers[0].Must("PUT", "/v1/acl/token",
		config{"ServiceIdentities": []config{{"ServiceName": "web"}}}), &token))
	agent.Token = token.SecretID
	_, index, body := e.watch(agent, "web?index=1")
	require.Contains(t, body, agent.Name)
	_, _, body = e.watch(agent, "web?index=1&dc=dc9")
	require.Contains(t, body, "No path to datacenter")

	e.servers[0].Must("DELETE", "/v1/acl/token/"+token.AccessorID, nil)
	for _, query := range []string{"web?index=" + index, "web?index=" + index, "other?index=1"} {
		status, _, body := e.watch(agent, query)
		require.Equal(t, 403, status, "%s: %s", query, body)
	}
}

func TestWatchersBeginWithoutAQuorum(t *testing.T) {
	e := newEstate(t)
	agent := e.watching(2)
	e.await("the server that stays has the service", 0, func() bool {
		list, _ := get[[]any](e.servers[0], "/v1/health/service/web?stale")
		return len(list) == 1
	})
	e.servers[1].Kill()
	e.await("there is no leader", 0, func() bool {
		leader, ok := get[string](e.servers[0], "/v1/status/leader")
		return ok && leader == ""
	})
	e.await("the agent has an empty list", 0, func() bool {
		list, ok := get[[]any](agent, "/v1/health/service/none?cached&stale")
		return ok && len(list) == 0
	})
	agent.Token = tc.FixedID("unknown")
	status, _, body := e.watch(agent, "web?index=1&stale")
	require.Equal(t, 403, status, body)
}
