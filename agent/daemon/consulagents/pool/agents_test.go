//go:build system

package pool_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
	"concord/internal/test/tier"
)

// A server gets Consul's snapshot while the last of Consul's servers runs, and stays out. When that one stops, the
// agents go on.
func TestMove(t *testing.T) {
	e := newEstate(t)
	voters := start(e.consul(2, config{"bootstrap_expect": 2}), e.consul(3, config{"bootstrap_expect": 2}))
	clients := e.startClients(voters[0], 2)
	old := e.fence(voters, false)
	archive := old.Must("GET", "/v1/snapshot?stale", nil)
	e.startServers(1, config{"retry_join": nil, "enable_debug": true})
	server := e.servers[0]
	stacks := func() string { return string(server.Must("GET", "/debug/pprof/goroutine?debug=1", nil)) }
	require.NotRegexp(t, running, stacks(), "nothing runs while the switch is off")
	knock(t, server)
	e.awaitLog(server, "to serve Consul agents, restore Consul's snapshot")

	server.Must("PUT", "/v1/snapshot", archive)
	defer e.guard(clients...)()
	e.awaitLog(server, `the pool has a server of Consul, \"`+old.Name)
	require.Contains(t, stacks(), "consulagents")
	require.True(t, serfHealth(server, clients[0]).MarksForeign())
	require.False(t, serfHealth(server, old).MarksForeign())
	out, _ := server.Run("doctor")
	require.Contains(t, out, "servers-mixed")
	out, code := server.Run("join", clients[0].Host)
	require.NotZero(t, code)
	require.Contains(t, out, "stop all servers of the other cluster first")
	for _, a := range append(clients, old) {
		require.Empty(t, memberAt(a, server.Name).Name, "%s has heard of the server", a.Name)
	}

	old.Kill()
	e.awaitServers("the agents know the new server", 3*time.Second, clients...)
	e.awaitWeb(clients[0], "they use it", 2*time.Second, clients...)
	e.awaitLog(clients[1], "New leader elected: payload="+server.Name)
	require.Regexp(t, `(?s)Agent\n.*server1 .* concord\nclient10 .*alive +client .* consul\n`, e.run(server, "members"))

	knock(t, server)
	e.awaitLog(server, "an address that is not a member's")

	server.Kill()
	server.Start()
	e.awaitServers("the server finds the pool again", 2*time.Second, clients...)
	if !tier.Search {
		return
	}
	for i, a := range clients {
		a.Kill()
		own := inPlaceOf(a, e.concord(10+i, nil))
		own.Start()
		e.await("Concord's agent has the node", 0, func() bool { return !serfHealth(server, own).MarksForeign() })
	}
	e.awaitLog(server, "no Consul agents remain")
	e.await("nothing runs any more", 0, func() bool { return !regexp.MustCompile(running).MatchString(stacks()) })
}

// A rehearsal with a gossip key of its own cannot tell whether Consul runs. So doctor advises a setting.
func TestRehearsalWithItsOwnGossipKey(t *testing.T) {
	e := newEstate(t)
	old := start(e.consul(2, config{"bootstrap": true}))[0]
	e.startClients(old, 2)
	rehearsal := start(e.concord(5, config{"bootstrap": true, "retry_join": nil, "encrypt": newKey}))[0]
	rehearsal.WaitForLeader()
	rehearsal.Must("PUT", "/v1/snapshot", old.Must("GET", "/v1/snapshot", nil))
	e.await("doctor advises the setting", 0, func() bool {
		out, _ := rehearsal.Run("doctor")
		return strings.Contains(out, "agents-unheard") &&
			strings.Contains(out, "If this cluster is a rehearsal, set consul_agents = false")
	})
	rehearsal.Kill()
	tc.AddConfigFile(rehearsal, "rehearsal.json", config{"consul_agents": false})
	rehearsal.Start()
	rehearsal.WaitForLeader()
	e.await("the harmless warning has replaced the finding", 0, func() bool {
		out, _ := rehearsal.Run("doctor")
		return strings.Contains(out, "agents-unserved") && !strings.Contains(out, "agents-unheard")
	})
}

// After a way back, or a first try, the data directory tells of agents. They must not see the new, empty catalog.
func TestSecondMove(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "retry_join": nil})
	first := e.servers[0]
	first.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(first.Dir, "data", "server")))
	second := start(inPlaceOf(first, e.concord(1, config{"bootstrap_expect": 1, "retry_join": nil})))[0]
	second.WaitForLeader()
	knock(t, second)
	require.NotContains(t, second.Log(), "this server also serves Consul agents")
}

func TestDoctorMissesNoAgentsThatAreShutOut(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": false, "retry_join": nil})
	e.servers[0].Must("PUT", "/v1/catalog/register", config{"Node": "old", "Address": hostAt(10), "Check": config{
		"CheckID": catalog.SerfCheckID, "Name": "serf", "Status": "passing", "Notes": catalog.SerfForeignNotes}})
	out, _ := e.servers[0].Run("doctor")
	require.Contains(t, out, "agents-unserved")
}

func TestAgentsOutsideTheAllowedNetworks(t *testing.T) {
	e := newEstate(t)
	e.startServers(1, config{"consul_agents": true, "retry_join": nil,
		"serf_lan_allowed_cidrs": []string{hostAt(0) + "/28"}})
	inside, outside := e.consul(10, nil), e.consul(20, nil)
	start(inside, outside)
	e.awaitServers("the agent inside is a member", 0, inside)
	e.awaitLog(e.servers[0], "serf_lan_allowed_cidrs")
	require.Empty(t, memberAt(e.servers[0], outside.Name).Name)
}

// running matches the stacks of all goroutines for Consul's agents.
const running = "consulagents|memberlist|hashicorp/(serf|yamux)"

// knock begins Consul's protocol at the server port, from an address that no agent has. The server closes it.
func knock(t *testing.T, server *tc.Agent) {
	c, err := net.Dial("tcp", fmt.Sprint(server.Host, ":", server.RPC))
	require.NoError(t, err)
	defer c.Close()
	c.SetDeadline(time.Now().Add(tc.Patience))
	_, err = c.Write([]byte{4})
	require.NoError(t, err)
	_, err = c.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

// Events reach each agent of both kinds once, and a key changes in both pools.
func TestEventsAndKeys(t *testing.T) {
	e := newEstate(t)
	e.startServers(2, config{"consul_agents": true})
	server, own := e.servers[0], start(e.concord(30, nil))[0]
	var clients []*tc.Agent
	for i := range e.programs {
		clients = append(clients, e.consul(10+i, config{"retry_join": nil}))
	}
	for _, a := range start(clients...) {
		e.await("the agent is joined", 0, func() bool {
			status, _, _, _ := server.Try("PUT", "/v1/agent/join/"+a.Host, nil)
			return status == 200
		})
	}
	e.awaitServers("all know each other", 0, clients...)
	agents := append(slices.Clone(clients), own)
	e.awaitWeb(server, "all are there", 0, agents...)
	e.await("Concord's agent shows Consul's", 0, func() bool {
		return memberAt(own, clients[0].Name).Tags["agent"] == "consul"
	})
	type event struct {
		Name    string
		Payload []byte
	}
	var want []event
	check := func(a *tc.Agent) bool {
		got, _ := get[[]event](a, "/v1/event/list")
		require.LessOrEqual(t, len(got), len(want), "at %s: %s", a.Name, got)
		return reflect.DeepEqual(want, got)
	}
	for _, from := range agents {
		want = append(want, event{"from-" + from.Name, []byte("\xff" + strings.Repeat("x", 200))})
		from.Must("PUT", "/v1/event/fire/filtered?node=nobody", nil)
		from.Must("PUT", "/v1/event/fire/from-"+from.Name, want[len(want)-1].Payload)
		for _, a := range append(agents, e.servers...) {
			e.await("the event is at "+a.Name, 0, func() bool { return check(a) })
		}
	}
	fired := time.Now()

	out, code := server.Run("keyring", "-use", newKey)
	require.NotZero(t, code)
	require.Contains(t, out, "dc1 (LAN) [consul-agents] error: no key was changed")
	for _, step := range [][2]string{{"-install", newKey}, {"-use", newKey}, {"-remove", oldKey}} {
		e.run(server, "keyring", step[0], step[1])
	}
	require.Contains(t, e.run(server, "keyring", "-list"),
		fmt.Sprintf("dc1 (LAN) [consul-agents]:\n  %s [%d/%[2]d]\n", newKey, 2+len(clients)))
	for _, a := range agents {
		ring, err := os.ReadFile(filepath.Join(a.Dir, "data/serf/local.keyring"))
		require.NoError(t, err)
		require.True(t, strings.Contains(string(ring), newKey) && !strings.Contains(string(ring), oldKey), a.Name)
	}
	for _, from := range []*tc.Agent{own, clients[0]} {
		if tier.Search {
			require.Contains(t, e.run(from, "exec", "echo", "hello"), fmt.Sprintf("%d / %[1]d node(s) completed", 2+len(agents)))
		}
	}
	time.Sleep(time.Until(fired.Add(4 * time.Second))) // nothing happens when the second server has its turn
	for _, a := range agents {
		require.True(t, check(a))
	}
	e.servers[1].Must("PUT", "/v1/agent/leave", nil)
	e.await("a server has left", 0, func() bool { return memberAt(clients[0], "server2").Status == left })
}
