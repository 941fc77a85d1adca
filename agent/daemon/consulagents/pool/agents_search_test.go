//go:build system && search

package pool_test

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
)

// An agent must not bring a server together with one of Consul.
func TestPoolWithoutKey(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "encrypt": "", "retry_join": nil})
	server := e.servers[0]
	old := start(e.consul(2, config{"bootstrap": true, "encrypt": "", "retry_join": nil}))[0]
	client := start(e.consul(10, config{"encrypt": "", "retry_join": []string{old.Host}}))[0]
	e.awaitWeb(old, "Consul's cluster is there", 0, client)
	client.Try("PUT", "/v1/agent/join/"+server.Host, nil)
	e.awaitLog(server, "refused to serve Consul agents")
	e.await("the agent does not use the server", 0, func() bool { return memberAt(client, server.Name).Status != alive })

	old.Kill()
	// Left alone, the agent tries one of the failed members every 30 s, by chance.
	e.await("the agent has given Consul's server up", 0, func() bool { return memberAt(client, old.Name).Status != alive })
	e.await("it joins again", 0, func() bool {
		client.Try("PUT", "/v1/agent/join/"+server.Host, nil)
		return memberAt(client, server.Name).Status == alive
	})
	e.awaitServers("it does when Consul's has ended", 5*time.Second, client)
	old.Start()
	e.awaitLog(server, "contains servers of two clusters")
	require.Equal(t, alive, memberAt(server, client.Name).Status, "a server that is in use stays")
}

// Three servers take the names and addresses of Consul's at once. One agent dies meanwhile.
func TestReplaceServers(t *testing.T) {
	e := newEstate(t)
	var old []*tc.Agent
	for i := range 3 {
		old = append(old, start(e.consul(i+1, config{"bootstrap_expect": 3}))...)
	}
	clients := e.startClients(old[0], 4)
	archive := old[0].Must("GET", "/v1/snapshot", nil)
	for _, a := range append(old, clients[3]) {
		a.Kill()
	}
	e.startServers(3, nil)
	e.servers[0].Must("PUT", "/v1/snapshot", archive)
	clients = clients[:3]
	defer e.guard(clients...)()
	e.awaitServers("the agents know the new servers", 2*time.Second, clients...)
	e.awaitWeb(clients[0], "the dead agent is found out", 20*time.Second, clients...)

	for range 3 {
		leader, _ := (&tc.Cluster{}).Leader(e.servers...)
		leader.Kill()
		time.Sleep(12 * time.Second) // until the pool has given it up
		leader.Start()
		e.awaitServers("the former leader is back", 3*time.Second, clients...)
	}
	for _, s := range e.servers {
		s.Kill()
	}
	start(e.servers...)
	e.awaitServers("all servers are back", 3*time.Second, clients...)
	time.Sleep(70 * time.Second) // the time in which Concord's own agents have to show up
	e.run(e.servers[0], "force-leave", "client13")
	e.await("the dead agent is removed", 2*time.Second, func() bool {
		return memberAt(e.servers[0], "client13").Name == ""
	})
}

func TestAgentsComeAndGo(t *testing.T) {
	e := newEstate(t)
	e.startServers(3, config{"consul_agents": true})
	at := e.servers[0]
	clients := e.startClients(at, 3)
	node := func(a *tc.Agent) *catalog.Node {
		found, _ := get[catalog.NodeServices](at, "/v1/catalog/node/"+a.Name)
		return found.Node
	}
	for i, a := range clients {
		others := slices.Delete(slices.Clone(clients), i, i+1)
		stop, before := e.guard(others...), node(a)
		require.NotEmpty(t, before.TaggedAddresses)
		a.Kill()
		e.awaitWeb(at, "a killed agent is critical", 15*time.Second, others...)
		a.Start()
		e.awaitWeb(at, "it is back", 2*time.Second, clients...)
		require.Equal(t, before, node(a), "the node was written")

		a.Cmd.Process.Signal(syscall.SIGTERM)
		e.await("an agent that leaves is gone", 10*time.Second, func() bool { return node(a) == nil })
		<-a.Exited
		a.Start()
		e.awaitWeb(at, "it has registered again", 0, clients...)

		a.Kill()
		require.NoError(t, os.RemoveAll(filepath.Join(a.Dir, "data")))
		a.Start()
		e.await("it has another ID", 3*time.Second, func() bool { return node(a).ID != before.ID })
		e.awaitWeb(at, "it lives", 2*time.Second, clients...)
		stop()
	}
	e.await("the agents have coordinates", 0, func() bool {
		all, _ := get[[]catalog.Coordinate](at, "/v1/coordinate/nodes")
		return len(all) == 6
	})
	t.Log(e.run(at, "rtt", "client10", "server2"))
	for _, a := range clients {
		a.Kill()
	}
	e.awaitWeb(at, "all that were killed at once are critical", 30*time.Second)
	e.run(at, "force-leave", "client10")
	e.run(e.servers[1], "force-leave", "-prune", "client11")
	e.await("they are gone", 2*time.Second, func() bool { return node(clients[0]) == nil && node(clients[1]) == nil })
}

// A host keeps its service and its session when it changes to Concord's agent and back.
func TestHostsChange(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]syscall.Signal{"leave": syscall.SIGTERM, "kill": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			e := newEstate(t)
			e.startServers(3, config{"consul_agents": true})
			at := e.servers[0]
			clients := e.startClients(at, 3)
			defer e.guard(clients...)()
			own := make([]*tc.Agent, len(clients))
			for i, a := range clients {
				a.Must("PUT", "/v1/session/create", "{}")
				own[i] = inPlaceOf(a, e.concord(10+i, nil))
			}
			for _, step := range [][2][]*tc.Agent{{clients, own}, {own, clients}} {
				for i, a := range step[1] {
					step[0][i].Stop(how)
					a.Start()
					e.await("the other agent has the node", 0, func() bool {
						check := serfHealth(at, a)
						return check != nil && check.MarksForeign() == (a.Binary != "")
					})
				}
				time.Sleep(35 * time.Second) // until the other pool has given them up
				require.Len(t, tc.Get[[]any](at, "/v1/session/list"), len(clients))
			}
		})
	}
}
