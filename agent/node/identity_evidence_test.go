package node

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store/memstore"
	"concord/swim"
	"concord/transport"
)

// rebootApart is reboot, after which the node joins only the given hosts.
func (h *host) rebootApart(peers ...*host) {
	all := h.c.hosts
	h.c.hosts = peers
	h.reboot()
	h.c.hosts = all
}

// The agent is in a pool, but has no cluster. It restarts, and another cluster has an address that it remembers.
func TestAgentWithoutAClusterRemembersItsPool(t *testing.T) {
	t.Parallel()
	unanswered := func(c *cluster, server bool) *host {
		c.intercept = func(_, _ *host, e transport.Envelope) bool {
			return e.Class != transport.Gossip && e.Class != transport.GossipStream
		}
		defer func() { c.intercept = nil }()
		h := c.start(server, func(*Config) {})
		c.pass(time.Second)
		require.Empty(c.t, h.Cluster())
		return h
	}
	for name, start := range map[string]func(*cluster) *host{
		"a new client": func(c *cluster) *host { return unanswered(c, false) },
		"a new server": func(c *cluster) *host { return unanswered(c, true) },
		"a server that lost its log": func(c *cluster) *host {
			h := c.start(true, func(*Config) {})
			c.until("it has the log", func() bool { return h.Cluster() != "" })
			c.pass(time.Second)
			h.logs, h.state = vfs.NewMem(), &states{current: memstore.NewDisk()}
			return h
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1, 0)
			server, h := c.hosts[0], start(c)
			h.crash()
			server.crash()
			other := c.newServer("other", nil)
			h.rebootApart(other)
			c.pass(time.Minute)
			h.seeks(server.at(), other.at())
			require.Empty(t, h.Cluster())
			require.Len(t, other.Members(), 1)

			server.rebootApart(h)
			c.until("it is in its cluster", func() bool { return h.Cluster() == server.Cluster() })
		})
	}
}

// A new agent has joined through a client, and has not reached the server yet. Then another cluster gets that address.
func TestNewAgentThatKnowsItsServerOnlyFromGossip(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		other                           string
		server, restarts, gone, follows bool
	}{
		"a client":                   {other: "other"},
		"a server":                   {other: "other", server: true},
		"after a restart":            {other: "other", server: true, restarts: true},
		"the same name":              {other: "n0", server: true},
		"the server had failed then": {other: "other", server: true, gone: true, follows: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, server, client := oneAndOne(t)
			server.crash()
			if x.gone {
				c.pass(time.Minute)
			}
			h := c.apart(x.server, func(*Config) {})
			require.NoError(t, h.joins(client, false))
			c.pass(time.Second)
			if x.restarts {
				h.crash()
				c.pass(time.Minute)
				h.rebootApart(client)
			}
			other := c.newServer(x.other, server)
			h.seeks(other.at())
			if x.follows {
				require.Equal(t, other.Cluster(), h.Cluster())
				return
			}
			require.Empty(t, h.Cluster())
			require.Len(t, other.Members(), 1)

			other.crash()
			server.rebootApart(h)
			c.until("it is in its cluster", func() bool { return h.Cluster() == server.Cluster() })
		})
	}
}

// The agent takes the first cluster that replies, and the other one never hears of it.
func TestNewAgentJoinsTwoClustersAtOnce(t *testing.T) {
	t.Parallel()
	c, server, _ := oneAndOne(t)
	other := c.newServer("other", nil)
	otherClient := c.apart(false, func(*Config) {})
	require.NoError(t, otherClient.joins(other, false))
	h := c.apart(true, func(*Config) {})
	h.Join(slices.Concat(server.at(), other.at()), func(swim.JoinResult) {})
	h.Drain()
	c.pass(time.Second)
	require.Equal(t, server.Cluster(), h.Cluster())
	require.Len(t, other.Members(), 2)
	require.Len(t, otherClient.Members(), 2)
}

func TestEmptyServerTakesNoLogOfAnotherPool(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	server.crash()
	h := c.apart(true, func(*Config) {})
	require.NoError(t, h.joins(client, false))
	require.False(t, h.server.admitsRaft(&raft.Message{Cluster: "other"}))
	old := &raft.Message{Cluster: string(server.Cluster())}
	require.True(t, h.server.admitsRaft(old))
	require.True(t, h.server.admitsRaft(&raft.Message{Cluster: string(server.Cluster().WithName("next"))}))
	require.False(t, h.server.admitsRaft(old), "it has heard the successor")
	require.True(t, h.server.admitsRaft(&raft.Message{}), "an earlier release")
}

// Two servers with one datacenter name meet in the WAN pool before they have clusters. Then one of them falls silent.
func TestServerOfThisDatacenterInTheWANOnly(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	start := func() *host {
		return c.apart(true, func(cfg *Config) {
			cfg.Expect, cfg.AskFirst = 1, true
			cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
		})
	}
	a, b := start(), start()
	join := func() {
		require.NoError(t, b.JoinWAN([]netip.AddrPort{a.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
		b.Drain()
		c.pass(time.Second)
	}
	join()
	require.Len(t, a.WANMembers(), 2)
	a.FormCluster()
	c.until("it leads", a.server.leads)
	require.Len(t, a.WANMembers(), 1)
	join()
	require.Len(t, a.WANMembers(), 1)

	require.NoError(t, b.joins(a, false))
	c.pass(5 * time.Second)
	require.Len(t, a.WANMembers(), 2, "now it is a server of this cluster")
}

// The lost servers must not take the recovered server's term, with which they would depose it.
func TestRaftIgnoresAnUnnamedMessageOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h, other := c.hosts[0], c.newServer("other", nil)
	m := &raft.Message{From: other.cfg.Raft.ID}
	require.True(t, h.server.admitsRaft(m))
	require.Error(t, h.joins(other, false))
	require.False(t, h.server.admitsRaft(m))
}

// A rebuilt server enters the WAN pool before it has a cluster, and so takes the place of its namesake.
func TestRebuiltServerInTheWANBeforeItsClusterForms(t *testing.T) {
	t.Parallel()
	t.Run("at a new address", func(t *testing.T) { rebuildInWAN(t, false) })
	t.Run("at its old address", func(t *testing.T) { rebuildInWAN(t, true) })
}

func rebuildInWAN(t *testing.T, sameAddress bool) {
	withWAN := func(cfg *Config) { cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302) }
	c := newClusterOf(t, 2, 0, withWAN)
	old := slices.Clone(c.hosts)
	far := c.apart(true, func(cfg *Config) { withWAN(cfg); cfg.Datacenter, cfg.Bootstrap = "dc2", true })
	joinFar := func(h *host) {
		require.NoError(t, h.JoinWAN([]netip.AddrPort{far.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
		h.Drain()
		c.pass(10 * time.Second)
	}
	joinFar(old[0])
	old[0].crash()
	if !sameAddress { // at the old address, it must not depend on the failure of all other old servers
		old[1].crash()
	}
	c.intercept = func(from, to *host, _ transport.Envelope) bool { // only far talks to the old cluster
		return from == old[1] && to != far || to == old[1] && from != far
	}
	c.pass(5 * time.Minute)
	rebuilt := c.apart(true, func(cfg *Config) {
		if was := &old[0].cfg; sameAddress {
			cfg.Address, cfg.RPCAddr, cfg.LAN.Swim.Addr = was.Address, was.RPCAddr, was.LAN.Swim.Addr
		}
		withWAN(cfg)
		cfg.Name, cfg.Expect, cfg.AskFirst = old[0].cfg.Name, 1, true
	})
	joinFar(rebuilt)
	rebuilt.FormCluster()
	c.pass(time.Minute)
	require.NotEmpty(t, rebuilt.Cluster())
	m, _ := far.wan.Member(wanName(rebuilt.cfg.Name, "dc1"))
	require.EqualValues(t, rebuilt.Cluster(), m.Tags[TagCluster])
}

// Empty servers have the names of all old ones. Only one of them sees the old claims, before its own overwrite them.
// They wait until an operator gives up the cluster.
func TestNamesakeThatHasSeenNoOldServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	client := c.hosts[2]
	c.until("the client knows its cluster", func() bool { return client.Cluster() != "" })
	c.hosts[0].crash()
	c.hosts[1].crash()
	c.pass(time.Minute)
	start := func(name string) *host { return c.apart(true, func(cfg *Config) { cfg.Name, cfg.Expect = name, 2 }) }
	sees, blind := start("n0"), start("n1")
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return e.Class == transport.RPC || (from == blind || to == blind) && sees.identity.Pool != ""
	}
	require.NoError(t, blind.joins(sees, false))
	require.NoError(t, sees.joins(client, false))
	c.pass(time.Second)
	c.intercept = nil
	c.pass(time.Minute)
	require.Empty(t, sees.Cluster()+blind.Cluster())
	require.True(t, client.IsClusterGone())
	sees.giveUp(client.Cluster())
	blind.giveUp(client.Cluster())
	c.until("they have a leader", func() bool { return sees.server.leads() || blind.server.leads() })
	require.True(t, blind.Cluster().Heir())
}

// Empty servers hold a request until they have a leader. Only then do they know that it is for another cluster.
func TestRequestThatWaitsWhileAnotherClusterForms(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]*wire.Read{
		"default": {Query: &catalog.KVGetQuery{Key: "k"}},
		"stale":   {Query: &catalog.KVGetQuery{Key: "k"}, Consistency: wire.Stale},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, server, client := oneAndOne(t)
			server.crash()
			empty := c.apart(true, func(cfg *Config) {
				cfg.Name, cfg.Bootstrap, cfg.Listens = server.cfg.Name, true, true
				cfg.Address, cfg.RPCAddr, cfg.LAN.Swim.Addr = server.cfg.Address, server.cfg.RPCAddr, server.cfg.LAN.Swim.Addr
			})
			require.NotEqual(t, wire.OK, client.ask(&wire.Request{Read: read}).Code)
			require.True(t, empty.server.leads())
		})
	}
}
