//go:build system

package pool_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
	"concord/internal/test/tier"
)

// These tests restart one of Consul's agents outside the pool, at the same address and with the same node ID.

// restartOutside starts a stopped agent without its keyring and its saved members.
func (e *estate) restartOutside(a *tc.Agent, i int, more config) *tc.Agent {
	require.NoError(e.t, os.RemoveAll(filepath.Join(a.Dir, "data", "serf")))
	return start(inPlaceOf(a, e.consul(i, more)))[0]
}

func TestAgentWithAWrongKeyFails(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "retry_join": nil})
	clients := e.startClients(e.servers[0], 2)
	e.awaitServers("all know each other", 0, clients...)
	stop := e.guard(clients[0])
	clients[1].Kill()
	e.restartOutside(clients[1], 11, config{"encrypt": newKey})
	e.awaitWeb(e.servers[0], "only the other agent is served", 0, clients[0])
	if !tier.Search {
		return
	}

	// Without a witness the wrong key may be the server's, so the operator has to decide.
	clients[0].Kill()
	e.restartOutside(clients[0], 10, config{"encrypt": newKey})
	e.await("the pool has given the last agent up", 0, func() bool {
		return memberAt(e.servers[0], clients[0].Name).Status == failed
	})
	e.awaitLog(e.servers[0], "no other agent confirms it")
	stop()
	e.run(e.servers[0], "force-leave", clients[0].Name)
	e.awaitWeb(e.servers[0], "it is removed", 0)
}

// The server still has the address of the last agent in its data directory.
func TestAgentThatHasLeftIsNotPulledBack(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "retry_join": nil, "consul_agents_switch_time": "8s"})
	server := e.servers[0]
	agent := e.startClients(server, 1)[0]
	e.awaitServers("they know each other", 0, agent)
	agent.Stop(syscall.SIGTERM)
	agent = e.restartOutside(agent, 10, config{"retry_join": nil})
	e.await("its node is removed", 0, func() bool {
		found, ok := get[*catalog.NodeServices](server, "/v1/catalog/node/"+agent.Name)
		return ok && found == nil
	})
	server.Kill()
	server.Start()
	e.awaitWeb(server, "only a new agent is served", 0, start(e.consul(11, nil))...)
	require.Len(t, tc.Get[[]member](agent, "/v1/agent/members"), 1)
}

// Both clusters have the same datacenter and key, so the restarted server can read the other one's member list.
func TestAgentInAnotherClusterDoesNotKeepAServerOut(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "retry_join": nil})
	server, other := e.servers[0], start(e.consul(5, config{"bootstrap": true, "retry_join": nil}))[0]
	clients := e.startClients(server, 2)
	e.awaitServers("all know each other", 0, clients...)
	clients[1].Kill()
	e.awaitWeb(server, "the killed agent has failed", 0, clients[0])
	server.Kill()
	// Serf's reconnect to the failed member would merge the two pools.
	clients[0].Kill()
	stayer := e.restartOutside(clients[0], 10, config{"retry_join": nil})
	mover := e.restartOutside(clients[1], 11, config{"retry_join": []string{other.Host}})
	e.awaitWeb(other, "the other cluster has the agent", 0, mover)
	newcomer := start(e.consul(12, config{"retry_join": []string{stayer.Host}}))[0]
	e.await("a new agent has joined", 0, func() bool { return memberAt(stayer, newcomer.Name).Status == alive })
	server.Start()
	e.awaitServers("the server has found its agents", 0, stayer, newcomer)
	e.awaitWeb(stayer, "it serves them", 0, stayer, newcomer)
	require.NotContains(t, server.Log(), "refused to serve")
	out, _ := server.Run("doctor")
	require.NotContains(t, out, "servers-mixed")
	require.Empty(t, memberAt(mover, server.Name).Name)
}
