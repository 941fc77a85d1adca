package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// readingCluster has the key "k", and a client agent that asks a follower.
func readingCluster(t *testing.T, servers int) (c *cluster, follower, agent *host, index uint64) {
	c = newClusterOf(t, servers, 1, func(cfg *Config) { cfg.Raft = RaftTiming(5) })
	index = c.boss().put("k").Result.Index
	c.pass(time.Second)
	follower, agent = c.follower(), c.hosts[servers]
	agent.use(follower)
	return c, follower, agent, index
}

func keyWatch(level wire.Consistency, index uint64) *wire.Request {
	req := keyRead(level)
	req.Read.MinIndex, req.Read.Wait = index, 10*time.Minute
	return req
}

// cutPort loses what goes over the server port between one host and some others. Gossip suspects nobody.
func (c *cluster) cutPort(h *host, others ...*host) {
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return (e.Class == transport.Raft || e.Class == transport.RPC) &&
			(from == h && slices.Contains(others, to) || to == h && slices.Contains(others, from))
	}
}

// askNow requires a response without any wait.
func (h *host) askNow(req *wire.Request) *wire.Response {
	h.c.t.Helper()
	token := h.submit(req)
	h.c.runEvents()
	require.NotNil(h.c.t, h.answers[token], "the request waits")
	return h.answers[token]
}

func TestWaitingReadsLeaveAHalfAliveServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(c *cluster, follower, agent *host){
		"hung disk":           func(_ *cluster, f, _ *host) { f.stuck = true },
		"stuck state machine": func(_ *cluster, f, _ *host) { f.env = &stuckState{Env: f} },
		"cut off from peers":  func(c *cluster, f, _ *host) { c.cutPort(f, c.hosts[:3]...) },
		"cut off from leader": func(c *cluster, f, _ *host) { c.cutPort(f, c.boss()) },
		"cut off from agent":  func(c *cluster, f, a *host) { c.cutPort(f, a) },
	} {
		t.Run(name, func(t *testing.T) {
			c, follower, agent, index := readingCluster(t, 3)
			tokens := map[*host][]uint64{}
			for _, h := range []*host{agent, follower} {
				for _, level := range []wire.Consistency{wire.Stale, wire.Default, wire.Consistent} {
					tokens[h] = append(tokens[h], h.submit(keyWatch(level, index)))
				}
			}
			c.pass(20 * time.Second)
			fault(c, follower, agent)
			index = c.boss().put("k").Result.Index
			c.pass(9 * time.Second)
			if name == "cut off from peers" {
				delete(tokens, follower) // it reaches no quorum
			}
			for h, all := range tokens {
				for _, token := range all {
					requireIndex(t, index, h.answers[token])
				}
			}
		})
	}
}

// An idle agent has probed nobody. It also returns to the old server whenever it shuffles its list.
func TestAnOldResponseIsReadAgainElsewhere(t *testing.T) {
	t.Parallel()
	c, follower, agent, _ := readingCluster(t, 3)
	c.cutPort(follower, c.hosts[:3]...)
	index := c.boss().put("k").Result.Index
	for range 3 {
		c.pass(10 * time.Second)
		agent.use(follower)
		requireIndex(t, index, agent.ask(keyRead(wire.Stale)))
	}
}

func TestOnlyOneReadWaitsForServersOutOfReach(t *testing.T) {
	t.Parallel()
	c, follower, agent, index := readingCluster(t, 3)
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return (e.Class == transport.Raft || e.Class == transport.RPC) &&
			(from == follower || from == agent) != (to == follower || to == agent)
	}
	c.pass(10 * time.Second)
	require.Equal(t, wire.NoLeader, agent.ask(keyRead(wire.Default)).Code)
	begun := c.now
	requireIndex(t, index, agent.ask(keyRead(wire.Stale)))
	require.Less(t, c.now-begun, 500*time.Millisecond)
	for range 10 {
		require.Equal(t, wire.NoLeader, agent.ask(keyRead(wire.Default)).Code) // which must not turn it to a silent server
		for _, h := range []*host{agent, follower} {
			resp := h.askNow(keyRead(wire.Stale))
			requireIndex(t, index, resp)
			require.Greater(t, resp.LastContact, c.now-begun+9*time.Second)
		}
		require.False(t, follower.server.view.MayRelay(keyRead(wire.Stale), c.now), "the quick path stays open")
	}
}

func TestAnOldResponseIsKeptIfNoServerIsFresher(t *testing.T) {
	t.Parallel()
	c, follower, _, index := readingCluster(t, 3)
	c.cutPort(follower, c.hosts[:3]...)
	c.pass(10 * time.Second)
	agent := c.hosts[3]
	agent.use(follower)
	token, begun := agent.submit(keyRead(wire.Stale)), c.now
	c.intercept = func(from, _ *host, e transport.Envelope) bool { // only that first attempt gets through
		return e.Class == transport.Raft || e.Class == transport.RPC && from != follower
	}
	requireIndex(t, index, agent.await(token))
	require.Less(t, c.now-begun, 500*time.Millisecond)
}

func TestReadersMoveOnlyIfFewServersLag(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		servers, lagging int
		move             bool
	}{{2, 1, true}, {3, 1, true}, {3, 2, false}, {5, 2, true}, {5, 3, false}, {5, 4, false}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			c, _, agent, index := readingCluster(t, test.servers)
			lagging := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == c.boss() })[:test.lagging]
			for _, h := range lagging {
				h.env = &stuckState{Env: h}
			}
			agent.use(lagging[0])
			token := agent.submit(keyWatch(wire.Stale, index))
			c.boss().put("k")
			c.pass(30 * time.Second)
			require.Equal(t, test.move, agent.answers[token] != nil)
			require.Equal(t, test.move, lagging[0].calls.StandIn() != "")
		})
	}
}

func TestAStandInServesOnlyWhileItIsNeededAndAlive(t *testing.T) {
	t.Parallel()
	c, follower, _, old := readingCluster(t, 3)
	follower.stuck = true
	index := c.boss().put("k").Result.Index
	c.pass(7 * time.Second)
	requireIndex(t, index, follower.askNow(keyRead(wire.Stale)))
	require.NotEqual(t, c.boss().cfg.RPCAddr, follower.calls.StandIn(), "the leader has enough to do")

	pinned := keyRead(wire.Stale)
	pinned.Read.Pinned = true
	requireIndex(t, old, follower.askNow(pinned))
	page := follower.askNow(&wire.Request{Read: &wire.Read{Query: &catalog.SnapshotQuery{}, Consistency: wire.Stale}})
	require.Greater(t, page.LastContact, forward.MaxAge)

	follower.stuck = false
	follower.write()
	c.pass(time.Second)
	require.Empty(t, follower.askNow(keyRead(wire.Stale)).From)

	follower.stuck = true
	c.boss().put("k")
	c.pass(10 * time.Second)
	c.cutPort(follower, c.hosts[:3]...)
	begun := c.now
	requireIndex(t, index, follower.ask(keyRead(wire.Stale)))
	require.Less(t, c.now-begun, 2*time.Second)
	requireIndex(t, index, follower.askNow(keyRead(wire.Stale)))
}

func TestALeaderAdmitsTheAgeOfAStuckState(t *testing.T) {
	t.Parallel()
	c, _, _, _ := readingCluster(t, 3)
	leader := c.boss()
	leader.env = &stuckState{Env: leader}
	c.pass(time.Second)
	require.Zero(t, leader.askNow(keyRead(wire.Stale)).LastContact)
	leader.submit(setKey("k", "new"))
	c.pass(2 * time.Second)
	require.GreaterOrEqual(t, leader.askNow(keyRead(wire.Stale)).LastContact, 2*time.Second)
	require.GreaterOrEqual(t, leader.server.view.Age(c.now), 2*time.Second)
}

func TestOneProbeServesAllWaitingReads(t *testing.T) {
	t.Parallel()
	c, _, agent, index := readingCluster(t, 3)
	probes := 0
	c.intercept = func(from, _ *host, e transport.Envelope) bool {
		if from == agent && PriorityOf(&e) == Prompt {
			require.Equal(t, transport.Ordinary, e.Lane, "it needs no connection of its own")
			probes++
		}
		return false
	}
	for range 100 {
		agent.submit(keyWatch(wire.Stale, index))
	}
	c.pass(time.Minute)
	require.InDelta(t, 13, probes, 1)
}

func TestAServerThatIsBehindRefusesADeletedToken(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	f.must("dc1", &catalog.WriteToken{Create: true, Token: numberedToken(1, false, managing)})
	f.pass(time.Second)
	follower := f.follower()
	follower.stuck = true
	f.must("dc1", &catalog.DeleteToken{AccessorID: numberedID(1)})
	f.pass(7 * time.Second)
	for secret, code := range map[string]wire.Code{numberedID(1001): wire.Denied, "": wire.Denied, loginRoot: wire.OK} {
		resp := follower.ask(&wire.Request{Token: catalog.Fingerprint(secret), Procedure: &wire.RaftConfigurationHere{}})
		require.Equal(t, code, resp.Code, resp.Err)
	}
}

func TestReadsLeaveASilentServerOfAnotherDatacenter(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	abroad := func(req *wire.Request) *wire.Request {
		req.Datacenter, req.Token = "dc1", catalog.Fingerprint(loginRoot)
		return req
	}
	agent, relay := f.in["dc2"][3], f.in["dc2"][0]
	confirmed := func() (at time.Duration) {
		agent.Confirm("dc1", func(until time.Duration) { at = until })
		f.until("it is confirmed", func() bool { return at != 0 })
		return at
	}
	index := agent.ask(abroad(setKey("k", "old"))).Result.Index
	agent.use(relay)
	for _, other := range f.in["dc1"][1:3] { // so the relay asks the first one for 30 s
		relay.routes.remote.Failed(f.now, other.cfg.RPCAddr)
	}
	watch := agent.submit(abroad(keyWatch(wire.Stale, index)))
	f.pass(20 * time.Second)
	require.Greater(t, confirmed(), f.now-time.Second)

	f.cutPort(f.in["dc1"][0], f.in["dc2"]...)
	cutAt := f.now
	index = f.leader("dc1").ask(abroad(setKey("k", "new"))).Result.Index
	read := agent.submit(abroad(keyRead(wire.Default)))
	f.pass(1500 * time.Millisecond)
	require.LessOrEqual(t, confirmed(), cutAt)
	f.pass(7 * time.Second)
	requireIndex(t, index, agent.answers[watch])
	requireIndex(t, index, agent.answers[read])
}

func TestARelayConfirmsNoReadThatHasOnlyJustArrived(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	agent, relay := f.in["dc2"][3], f.in["dc2"][0]
	agent.use(relay)
	var delayed []transport.Envelope
	f.intercept = func(from, to *host, e transport.Envelope) bool {
		if from == agent && to == relay && e.Class == transport.RPC {
			delayed = append(delayed, e)
		}
		return from == agent && e.Class == transport.RPC
	}
	watch, began := keyWatch(wire.Stale, 1), f.now
	watch.Datacenter, watch.Token = "dc1", catalog.Fingerprint(loginRoot)
	agent.submit(watch)
	f.pass(6 * time.Second)

	f.cutPort(relay, f.in["dc1"]...)
	for _, e := range delayed {
		relay.later(func() { relay.OnMessage(e) })
	}
	for range 4 {
		var confirmed time.Duration
		agent.Confirm("dc1", func(until time.Duration) { confirmed = until })
		f.pass(400 * time.Millisecond)
		require.Equal(t, began, confirmed, "no server of dc1 has seen the read")
	}
}

// queuedResults evaluates a server's own reads at once, but keeps their results from the node, as a long queue does.
type queuedResults struct {
	Env
	host    *host
	results []*ReadTask
}

func (q *queuedResults) Read(t ReadTask) {
	if t.Internal == 0 {
		q.Env.Read(t)
		return
	}
	ReadFrom(q.host.machine, &t)
	q.results = append(q.results, &t)
}

func TestAnOutdatedAnswerIsAsOldAsItsEvaluation(t *testing.T) {
	t.Parallel()
	const queue = 3 * time.Second
	for _, leads := range []bool{false, true} {
		c, server, _, index := readingCluster(t, 3)
		if leads {
			server = c.boss()
		}
		token := server.submit(keyWatch(wire.Stale, index))
		c.pass(time.Second)
		q := &queuedResults{Env: server.env, host: server}
		server.env = q
		index = c.boss().put("k").Result.Index
		c.until("the change is evaluated", func() bool { return len(q.results) > 0 })
		c.boss().put("k")
		c.pass(queue)
		server.env = q.Env
		for _, result := range q.results {
			server.OnDone(result)
		}
		resp := server.await(token)
		requireIndex(t, index, resp)
		require.GreaterOrEqual(t, resp.LastContact, queue, "it has lacked the second change for so long")
		require.Less(t, resp.LastContact, forward.MaxAge)
	}
}
