package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/gossip"
)

// soon is how long anything in these tests may take on a busy machine.
const soon = 30 * time.Second

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	t.Cleanup(cancel)
	return ctx
}

// start starts an agent on the loopback interface, and ends it with the test.
func start(t *testing.T, name string, configure func(*Config)) *Agent {
	t.Helper()
	loopback := netip.MustParseAddr("127.0.0.1")
	cfg := Config{Bind: loopback, Advertise: loopback, BindLAN: loopback,
		ServerPort: port(t), SerfPort: port(t), SerfWANPort: -1, Log: hclog.NewNullLogger(), EncryptKey: keyA}
	cfg.Node = node.Config{Name: name, Datacenter: "dc1", Raft: node.RaftTiming(1)}
	configure(&cfg)
	a, err := Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	return a
}

// pair is a server that leads, and a client agent that has joined it.
func pair(t *testing.T, configure func(*Config)) (server, client *Agent) {
	t.Helper()
	return serverAnd(t, func(*Config) {}, configure)
}

// pairWith is the same with equal settings for both.
func pairWith(t *testing.T, configure func(*Config)) (server, client *Agent) {
	t.Helper()
	return serverAnd(t, configure, configure)
}

func serverAnd(t *testing.T, first, configure func(*Config)) (server, client *Agent) {
	t.Helper()
	server = start(t, "server", func(c *Config) {
		c.Node.Server, c.Node.Bootstrap = true, true
		first(c)
	})
	client = start(t, "client", func(c *Config) {
		c.LAN.Retry, c.LAN.RetryInterval = []string{fmt.Sprint("127.0.0.1:", server.cfg.SerfPort)}, 50*time.Millisecond
		configure(c)
	})
	require.Eventually(t, func() bool {
		leader, err := leaderOf(t, client)
		return err == nil && leader != ""
	}, soon, 10*time.Millisecond)
	return server, client
}

// leaderOf is the address of the leader that an agent finds; empty: there is none.
func leaderOf(t *testing.T, a *Agent) (string, error) {
	t.Helper()
	resp := a.Do(within(t), &wire.Request{Procedure: &wire.Peers{}})
	if resp.Code != wire.OK {
		return "", node.ResponseError(resp)
	}
	for _, s := range resp.Reply.Servers {
		if s.Leader {
			return s.Address, nil
		}
	}
	return "", nil
}

func status(t *testing.T, a *Agent, name string) int {
	t.Helper()
	members, err := a.Members(within(t), false)
	require.NoError(t, err)
	for _, m := range members {
		if m.Name == name {
			return m.Status
		}
	}
	return 0
}

// Clients get the same answers from a client agent as from a server.
func TestBackendOfAPair(t *testing.T) {
	t.Parallel()
	server, client := pair(t, func(*Config) {})
	rpc := fmt.Sprint("127.0.0.1:", server.cfg.ServerPort)
	for _, a := range []*Agent{server, client} {
		b := a
		leader, err := leaderOf(t, a)
		require.NoError(t, err)
		require.Equal(t, rpc, leader)
		require.Equal(t, endpoint.MemberAlive, status(t, a, "client"))
		wan, err := b.Members(within(t), true)
		require.NoError(t, err)
		require.Empty(t, wan)
		self, err := b.Self(within(t))
		require.NoError(t, err)
		require.Equal(t, a.cfg.Node.Name, self["Member"].(endpoint.Member).Name)
		stats := self["Stats"].(map[string]map[string]string)
		require.Equal(t, "true", stats["serf_lan"]["encrypted"])
		require.Equal(t, "2", stats["serf_lan"]["members"])
		require.Equal(t, a == server, stats["raft"] != nil)
		if a == server {
			require.Equal(t, "true", stats["consul"]["leader"])
			require.Equal(t, "true", stats["consul"]["bootstrap"])
			require.Equal(t, "1", stats["consul"]["known_datacenters"])
		}
		resp := a.Do(within(t), &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
	}
	list := endpoint.KeyringRequest{KeyRequest: gossip.KeyRequest{Op: gossip.ListKeys}}
	keys, err := client.As("").Keyring(within(t), list)
	require.NoError(t, err)
	require.Len(t, keys, 1)
	require.Equal(t, map[string]int{keyA: 2}, keys[0].Keys)
	require.Empty(t, keys[0].Error)
}

// An event reaches all agents, and wakes those that wait for it.
func TestEventsOfAPair(t *testing.T) {
	t.Parallel()
	server, client := pair(t, func(*Config) {})
	before, more := client.Events()
	require.Empty(t, before)
	e := userevent.Event{ID: "11111111-2222-4333-8444-555555555555", Name: "deploy", Payload: []byte("v1")}
	require.NoError(t, server.FireEvent(within(t), e))
	require.ErrorIs(t, server.FireEvent(within(t), userevent.Event{}), userevent.ErrInvalid)
	select {
	case <-more:
	case <-time.After(soon):
		t.Fatal("no event came")
	}
	after, _ := client.Events()
	require.Len(t, after, 1)
	require.Equal(t, e.Payload, after[0].Payload)
}

// An agent that leaves forgets the members, unless it is to rejoin, and ends. An operator can remove one that failed.
func TestLeaving(t *testing.T) {
	t.Parallel()
	for _, rejoin := range []bool{false, true} {
		dir := t.TempDir()
		server, client := pair(t, func(c *Config) { c.DataDir, c.Rejoin = dir, rejoin })
		require.Eventually(t, func() bool { return len(client.knownPeers(node.SavedPeers)) == 1 }, soon, 10*time.Millisecond)
		require.NoError(t, client.Leave(within(t)))
		select {
		case <-client.Done():
		case <-time.After(soon):
			t.Fatal("the agent does not end")
		}
		require.Zero(t, client.ExitCode())
		require.Equal(t, rejoin, len(client.knownPeers(node.SavedPeers)) == 1)
		left := func() bool { return status(t, server, "client") == endpoint.MemberLeft }
		require.Eventually(t, left, soon, 10*time.Millisecond)
		require.ErrorContains(t, server.ForceLeave(within(t), "nobody", false, false),
			"No node found with name 'nobody'")
		require.ErrorIs(t, server.ForceLeave(within(t), "nobody", true, false), node.ErrNoWAN)
		require.NoError(t, server.ForceLeave(within(t), "server", false, false), "it is alive, so nothing happens")
	}
}

// If the agent cannot join the configured addresses, it ends after some tries.
func TestJoiningInVain(t *testing.T) {
	t.Parallel()
	nobody := []string{fmt.Sprint("127.0.0.1:", port(t))}
	for _, tries := range []Joining{
		{Retry: nobody, RetryMax: 2, RetryInterval: time.Millisecond},
		{Retry: nobody, RetryMax: 1, RetryInterval: time.Hour},
	} {
		a := start(t, "lonely", func(c *Config) { c.LAN = tries })
		select {
		case <-a.Done():
		case <-time.After(soon):
			t.Fatal("the agent goes on")
		}
		require.Equal(t, 1, a.ExitCode())
	}
	a := start(t, "lonely", func(*Config) {})
	_, err := a.Join(within(t), []string{"127.0.0.1:port"}, false)
	require.EqualError(t, err, `Failed to resolve 127.0.0.1:port: strconv.ParseUint: parsing "port": invalid syntax`)
	_, err = a.Join(within(t), nobody, true)
	require.ErrorIs(t, err, node.ErrNoWAN)
}

// A name server that does not answer keeps nobody from the members whose addresses are known.
func TestJoiningWithoutNameServer(t *testing.T) {
	t.Parallel()
	server := start(t, "server", func(*Config) {})
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { silent.Close() })
	lost := "provider=dns name=servers.test. resolver=" + silent.LocalAddr().String()
	start(t, "agent", func(c *Config) {
		c.LAN = Joining{Retry: []string{lost, lost, lost, server.lanAddr().String()}, RetryInterval: time.Hour}
	})
	require.Eventually(t, func() bool {
		members, err := server.Members(within(t), false)
		return err == nil && len(members) == 2
	}, soon, 10*time.Millisecond)
}

// A reload replaces the services of the configuration, and no others.
func TestReload(t *testing.T) {
	t.Parallel()
	names := func(a *Agent) (out []string) {
		services, err := a.Services(within(t))
		require.NoError(t, err)
		for _, s := range services {
			out = append(out, s.Service.Service)
		}
		return out
	}
	next, reloaded := errors.New("not now"), Reloaded{Services: []local.ServiceDefinition{{Name: "new"}}}
	a := start(t, "own", func(c *Config) {
		c.Services = []local.ServiceDefinition{{Name: "old"}}
		c.Reload = func() (Reloaded, error) { return reloaded, next }
	})
	changed := a.ServicesChanged()
	add := func(a endpoint.AgentState) error { return a.AddService(local.ServiceDefinition{Name: "api"}) }
	require.NoError(t, a.As("").Change(within(t), add))
	<-changed
	require.ErrorIs(t, a.Reload(within(t)), next)
	require.ElementsMatch(t, []string{"old", "api"}, names(a))
	next = nil
	require.NoError(t, a.Reload(within(t)))
	require.ElementsMatch(t, []string{"new", "api"}, names(a))
	require.Error(t, start(t, "other", func(*Config) {}).Reload(within(t)))
}

// While the agent runs, its file has the process ID. The agent keeps its own ID for the next start.
func TestWhatIsInTheDataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pid := filepath.Join(dir, "pid")
	first := start(t, "own", func(c *Config) { c.DataDir, c.PidFile, c.Node.Server = dir, pid, true })
	text, err := os.ReadFile(pid)
	require.NoError(t, err)
	require.Contains(t, string(text), fmt.Sprint(os.Getpid()))
	require.NoError(t, first.Close())
	require.NoFileExists(t, pid)
	again := start(t, "own", func(c *Config) { c.DataDir, c.Node.Server = dir, true })
	require.Equal(t, first.id, again.id)
}

// With dns_config.use_cache, DNS has answers when no server can be reached.
func TestCachedAnswers(t *testing.T) {
	t.Parallel()
	server, client := pair(t, func(c *Config) { c.Cache.DNS = true })
	asked := cachedAnswers{asker{client, func(t *Tokens) string { return t.DNS }}}
	read := &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}}
	require.Eventually(t, func() bool {
		resp := client.Do(within(t), read)
		return resp.Code == wire.OK && len(resp.Answer.Value.([]*catalog.Node)) > 0
	}, soon, 10*time.Millisecond)
	nodes := func() *wire.Response { return asked.Do(within(t), read) }
	require.Equal(t, wire.OK, nodes().Code)
	require.NoError(t, server.Close())
	require.Equal(t, wire.OK, nodes().Code)
	require.NotEmpty(t, nodes().Answer.Value)
}

// The gauges of a server are about its cluster. Those of a client agent are about itself.
func TestGauges(t *testing.T) {
	t.Parallel()
	server, client := pair(t, func(*Config) {})
	gauges := func(a *Agent) map[string]float64 {
		out := map[string]float64{}
		r := newReports(a)
		r.gauges(func(name, _ string, value float64, _ ...telemetry.Label) { out[name] = value })
		return out
	}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var agents, own float64 // each agent watches its services, from some time after its start
		require.NoError(t, server.runner.Call(context.Background(), func(n *node.Node) {
			n.EachWaiting(func(req *wire.Request) {
				if _, ofAgent := req.Read.Query.(*catalog.NodeServicesQuery); ofAgent {
					agents++
				} else {
					own++
				}
			})
		}))
		require.EqualValues(t, ownWatches, own)
		require.Subset(t, gauges(server), map[string]float64{"server.isLeader": 1, "raft.peers": 1, "members.clients": 1,
			"members.servers": 1, "state.nodes": 2, "state.services": 1, "state.service_instances": 1, "state.kv_entries": 0,
			"session_ttl.active": 0, "autopilot.healthy": 1, "autopilot.failure_tolerance": 0, "rpc.queries_blocking": agents})
	}, soon, 10*time.Millisecond)
	have := gauges(client)
	require.Contains(t, have, "memberlist.health.score")
	require.NotContains(t, have, "server.isLeader")
}

// An agent without remote execution drops its events, and keeps all others.
func TestRemoteExecEvents(t *testing.T) {
	t.Parallel()
	a := start(t, "own", func(*Config) {})
	a.onEvent(userevent.Event{Name: userevent.RemoteExec})
	kept, _ := a.Events()
	require.Empty(t, kept)
	a.onEvent(userevent.Event{Name: "deploy"})
	kept, _ = a.Events()
	require.Len(t, kept, 1)
}
