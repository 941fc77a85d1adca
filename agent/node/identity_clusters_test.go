package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// apart starts an agent that joins nobody.
func (c *cluster) apart(server bool, configure func(*Config)) *host {
	hosts := c.hosts
	for _, h := range hosts {
		h.cfg.Datacenter += " (hidden)"
	}
	h := c.start(server, configure)
	for _, h := range hosts {
		h.cfg.Datacenter = h.cfg.Datacenter[:len(h.cfg.Datacenter)-len(" (hidden)")]
	}
	return h
}

// newServer forms another cluster; with a host, at that one's address.
func (c *cluster) newServer(name string, at *host) *host {
	h := c.apart(true, func(cfg *Config) {
		cfg.Name, cfg.Bootstrap = name, true
		if at != nil {
			cfg.Address, cfg.RPCAddr, cfg.LAN.Swim.Addr = at.cfg.Address, at.cfg.RPCAddr, at.cfg.LAN.Swim.Addr
		}
	})
	c.until("it leads", func() bool { return h.server.leads() })
	return h
}

func (h *host) at() []netip.AddrPort { return []netip.AddrPort{h.cfg.LAN.Swim.Addr} }

// reboot restarts a node with its saved cluster.
func (h *host) reboot() {
	var err error
	h.cfg.Affiliation, err = identity.Parse([]byte(h.files[SavedCluster]))
	require.NoError(h.c.t, err)
	h.restart()
}

// seeks lets a client look for servers for a minute, as the daemon does with retry_join.
func (h *host) seeks(addrs ...[]netip.AddrPort) {
	var all []netip.AddrPort
	for _, a := range addrs {
		all = append(all, a...)
	}
	if h.cfg.RetryJoin == nil {
		h.cfg.RetryJoin = []string{"servers.example"}
		h.identity.RetryJoin = h.cfg.RetryJoin
	}
	for range 12 {
		h.Seek(all)
		h.Drain()
		h.c.pass(5 * time.Second)
	}
}

func (h *host) joins(o *host, force bool) error {
	var result *swim.JoinResult
	h.JoinByOperator(o.at(), force, func(r swim.JoinResult) { result = &r })
	h.Drain()
	h.c.until("the join has ended", func() bool { return result != nil })
	return result.Err
}

func (h *host) hasKey(key string) bool {
	a, _, err := h.machine.Read(&catalog.KVGetQuery{Key: key})
	require.NoError(h.c.t, err)
	return a.Value.(*catalog.DirEntry) != nil
}

// requireWritesTo checks which server gets a client's write.
func (h *host) requireWritesTo(server *host) {
	h.c.t.Helper()
	h.c.pass(5 * time.Second)
	require.Equal(h.c.t, server.Cluster(), h.Cluster())
	require.Equal(h.c.t, wire.OK, h.put("mine").Code)
	require.True(h.c.t, server.hasKey("mine"))
}

func oneAndOne(t *testing.T) (c *cluster, server, client *host) {
	c = newCluster(t, 1, 1)
	c.until("the client knows its cluster", func() bool { return c.hosts[1].Cluster() != "" })
	return c, c.hosts[0], c.hosts[1]
}

func TestJoinOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	other := c.newServer("other", nil)
	otherClient := c.apart(false, func(*Config) {})
	require.NoError(t, otherClient.joins(other, false))
	otherClient.requireWritesTo(other)
	for _, pair := range [][2]*host{{client, other}, {client, otherClient}, {otherClient, server}} {
		require.ErrorContains(t, pair[0].joins(pair[1], false), "join -switch-cluster")
	}
	require.ErrorContains(t, server.joins(otherClient, true), "only with an empty data directory")
	c.pass(time.Minute)
	for _, h := range c.hosts {
		require.Len(t, h.Members(), 2)
	}

	require.NoError(t, client.joins(other, true))
	require.True(t, client.said("moves to another cluster"))
	client.requireWritesTo(other)
	require.Len(t, other.Members(), 3, "it brings no member along")
	client.crash()
	client.reboot() // and asks everybody
	client.requireWritesTo(other)
}

// Before gossip has noticed anything, the old address gets requests, pings and events.
func TestAnotherClusterAtTheServersAddress(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	client.seeks(server.at())
	server.crash()
	other := c.newServer("other", server)
	err := client.lan.FireEvent(c.now, "deploy", nil, false)
	require.NoError(t, err)
	require.NotEqual(t, wire.OK, client.put("mine").Code)
	client.seeks(server.at())
	client.crash()
	client.reboot()
	client.seeks(server.at())
	require.NotEqual(t, wire.OK, client.put("mine").Code)
	require.False(t, other.hasKey("mine"))
	require.Len(t, other.Members(), 1)
	require.Zero(t, other.GossipStats().PacketsReceived)
	require.Equal(t, "other", client.OtherServers()[0].Name)

	other.crash()
	server.reboot()
	client.requireWritesTo(server)
}

// A new agent at a reused address waits for its own seeds.
func TestNewAgentIsNotCaptured(t *testing.T) {
	t.Parallel()
	c, server, _ := oneAndOne(t)
	told, untold := c.apart(false, func(*Config) {}), c.apart(false, func(*Config) {})
	told.Join([]netip.AddrPort{netip.MustParseAddrPort("10.9.0.1:8301")}, func(swim.JoinResult) {})
	server.lan.AddSeeds(c.now, append(told.at(), untold.at()...))
	c.pass(2 * time.Minute)
	require.Empty(t, told.Cluster())
	require.Equal(t, server.Cluster(), untold.Cluster())
	require.NoError(t, server.joins(told, false))
	told.requireWritesTo(server)
}

func restoreFrom(t *testing.T, to, from *host) {
	for _, step := range []wire.RestoreStep{wire.RestoreBegin, wire.RestoreEnd} {
		r := &wire.Restore{Step: step, ID: "1@" + string(from.Cluster()), Checked: true}
		require.True(t, to.ask(&wire.Request{Command: wire.AppendRestore(nil, r)}).Result.OK)
	}
}

// When its servers are gone, a client follows only what an operator has put in their place.
func TestWhichReplacementAClientFollows(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		server                                              string
		restored, said, beside, repointed, edited, unlisted bool
		ephemeral                                           bool
		follows                                             bool
	}{
		"a stranger":                      {server: "other"},
		"the same name":                   {server: "n0"},
		"the same name, not listed":       {server: "n0", unlisted: true},
		"the same name, as a neighbour":   {server: "n0", beside: true},
		"a restored snapshot":             {server: "other", restored: true, follows: true},
		"a copy for staging":              {server: "other", restored: true, beside: true},
		"a cut-over":                      {server: "other", restored: true, beside: true, repointed: true, follows: true},
		"its name resolves to a stranger": {server: "other", repointed: true},
		"retry_join was edited":           {server: "other", repointed: true, edited: true, follows: true},
		"replaces_cluster":                {server: "other", said: true, follows: true},
		"any":                             {server: "other", ephemeral: true, follows: true},
		"any, not listed":                 {server: "other", ephemeral: true, unlisted: true},
		"any at a neighbour":              {server: "other", ephemeral: true, beside: true},
		"replaces_cluster, not listed":    {server: "other", said: true, unlisted: true},
		"replaces_cluster at a neighbour": {server: "other", said: true, beside: true, follows: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, server, client := oneAndOne(t)
			client.seeks(server.at())
			other := c.newServer(x.server, nil)
			if x.restored {
				restoreFrom(t, other, server)
			}
			if x.said {
				other.cfg.Replaces = server.Cluster()
				require.NoError(t, other.Reload(other.cfg))
			}
			if x.ephemeral {
				other.giveUp(clusterid.Any)
			}
			if x.beside {
				client.seeks(server.at(), other.at())
				require.NoError(t, server.stopped)
				require.Equal(t, server.Cluster(), client.Cluster())
			}
			server.crash()
			client.crash()
			if x.edited {
				client.cfg.RetryJoin = []string{"others.example"}
			}
			client.reboot()
			switch {
			case x.repointed:
				client.seeks(other.at())
			case x.unlisted:
				client.seeks(server.at())
			default:
				client.seeks(server.at(), other.at())
			}
			if x.follows {
				client.requireWritesTo(other)
				return
			}
			require.Equal(t, server.Cluster(), client.Cluster())
			require.Len(t, other.Members(), 1)
		})
	}
}

// An agent without retry_join follows its server if that restarts without data on purpose, as -dev does.
func TestClientFollowsARestartedDevServer(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	server.crash()
	again := c.newServer(server.cfg.Name, server)
	c.pass(time.Minute)
	require.True(t, client.IsClusterGone())
	again.giveUp(clusterid.Any)
	c.pass(time.Minute)
	client.requireWritesTo(again)
}

func TestClientThatLeftJoinsElsewhere(t *testing.T) {
	t.Parallel()
	c, server, client := oneAndOne(t)
	other := c.newServer("other", nil)
	client.leaves()
	server.crash() // so that the restart finds nobody
	client.reboot()
	c.pass(time.Second)
	require.Equal(t, server.Cluster(), client.Cluster(), "clients leave at each ordinary restart")
	require.NoError(t, client.joins(other, false))
	client.requireWritesTo(other)
}

func TestOnlyServerIsReplaced(t *testing.T) {
	t.Parallel()
	for _, prune := range []bool{false, true} {
		c, server, client := oneAndOne(t)
		server.crash()
		c.pass(time.Minute)
		heir := c.start(true, func(cfg *Config) { cfg.Expect, cfg.AskFirst = 1, true })
		c.pass(time.Second)
		heir.FormCluster()
		c.pass(time.Minute)
		require.False(t, heir.server.leads())
		require.True(t, heir.said("set replaces_cluster"))
		require.NoError(t, heir.ForceLeave(server.cfg.Name, false, prune))
		heir.Drain()
		c.pass(5 * time.Second)
		require.True(t, heir.server.leads())
		client.requireWritesTo(heir)

		server.reboot() // it has the only data, so nobody stops it
		c.pass(time.Minute)
		require.NoError(t, server.stopped)
		require.True(t, heir.said("two clusters have the same origin"))
		client.requireWritesTo(heir)
	}
}

// A claim in gossip stops no server, and moves no client: the successor has to answer at its server port.
func TestForgedSuccessor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	server, client := c.hosts[0], c.hosts[2]
	c.until("the client knows its cluster", func() bool { return client.Cluster() != "" })
	own := server.Cluster()
	c.hosts[1].crash() // a cluster with a leader would not yield anyway
	c.pass(time.Minute)
	liar := c.start(true, func(*Config) {})
	liar.bare = true
	c.pass(5 * time.Second)
	liar.identity.SetCluster(own.WithName("forged"))
	liar.Drain()
	c.pass(time.Minute)
	require.NoError(t, server.stopped)
	require.Equal(t, own, client.Cluster())

	liar.bare = false // now it has the certificate of a server
	c.until("the server stops", func() bool { return server.stopped != nil })
	require.ErrorAs(t, server.stopped, new(*identity.ReplacedError))
}

// A new server follows a leader before it has a log. The leader's address passes to another cluster.
func TestEmptyServerWritesOnlyToItsLeadersCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.hosts[0]
	c.intercept = func(_, _ *host, e transport.Envelope) bool {
		m, err := wire.DecodeRaft(e.Payload)
		return e.Class == transport.Raft && err == nil && (len(m.Entries) > 0 || m.Type == raft.MsgSnapshot)
	}
	h := c.start(true, func(*Config) {})
	c.until("it follows", func() bool { return h.LeaderAddr() != "" })
	require.Empty(t, h.Cluster())
	leader.crash()
	h.paused = true
	other := c.newServer("other", leader)
	h.paused = false
	require.NotEqual(t, wire.OK, h.put("mine").Code)
	require.False(t, other.hasKey("mine"))
}

func TestRaftIgnoresOtherClusters(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.hosts[0]
	own := h.Cluster()
	format := uint8(level.Newest)
	raises := func(cluster string) bool {
		_, before := h.Role()
		m := raft.Message{Type: raft.MsgAppend, From: "x", To: h.cfg.Raft.ID, Term: before + 5, Cluster: cluster, Level: format}
		h.OnMessage(transport.Envelope{From: "10.9.0.1:8300", Class: transport.Raft, Payload: wire.AppendRaft(nil, &m)})
		h.Drain()
		_, term := h.Role()
		return term > before
	}
	require.False(t, raises("other"))
	require.True(t, raises(string(own)))
	require.True(t, raises(""), "a server that has not learned its cluster")
	format = level.Required - 1
	require.False(t, raises(string(own)), "a server of an older release")
	format = level.Newest
	h.identity.Cluster = own.WithName("new")
	require.False(t, raises(string(own)))
	require.False(t, raises(""), "a replaced server")
}

// A third datacenter stays with the cluster that it knows under a name.
func TestTwoClustersWithOneNameInTheWAN(t *testing.T) {
	t.Parallel()
	in := func(dc string) func(*Config) {
		return func(cfg *Config) {
			cfg.Datacenter, cfg.Bootstrap = dc, true
			cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
		}
	}
	c := &cluster{t: t, now: time.Hour}
	prod, test, third := c.apart(true, in("dc1")), c.apart(true, in("dc1")), c.apart(true, in("dc2"))
	c.pass(5 * time.Second)
	join := func(from, to *host) (err error) {
		require.NoError(t, from.JoinWAN([]netip.AddrPort{to.cfg.WAN.Swim.Addr}, func(r swim.JoinResult) { err = r.Err }))
		from.Drain()
		c.pass(5 * time.Second)
		return err
	}
	write := &wire.Request{Datacenter: "dc1", Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "k"})}
	require.NoError(t, join(third, prod))
	require.ErrorContains(t, join(test, prod), "another cluster")
	require.ErrorContains(t, join(third, test), "force-leave -wan")
	prod.crash()
	c.pass(5 * time.Minute)
	require.NotEqual(t, wire.OK, third.ask(write).Code)

	require.NoError(t, third.ForceLeave("n0.dc1", true, false))
	third.Drain()
	require.NoError(t, join(third, test))
	require.Equal(t, wire.OK, third.ask(write).Code)
	require.True(t, test.hasKey("k"))
}
