package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/gossip"
	"concord/internal/prng"
	"concord/raft"
	"concord/store/memstore"
	"concord/swim"
	"concord/transport"
)

// Members that fail become critical and keep their services. Members that leave are removed.
func TestMembersInTheCatalog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 2)
	failed, leaver := c.hosts[3], c.hosts[4]
	failed.crash()
	c.until("its check is critical", func() bool { return c.serfHealth()["n3"] == catalog.HealthCritical })
	require.Len(t, c.passing(), 4)
	c.pass(5 * time.Minute)
	require.Equal(t, catalog.HealthCritical, c.serfHealth()["n3"], "it may come back")
	require.Regexp(t, `10.1.0.5:8301 .*\nlost=10.1.0.4%3A8301&`, c.hosts[0].files[SavedPeers], "the failed are asked last")
	require.Equal(t, swim.Former{Name: "n0", Addr: c.hosts[0].cfg.LAN.Swim.Addr}, swim.ParseFormer(c.hosts[0].files[SavedMember]))

	leaver.leaves()
	c.until("it is out of the catalog", func() bool { return c.serfHealth()["n4"] == "" })
	require.Len(t, c.serfHealth(), 4)
}

// A member that is only restarted keeps its sessions. Without any, one whose host vanishes fails at once.
func TestRestartKeepsSessions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 2)
	holder, other := c.hosts[3], c.hosts[4]
	s := catalog.Session{ID: sessionID, Node: "n3", Behavior: catalog.BehaviorRelease,
		NodeChecks: []string{catalog.SerfCheckID}}
	require.True(t, holder.command(&catalog.CreateSession{Session: s}).OK)
	other.paused = true
	failed := func(name string) func() bool {
		return func() bool { m, _ := c.boss().Member(name); return m.State == swim.StateDead }
	}
	c.until("the other one has failed", failed("n4"))
	c.pass(returnTime / 2)
	require.Equal(t, catalog.HealthCritical, c.serfHealth()["n4"])
	holder.paused = true
	c.until("the holder has failed", failed("n3"))
	c.pass(returnTime / 2)
	require.Equal(t, catalog.HealthPassing, c.serfHealth()["n3"])
	holder.paused, holder.backlog = false, nil
	holder.restart()
	c.pass(time.Minute)
	require.Equal(t, 1, holder.sessions())
	holder.crash()
	c.until("it has failed", failed("n3"))
	began := c.now
	c.until("its session is gone", func() bool { return c.serfHealth()["n3"] == catalog.HealthCritical })
	require.InDelta(t, returnTime, c.now-began, float64(time.Second))
	require.Zero(t, c.boss().sessions())
}

// Any agent accepts any request. If a server cannot answer one, it sends it to the leader.
func TestRequestsAnywhere(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	for _, h := range c.hosts {
		key := h.cfg.Name
		require.True(t, h.put(key).Result.OK)
		for _, level := range []wire.Consistency{wire.Default, wire.Consistent, wire.Stale} {
			c.pass(time.Second) // followers learn what is committed
			resp := h.ask(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: key}, Consistency: level}})
			require.Contains(t, string(resp.Answer.Value.(*catalog.DirEntry).Value), key)
			require.Equal(t, level, resp.Consistency)
			require.True(t, resp.KnownLeader)
			require.Less(t, resp.LastContact, time.Second)
		}
	}
}

// A blocking read is answered when its result changes, or otherwise when its time is over.
func TestBlockingReads(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	client := c.hosts[1]
	client.put("a")
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: "a"}}
	read.MinIndex, read.Wait = client.ask(&wire.Request{Read: read}).Answer.Index, time.Minute
	client.OnRequest(100, &wire.Request{Read: read})
	client.Drain()
	client.put("b")
	c.pass(10 * time.Second)
	require.Nil(t, client.answers[100], "another key")
	client.put("a")
	c.until("the change is told", func() bool { return client.answers[100] != nil })
	require.Greater(t, client.answers[100].Answer.Index, read.MinIndex)

	began := c.now
	read.MinIndex = client.answers[100].Answer.Index
	require.Equal(t, read.MinIndex, client.ask(&wire.Request{Read: read}).Answer.Index)
	require.InDelta(t, time.Minute, c.now-began, float64(5*time.Second))
}

// An operator can hand leadership to a named server. A leader with a stuck disk hands over by itself.
func TestLeadershipIsHandedOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	client, first := c.hosts[3], c.boss()
	next := c.hosts[0]
	if next == first {
		next = c.hosts[1]
	}
	require.Equal(t, wire.OK, client.ask(&wire.Request{Procedure: &wire.TransferLeader{ID: next.cfg.ID}}).Code)
	require.Equal(t, next, c.boss())
	require.Equal(t, wire.Refused, client.ask(&wire.Request{Procedure: &wire.TransferLeader{ID: "nobody"}}).Code)
	first.crash()
	resp := client.ask(&wire.Request{Procedure: &wire.TransferLeader{ID: first.cfg.ID}})
	require.Equal(t, wire.Unknown, resp.Code, "it does not answer")
	require.Equal(t, next, c.boss())
	first.restart()
	c.until("it is back", func() bool { return first.machine.Index() == next.machine.Index() })

	next.stuck = true
	next.OnRequest(100, &wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})})
	next.Drain()
	c.until("another server leads", func() bool { return c.boss() != nil && c.boss() != next })
	require.True(t, next.said("is the disk stuck?"))
	require.True(t, next.said("transferring leadership because of the stuck disk"))
	next.stuck = false
	next.write()
	c.until("the disk is well again", func() bool { return next.said("writes to the raft log complete again") })
	require.NotNil(t, next.answers[100])
}

// The configuration of Raft follows the servers. New ones get a vote once they are stable. Those that leave, or that an
// operator removes, lose it.
func TestServersComeAndGo(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	voters := func() (n int) {
		for _, v := range c.hosts[3].ask(&wire.Request{Procedure: &wire.RaftConfiguration{}}).Reply.Servers {
			if v.Voter {
				n++
			}
		}
		return n
	}
	require.Equal(t, 3, voters())
	fourth := c.start(true, func(*Config) {})
	c.until("it has a vote", func() bool { return voters() == 4 })
	health := c.hosts[3].ask(&wire.Request{Procedure: &wire.AutopilotHealth{}}).Reply.Health
	require.True(t, health.Healthy)
	require.Equal(t, 1, health.FailureTolerance)

	fourth.leaves()
	c.until("it lost its vote", func() bool { return voters() == 3 })
	leader := c.boss()
	leader.leaves()
	c.until("another server leads", func() bool { return c.boss() != nil && voters() == 2 })

	// A server that fails is removed when enough others are left.
	c.start(true, func(*Config) {})
	c.start(true, func(*Config) {})
	c.until("both have votes", func() bool { return voters() == 4 })
	c.hosts[5].crash()
	c.until("autopilot removes it", func() bool { return voters() == 3 })
	st, _ := c.boss().RaftStatus()
	require.False(t, st.Config.HasVoter(raft.ID(c.hosts[5].cfg.ID)))
}

// While no server leads, requests wait, and fail in the end. If there is a leader again in time, they are answered.
func TestWithoutLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	survivor := c.hosts[0]
	for _, h := range c.hosts[1:] {
		h.crash()
	}
	c.pass(time.Minute)
	require.Nil(t, c.boss())
	require.True(t, survivor.said("the quorum is lost"))
	began := c.now
	resp := survivor.put("a")
	require.Equal(t, wire.NoLeader, resp.Code)
	require.InDelta(t, survivor.cfg.HoldTimeout, c.now-began, float64(2*time.Second))
	stale := &wire.Read{Query: &catalog.NodesQuery{}, Consistency: wire.Stale}
	require.Equal(t, wire.OK, survivor.ask(&wire.Request{Read: stale}).Code)

	survivor.OnRequest(100, &wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})})
	survivor.Drain()
	c.hosts[1].down = false // it was only cut off
	c.until("the write is done", func() bool { return survivor.answers[100] != nil })
	require.Equal(t, wire.OK, survivor.answers[100].Code)
}

// Agents send the leader their coordinates, and it writes them in batches.
func TestCoordinatesGetIntoTheCatalog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 2)
	c.until("those of all are there", func() bool {
		a, _, err := c.boss().machine.Read(&catalog.CoordinatesQuery{})
		require.NoError(t, err)
		return len(a.Value.([]*catalog.Coordinate)) == 3
	})
	require.NotNil(t, c.hosts[1].coordinate.sent, "it need not be told again before it moves")
}

// A server that joins late gets a snapshot, because the log no longer has its first entry. A server that was down gets
// the missing entries. Neither answers from its own state before it has caught up.
func TestServersCatchUp(t *testing.T) {
	t.Parallel()
	small := func(cfg *Config) { cfg.FlushBytes, cfg.TrailingLogs = 2000, 5 }
	c := newClusterOf(t, 3, 0, small)
	down := c.hosts[1]
	if down == c.boss() {
		down = c.hosts[2]
	}
	down.crash()
	c.pass(time.Minute) // the log is kept for it for a while
	for i := range 100 {
		require.True(t, c.boss().put(fmt.Sprint("key", i)).Result.OK)
	}
	require.Greater(t, c.boss().log.State().FirstIndex, uint64(20), "the log is compacted")
	for _, h := range c.hosts { // which have the last entries in memory
		if h != down {
			h.crash()
			h.restart()
		}
	}
	late := c.start(true, small)
	down.restart()
	read := &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "key99"}, Consistency: wire.Stale}}
	for _, h := range []*host{late, down} {
		resp := h.ask(read)
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.NotNil(t, resp.Answer.Value.(*catalog.DirEntry), h.cfg.Name)
	}
	c.until("it has the snapshot", func() bool { return late.said("installed remote snapshot") })
	require.False(t, late.said("failed to write a snapshot chunk"))
	c.until("all have the same", func() bool {
		return late.machine.Index() == c.boss().machine.Index() && down.machine.Index() == c.boss().machine.Index()
	})
}

// When the last voter leaves, it makes the remaining server a voter.
func TestTheLastVoterHasASuccessor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	first, next := c.boss(), c.start(true, func(*Config) {})
	c.until("it has the log", func() bool {
		return next.machine.Index() == first.machine.Index() && len(c.serfHealth()) == 2
	})
	first.leaves()
	c.until("it leads", func() bool { return next.server.leads() })
	require.True(t, next.put("a").Result.OK)
	began := c.now
	next.leaves()
	require.Less(t, c.now-began, 5*time.Second, "it waits for no successor")
}

// A server has promised to form its first cluster with certain others. It keeps that promise over a restart. The
// servers that asked for it can still form a cluster later.
func TestPromises(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	promised := c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	promise := func(set string) {
		promised.crash()
		require.NoError(t, promised.log.SetPromise(set))
		promised.restart()
	}
	promise("x,y,z")
	for range 2 {
		c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	}
	c.pass(time.Minute)
	require.Nil(t, c.boss())
	require.True(t, promised.said("waiting for them"))
	promise("")
	c.until("they form a cluster", func() bool { return c.boss() != nil })
}

// A server gives only one promise at a time.
func TestOnePromiseAtATime(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	h := c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	own := h.cfg.ID
	set := func(first string) wire.Bootstrap {
		return wire.Bootstrap{ID: first, Set: []string{first, own, "z"}, Attempt: 7}
	}
	code := func(p wire.Procedure) wire.Code { return h.ask(&wire.Request{Procedure: p}).Code }
	others := wire.Bootstrap{ID: "a", Set: []string{"a", "b", "c"}}
	require.Equal(t, wire.Refused, code(&wire.BootstrapPromise{Bootstrap: others}), "it is not one of them")
	require.Equal(t, wire.OK, code(&wire.BootstrapPromise{Bootstrap: set("a")}))
	require.Equal(t, wire.OK, code(&wire.BootstrapPromise{Bootstrap: set("a")}), "again")
	require.Equal(t, wire.Refused, code(&wire.BootstrapPromise{Bootstrap: set("b")}))
	other := set("a")
	other.Attempt++
	h.OnRequest(100, &wire.Request{Procedure: &wire.BootstrapRelease{Bootstrap: other}})
	require.Equal(t, wire.Refused, code(&wire.BootstrapPromise{Bootstrap: set("b")}), "the release is of another attempt")
	require.Equal(t, wire.OK, code(&wire.BootstrapRelease{Bootstrap: set("a")}))
	require.Equal(t, wire.OK, code(&wire.BootstrapPromise{Bootstrap: set("b")}))
}

// If the clocks of a machine disagree, its leases do not count, and the log says so.
func TestClocksThatDisagree(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	c.ahead = time.Minute
	c.until("it is told", func() bool { return c.hosts[0].said("the monotonic clock disagree") })
	require.True(t, c.hosts[0].put("a").Result.OK)
}

// Servers of two datacenters forward requests to each other: writes, events, and operations on keys.
func TestTwoDatacenters(t *testing.T) {
	t.Parallel()
	keys := []string{"AAAAAAAAAAAAAAAAAAAAAA==", "AQEBAQEBAQEBAQEBAQEBAQ=="}
	encrypted := func(cfg *Config) {
		for i, pool := range []*gossip.Config{&cfg.LAN, &cfg.WAN} {
			ring, err := gossip.NewKeyring(keys[i])
			require.NoError(t, err)
			pool.Keyring, pool.Random = ring, prng.New(1).Fork(fmt.Sprint(cfg.Name, i))
		}
		if cfg.Server {
			cfg.WAN.Swim.Addr = netip.AddrPortFrom(cfg.LAN.Swim.Addr.Addr(), 8302)
		}
	}
	c := newClusterOf(t, 1, 1, encrypted)
	own, client := c.hosts[0], c.hosts[1]
	abroad := c.start(true, func(cfg *Config) {
		cfg.Datacenter, cfg.Bootstrap = "dc2", true
		encrypted(cfg)
	})
	require.NoError(t, abroad.JoinWAN([]netip.AddrPort{own.cfg.WAN.Swim.Addr}, func(swim.JoinResult) {}))
	abroad.Drain()
	c.until("they know each other", func() bool { return len(own.Datacenters()) == 2 && len(abroad.Datacenters()) == 2 })
	for _, h := range c.hosts {
		lan, wan := h.Keys().Encrypted()
		require.True(t, lan)
		require.Equal(t, h != client, wan)
	}
	require.Equal(t, []string{"dc1", "dc2"}, client.ask(&wire.Request{Procedure: &wire.Datacenters{}}).Reply.Datacenters)
	require.Len(t, client.ask(&wire.Request{Procedure: &wire.CoordinateDatacenters{}}).Reply.Maps, 2)

	set := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "a"})
	write := &wire.Request{Datacenter: "dc2", Command: set}
	require.True(t, client.ask(write).Result.OK)
	read := &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "a"}}}
	require.Nil(t, client.ask(read).Answer.Value)
	read.Datacenter = "dc2"
	require.NotNil(t, client.ask(read).Answer.Value.(*catalog.DirEntry))
	require.Equal(t, wire.NoPath, client.ask(&wire.Request{Datacenter: "dc3", Command: set}).Code)

	// Install and use a new key in the other datacenter from here.
	for _, op := range []gossip.KeyRequest{{Op: gossip.InstallKey, Key: keys[1]}, {Op: gossip.UseKey, Key: keys[1]},
		{Op: gossip.RemoveKey, Key: keys[0]}} {
		req, err := own.Keys().KeyringRequest("dc2", op)
		require.NoError(t, err)
		r := own.Keys().KeyringAnswer(own.ask(req))
		require.NoError(t, r.Err)
		require.Equal(t, 1, r.NumNodes)
	}
	require.EqualError(t, own.Keys().KeyringAnswer(&wire.Response{Code: wire.Refused, Err: "why"}).Err, "why")
	require.Equal(t, []string{keys[1]}, abroad.Keys().LANKeys())
	require.Equal(t, []string{keys[0]}, own.Keys().LANKeys())
}

// A server that lost its disk comes back as another one at the same address, and replaces the former.
func TestAServerWithoutItsDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	former := c.hosts[1]
	if former == c.boss() {
		former = c.hosts[2]
	}
	former.crash()
	wiped := c.start(true, func(cfg *Config) {
		cfg.Name, cfg.Address, cfg.RPCAddr = former.cfg.Name, former.cfg.Address, former.cfg.RPCAddr
		cfg.LAN.Swim.Addr = former.cfg.LAN.Swim.Addr
	})
	c.until("it has the vote of the former one", func() bool {
		st, _ := c.boss().RaftStatus()
		return st.Config.HasVoter(raft.ID(wiped.cfg.ID)) && !st.Config.HasVoter(raft.ID(former.cfg.ID)) && st.Config.Voters() == 3
	})
	c.until("the catalog has it", func() bool { return c.idOf(former.cfg.Name) == wiped.cfg.ID && len(c.passing()) == 3 })
}

// The copy of a data directory does not get in while the original agent runs.
func TestACopyIsNotLetIn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	copied := c.start(false, func(cfg *Config) { cfg.ID = c.hosts[1].cfg.ID })
	c.until("the copy ends", func() bool { return copied.down })
	require.ErrorContains(t, copied.stopped, "has conflicting node ID")
	c.pass(time.Minute)
	require.ElementsMatch(t, []string{"n0", "n1"}, c.passing())
}

// A node of a restored snapshot gives way to the live member with its name.
func TestNodesOfASnapshotGiveWay(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	old := &catalog.Register{ID: "99999999-0000-4000-8000-000000000001", Node: "n1", Address: "10.9.9.9",
		Check: serfCheck("n1", catalog.HealthPassing, catalog.SerfAliveOutput)}
	require.Empty(t, c.boss().ask(&wire.Request{Command: wire.AppendCommand(nil, old)}).Result.Err)
	next := c.start(false, func(*Config) {})
	c.until("the catalog has the member", func() bool { return c.idOf("n1") == next.cfg.ID })
}

// Two nodes had one name, and the one that gossip believes fails. The catalog's node is silent as well, so it does not
// stay healthy.
func TestBothNodesOfANameAreGone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	c.hosts[1].crash()
	c.until("it has failed", func() bool { return c.serfHealth()["n1"] == catalog.HealthCritical })
	other := &catalog.Register{ID: "99999999-0000-4000-8000-000000000001", Node: "n1", Address: "10.9.9.9",
		Check: serfCheck("n1", catalog.HealthPassing, catalog.SerfAliveOutput)}
	require.Empty(t, c.boss().ask(&wire.Request{Command: wire.AppendCommand(nil, other)}).Result.Err)
	require.Equal(t, catalog.HealthPassing, c.serfHealth()["n1"])
	c.until("the other one has failed", func() bool { return c.serfHealth()["n1"] == catalog.HealthCritical })
	require.Equal(t, other.ID, c.idOf("n1"))
}

// When a leader steps down, it answers the writes that it cannot finish: their outcome is unknown.
func TestALeaderThatIsAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	var dead *host
	for _, h := range c.hosts {
		if h != leader {
			h.crash()
			dead = h
		}
	}
	leader.OnRequest(101, &wire.Request{Procedure: &wire.RemovePeer{ID: dead.cfg.ID}})
	leader.OnRequest(102, &wire.Request{Procedure: &wire.RemovePeer{Address: "10.9.9.9:8300"}})
	resp := leader.put("a")
	require.Equal(t, wire.Unknown, resp.Code)
	require.Equal(t, "leadership lost while committing log", resp.Err)
	require.Equal(t, wire.Unknown, leader.answers[101].Code)
	require.Equal(t, wire.Refused, leader.answers[102].Code)
	require.Contains(t, leader.answers[102].Err, "was not found in the Raft configuration")
	require.Nil(t, c.boss())
}

// An operator removes a failed server from the Raft configuration, and a failed member from the catalog.
func TestOperatorsSendAwayTheFailed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 2)
	server, client := c.hosts[1], c.hosts[3]
	if server == c.boss() {
		server = c.hosts[2]
	}
	server.crash()
	client.crash()
	removal := c.hosts[4].ask(&wire.Request{Procedure: &wire.RemovePeer{Address: string(server.cfg.RPCAddr)}})
	require.Equal(t, wire.OK, removal.Code, removal.Err)
	require.Len(t, removal.Reply.Servers, 2)
	c.until("the client has failed", func() bool { return c.serfHealth()["n3"] == catalog.HealthCritical })
	require.NoError(t, c.boss().ForceLeave("n3", false, false))
	c.boss().Drain()
	c.until("it is out of the catalog", func() bool { return c.serfHealth()["n3"] == "" })
	require.ErrorIs(t, c.boss().ForceLeave("nobody", false, false), swim.ErrUnknownMember)
	require.ErrorIs(t, c.hosts[4].ForceLeave("n3", true, false), ErrNoWAN)
}

// One of the servers that were to form the first cluster dies before. Another one may take its place.
func TestAnotherSetFormsTheCluster(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	three := func(cfg *Config) { cfg.Expect = 3 }
	for range 3 {
		c.start(true, three)
	}
	for !c.hosts[0].said("Found expected number of peers") {
		if !c.event() {
			c.step()
		}
	}
	c.hosts[2].crash() // before it gives its promise
	c.pass(time.Minute)
	require.Nil(t, c.boss())
	c.start(true, three)
	c.until("there is a leader", func() bool { return c.boss() != nil })
	require.Len(t, c.boss().server.config.Servers, 3)
}

// A server has a new disk but its old identity, so it may contradict its earlier promises. It has no vote until it has
// caught up.
func TestAServerThatLostItsLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	loser := c.hosts[1]
	if loser == c.boss() {
		loser = c.hosts[2]
	}
	c.boss().put("a")
	loser.crash()
	loser.logs, loser.state = vfs.NewMem(), &states{current: memstore.NewDisk()}
	loser.restart()
	c.until("it is told", func() bool { return c.boss().said("server has lost its raft log") })
	c.until("it has its vote again", func() bool {
		st, _ := c.boss().RaftStatus()
		return st.Config.Voters() == 3 && loser.machine.Index() == c.boss().machine.Index()
	})
}

// Drivers read without the node only while the node itself would give the same answer.
func TestWhatAViewAllows(t *testing.T) {
	t.Parallel()
	leads := ReadView{Until: 100, Committed: 7, Leads: true, Replayed: true}
	alone, fresh := leads, leads
	alone.Sole, fresh.Replayed = true, false
	for name, c := range map[string]struct {
		view    *ReadView
		read    wire.Read
		applied uint64
		want    bool
	}{
		"no view":                     {nil, wire.Read{}, 7, false},
		"under the lease":             {&leads, wire.Read{}, 7, false},
		"the only server":             {&alone, wire.Read{}, 7, true},
		"not applied yet":             {&alone, wire.Read{}, 6, false},
		"it blocks":                   {&alone, wire.Read{MinIndex: 1}, 7, false},
		"consistent":                  {&leads, wire.Read{Consistency: wire.Consistent}, 7, false},
		"consistent, the only server": {&alone, wire.Read{Consistency: wire.Consistent}, 7, true},
		"stale":                       {&leads, wire.Read{Consistency: wire.Stale}, 1, true},
		"stale, just started":         {&fresh, wire.Read{Consistency: wire.Stale}, 7, false},
	} {
		require.Equal(t, c.want, c.view.Allows(&c.read, c.applied), name)
	}
}

// Servers that wait for different numbers of servers form no cluster, and say why.
func TestConflictingExpectations(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	for _, expect := range []int{3, 3, 2} {
		c.start(true, func(cfg *Config) { cfg.Expect = expect })
	}
	c.pass(time.Minute)
	require.Nil(t, c.boss())
	require.True(t, c.hosts[0].said("member has a conflicting expect value"))
}

// A follower takes the leader for gone only if that refuses connections.
func TestALeaderThatRefusesConnections(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	c.pass(time.Second)
	leader := c.boss()
	for i, h := range c.hosts {
		other := c.hosts[(i+1)%3]
		if h == leader || other == leader {
			continue
		}
		h.OnPeerEvent(transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: other.cfg.RPCAddr})
		h.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: leader.cfg.RPCAddr})
		require.Empty(t, h.server.lostLeader)
		h.OnPeerEvent(transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: leader.cfg.RPCAddr})
		require.Equal(t, leader.cfg.RPCAddr, h.server.lostLeader)
	}
}

// The others stay in the list of members to ask after a start, even if all of them fail.
func TestPeersAreRemembered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	saved := "10.1.0.2:8301 name=n1:id=" + c.hosts[1].cfg.ID + "\n"
	require.Equal(t, saved, c.hosts[0].files[SavedPeers])
	c.hosts[1].crash()
	c.until("it has failed", func() bool { return c.serfHealth()["n1"] == catalog.HealthCritical })
	require.Equal(t, "lost=10.1.0.2%3A8301&name=n1:id="+c.hosts[1].cfg.ID+"\n", c.hosts[0].files[SavedPeers])
}

// One transfer of leadership is under way at a time. It fails if the other server does not take over in time.
func TestOneTransferAtATime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader, gone := c.boss(), c.hosts[0]
	if gone == leader {
		gone = c.hosts[1]
	}
	gone.crash()
	began := c.now
	to := &wire.Request{Procedure: &wire.TransferLeader{ID: gone.cfg.ID}}
	leader.OnRequest(101, to)
	leader.OnRequest(102, to)
	require.Contains(t, leader.answers[102].Err, "a leadership transfer is in progress")
	leader.Drain()
	c.until("it has failed", func() bool { return leader.answers[101] != nil })
	require.Equal(t, wire.Unknown, leader.answers[101].Code)
	require.InDelta(t, leader.cfg.Raft.ElectionTimeout, c.now-began, float64(leader.cfg.Raft.ElectionTimeout/2))
	require.Equal(t, leader, c.boss())
}

// Changes of the Raft configuration wait for each other.
func TestChangesOneAfterTheOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5, 0)
	leader := c.boss()
	var tokens []uint64
	for i, h := range c.hosts {
		if h != leader && len(tokens) < 2 {
			h.crash()
			tokens = append(tokens, uint64(100+i))
			leader.OnRequest(uint64(100+i), &wire.Request{Procedure: &wire.RemovePeer{ID: h.cfg.ID}})
		}
	}
	leader.Drain()
	for _, token := range tokens {
		c.until("it is removed", func() bool { return leader.answers[token] != nil })
		require.Equal(t, wire.OK, leader.answers[token].Code, leader.answers[token].Err)
	}
	require.Len(t, leader.server.config.Servers, 3)
}

// Nobody hears that the leader leaves. It gives each step its time, and then ends all the same.
func TestLeavingAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	for _, h := range c.hosts {
		if h != leader {
			h.crash()
		}
	}
	began := c.now
	leader.leaves()
	require.Greater(t, c.now-began, 2*leader.cfg.LeaveTimeout, "handing over, telling others, and waiting for them")
	require.LessOrEqual(t, c.now-began, 3*leader.cfg.LeaveTimeout)
}
