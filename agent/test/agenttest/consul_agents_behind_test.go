package agenttest

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/grpc/metadata"

	"concord/transport/network"
)

// serfPort gives memberlist the network of a host. It accepts no streams.
type serfPort struct {
	host    *Agent
	socket  network.PacketConn
	packets chan *memberlist.Packet
}

func (p serfPort) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.host.IP.AsSlice(), 8301, nil
}

func (p serfPort) WriteTo(b []byte, to string) (time.Time, error) {
	_, err := p.socket.WriteToUDPAddrPort(b, netip.MustParseAddrPort(to))
	return time.Now(), err
}

func (p serfPort) DialTimeout(to string, timeout time.Duration) (net.Conn, error) {
	return (&network.Dialer{Network: p.host.Host, Timeout: timeout}).DialContext(p.host.w.Context(), "tcp", to)
}

func (p serfPort) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p serfPort) StreamCh() <-chan net.Conn           { return nil }
func (p serfPort) Shutdown() error                     { return p.socket.Close() }

func (p serfPort) receive() {
	for {
		b := make([]byte, 2048)
		n, from, err := p.socket.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		p.packets <- &memberlist.Packet{Buf: b[:n], From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}
	}
}

// joinSerf makes a host a member of the pool of Consul's agents, with the library that those use.
func (a *Agent) joinSerf(servers []*Agent) (stop func()) {
	socket, err := a.Host.ListenPacket(a.lanAddr())
	require.NoError(a.w, err)
	port := serfPort{a, socket, make(chan *memberlist.Packet, 64)}
	go port.receive()
	c := serf.DefaultConfig()
	c.NodeName, c.Tags, c.LogOutput = a.Name, map[string]string{"role": "node", "dc": "dc1"}, io.Discard
	c.MemberlistConfig.Transport, c.MemberlistConfig.LogOutput = port, io.Discard
	member, err := serf.Create(c)
	require.NoError(a.w, err)
	for _, s := range servers {
		_, err = member.Join([]string{s.lanAddr()}, true)
		require.NoError(a.w, err)
	}
	return func() { require.NoError(a.w, member.Shutdown()) }
}

func TestConsulAgentsLeaveACutOffServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ServerConfig: "consul_agents = true"})
		leader, victim := c.Leader(), c.Followers()[0]
		leader.fillFirstRound()
		free, trapped := w.NewAgent("free"), w.NewAgent("trapped")
		defer free.joinSerf(c.Servers)()
		defer trapped.joinSerf(c.Servers)()
		staleRead := func(host *Agent) glimpse {
			return (&consulCaller{host: host, servers: []*Agent{victim}}).look(changedKey, true).once(w.Context())
		}
		readers := newAudience(w)
		defer readers.dismiss()
		readers.at("a Consul agent", "").consulReads(free, []*Agent{victim, leader})
		readers.awaitFirstResponses()

		others := without(c.Servers, victim)
		victim.CutFrom(others...)
		trapped.CutFrom(others...)
		var commits commitTimes
		for round := 1; round <= changeRounds; round++ {
			mark := roundMark(round)
			leader.Put("/v1/kv/news", mark)
			leader.Put("/v1/catalog/register", dbInstance(round, "critical", mark))
			leader.Put("/v1/connect/intentions/exact?destination=web&source="+mark, `{"Action": "deny"}`)
			for kind := range commits {
				commits[kind][round] = time.Now()
			}
			time.Sleep(freshWithin)
			require.ErrorContains(w, staleRead(free).err, "No cluster leader")
			require.GreaterOrEqual(w, staleRead(trapped).age, freshWithin, "it reaches no fresher server, so it is served")
		}
		readers.dismiss()
		readers.judge(commits)

		leader.CutFrom(others...)
		time.Sleep(freshWithin)
		require.GreaterOrEqual(w, staleRead(free).age, freshWithin, "no server is fresh any more, so it is served")
	})
}

// The agent compares LastContact with its bound, but only when a response comes.
func TestConsulAgentsWatchReturnsAtItsMaxStale(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ServerConfig: "consul_agents = true"})
		victim := c.Followers()[0]
		caller := &consulCaller{host: w.NewAgent("consul"), servers: []*Agent{victim}}
		const bound, wait = 2 * time.Second, 20 * time.Second
		watch := func() (took, age time.Duration) {
			began := time.Now()
			reply, err := caller.call(w.Context(), "Catalog.ListServices", map[string]any{"AllowStale": true,
				"MinQueryIndex": 1 << 20, "MaxQueryTime": wait, "MaxStaleDuration": bound})
			require.NoError(w, err)
			var meta struct{ LastContact time.Duration }
			require.NoError(w, msgpack.Unmarshal(reply, &meta))
			return time.Since(began), meta.LastContact
		}
		took, _ := watch()
		require.GreaterOrEqual(w, took, wait)
		victim.CutFrom(c.Servers...)
		for range 5 { // An alias check asks again at once, and must get neither an error nor a busy loop.
			took, age := watch()
			require.InDelta(w, bound, took, float64(time.Second/2))
			require.GreaterOrEqual(w, age, bound)
		}
	})
}

// proxyDefaults is what a Consul agent gets for a proxy of web with the upstream db.
type proxyDefaults struct {
	Index           uint64
	LastContact     time.Duration
	UpstreamConfigs map[string]map[string]any
}

func (c *consulCaller) defaults(token string, after uint64) (d proxyDefaults) {
	w := c.host.w
	reply, err := c.call(w.Context(), "ConfigEntry.ResolveServiceConfig", map[string]any{"Name": "web",
		"Upstreams": []string{"db"}, "Token": token, "MinQueryIndex": after, "MaxQueryTime": freshWithin})
	require.NoError(w, err)
	var packed []byte
	require.NoError(w, msgpack.Unmarshal(reply, &packed))
	require.NoError(w, msgpack.Unmarshal(packed, &d))
	return d
}

// A server reads some things with its own rights, which no other server accepts.
func TestServerThatIsBehindServesDefaultsAndRoots(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ACL: true, ServerConfig: "consul_agents = true, ports { grpc = 8502 }"})
		leader, victim := c.Leader(), c.Followers()[0]
		leader.writeEntry(`{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`)
		leader.Put("/v1/acl/policy", `{"Name": "web", "Rules": "service \"web\" { policy = \"write\" }"}`)
		usual := leader.create("/v1/acl/token", `{"ServiceIdentities": [{"ServiceName": "web"}]}`).SecretID
		narrow := leader.create("/v1/acl/token", `{"Policies": [{"Name": "web"}]}`)
		victim.awaitText("/v1/acl/tokens?stale", narrow.AccessorID, true)
		caller := &consulCaller{host: w.NewAgent("consul"), servers: []*Agent{victim}}
		before := caller.defaults(usual, 0)

		heal := victim.StickStateMachine()
		leader.writeEntry(`{"Kind": "service-defaults", "Name": "db", "Protocol": "grpc"}`)
		require.Equal(w, "grpc", caller.defaults(usual, before.Index).UpstreamConfigs["db"]["protocol"])
		old := caller.defaults(narrow.SecretID, 0)
		require.Equal(w, "http", old.UpstreamConfigs["db"]["protocol"])
		require.Greater(w, old.LastContact, 4*time.Second, "the response admits its age")

		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(w.Context(), "x-consul-token", usual), freshWithin)
		defer cancel()
		stream, err := pbconnectca.NewConnectCAServiceClient(victim.GRPC()).WatchRoots(ctx, &pbconnectca.WatchRootsRequest{})
		require.NoError(w, err)
		leader.rotateRoot()
		for roots := new(pbconnectca.WatchRootsResponse); len(roots.Roots) < 2; {
			roots, err = stream.Recv()
			require.NoError(w, err)
		}

		heal()
		now := caller.defaults(narrow.SecretID, old.Index)
		require.Equal(w, "grpc", now.UpstreamConfigs["db"]["protocol"])
		require.Greater(w, now.Index, old.Index, "an agent ignores a response without a higher index")
	})
}

func (a *Agent) rotateRoot() (id string) {
	a.Put("/v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`)
	return get[struct{ ActiveRootID string }](a, "/v1/connect/ca/roots").ActiveRootID
}
