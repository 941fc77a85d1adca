package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/transport"
)

// shippedCluster is three servers with the default timing, of which one is a follower with the key "k".
func shippedCluster(t *testing.T, configure func(*Config)) (c *cluster, follower *host) {
	c = newClusterOf(t, 3, 0, func(cfg *Config) {
		cfg.Raft = RaftTiming(5)
		configure(cfg)
	})
	c.boss().put("k")
	c.pass(time.Second)
	return c, c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })]
}

// onRaftMessage lets a test take Raft's messages off the network. It may deliver them later.
func (c *cluster) onRaftMessage(take func(to *host, m *raft.Message, deliver func()) bool) {
	c.intercept = func(_, to *host, e transport.Envelope) bool {
		if e.Class != transport.Raft {
			return false
		}
		m, err := wire.DecodeRaft(e.Payload)
		require.NoError(c.t, err)
		return take(to, &m, func() { to.later(func() { to.OnMessage(e) }) })
	}
}

// starve keeps entries and snapshots from a follower. It still gets heartbeats.
func (c *cluster) starve(h *host) {
	c.onRaftMessage(func(to *host, m *raft.Message, _ func()) bool { return to == h && !m.Urgent() })
}

func keyRead(level wire.Consistency) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"}, Consistency: level}}
}

// beginRequest makes a request, and does not wait for the response.
func (h *host) beginRequest(req *wire.Request) uint64 {
	h.token++
	h.OnRequest(h.token, req)
	h.Drain()
	return h.token
}

// runEvents lets no time pass.
func (c *cluster) runEvents() {
	for c.event() {
	}
}

func requireIndex(t *testing.T, index uint64, resp *wire.Response) {
	t.Helper()
	require.NotNil(t, resp, "no response")
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Equal(t, index, resp.Answer.Index)
}

func TestAFollowerThatIsBehindForwardsReads(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*cluster, *host){
		"entries are slow": (*cluster).starve,
		"its disk sticks":  func(_ *cluster, h *host) { h.stuck = true },
	} {
		for _, level := range []wire.Consistency{wire.Default, wire.Consistent} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				c, f := shippedCluster(t, func(*Config) {})
				fault(c, f)
				write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
				token := c.boss().beginRequest(&wire.Request{Command: wire.AppendCommand(nil, write)})
				c.runEvents()
				index := c.boss().answers[token].Result.Index

				token = f.beginRequest(keyRead(level))
				c.pass(500 * time.Millisecond)
				requireIndex(t, index, f.answers[token])

				c.pass(time.Minute)
				token = f.beginRequest(keyRead(level))
				c.runEvents()
				requireIndex(t, index, f.answers[token]) // at once, because it is far behind

				c.intercept, f.stuck = nil, false
				f.write()
				c.pass(5 * time.Second)
				require.True(t, f.server.serves(keyRead(level)), "it has caught up")
			})
		}
	}
}

func TestAnEmptyServerForwardsReadsAtOnce(t *testing.T) {
	t.Parallel()
	c, _ := shippedCluster(t, func(*Config) {})
	index := c.boss().put("k").Result.Index
	empty := c.start(true, func(cfg *Config) { cfg.Raft = RaftTiming(5) })
	c.starve(empty)
	c.until("it knows the leader", func() bool { return empty.server.leader != "" })
	token := empty.beginRequest(keyRead(wire.Default))
	c.runEvents()
	requireIndex(t, index, empty.answers[token])
}

func TestReadIsForwardedIfItsIndexDoesNotCome(t *testing.T) {
	t.Parallel()
	c, f := shippedCluster(t, func(*Config) {})
	index := c.boss().put("k").Result.Index
	c.onRaftMessage(func(_ *host, m *raft.Message, _ func()) bool { return m.Type == raft.MsgReadIndex })
	requireIndex(t, index, f.ask(keyRead(wire.Consistent)))
}

// The old leader vanishes without a word, and gossip takes longer to notice than Raft.
func TestForwardedReadsFollowTheLeader(t *testing.T) {
	t.Parallel()
	c, f := shippedCluster(t, func(*Config) {})
	old := c.boss()
	watch := keyRead(wire.Default)
	watch.Read.MinIndex, watch.Read.Wait = old.put("k").Result.Index, time.Minute
	token := f.beginRequest(watch)
	c.runEvents()
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return (from == old || to == old) && (e.Class == transport.Raft || e.Class == transport.RPC)
	}
	c.until("another server leads", func() bool { return c.boss() != nil && c.boss() != old })
	index := c.boss().put("k").Result.Index
	c.pass(time.Second)
	requireIndex(t, index, f.answers[token])
}

// If all state machines are stuck, the leader has nobody to forward a read to, or to hand over to.
func TestParkedReadsEnd(t *testing.T) {
	t.Parallel()
	c, _ := shippedCluster(t, func(*Config) {})
	leader := c.boss()
	stuck := &stuckState{Env: leader.env}
	leader.env = stuck
	for _, h := range c.besides(leader) {
		h.freeze()
	}
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
	leader.beginRequest(&wire.Request{Command: wire.AppendCommand(nil, write)})
	c.runEvents()

	waits := leader.beginRequest(keyRead(wire.Default))
	c.pass(leader.cfg.RequestTimeout + time.Second)
	require.NotNil(t, leader.answers[waits], "no response")
	require.Contains(t, leader.answers[waits].Err, "has not applied")

	cancelled := leader.beginRequest(keyRead(wire.Default))
	leader.OnCancel(cancelled)
	leader.env = stuck.Env
	for _, task := range stuck.tasks {
		leader.Apply(task)
	}
	c.pass(leader.cfg.RequestTimeout + time.Second)
	require.Nil(t, leader.answers[cancelled])
	require.Empty(t, leader.server.reads.applying)
}

// stuckState is an Env that applies nothing.
type stuckState struct {
	Env
	tasks []ApplyTask
}

func (s *stuckState) Apply(t ApplyTask) { s.tasks = append(s.tasks, t) }

// Responses to heartbeats take longer than the lease, so the leader never has one.
func TestBlockingReadsNeedNoLease(t *testing.T) {
	t.Parallel()
	for _, level := range []wire.Consistency{wire.Default, wire.Consistent} {
		c, _ := shippedCluster(t, func(*Config) {})
		leader := c.boss()
		index := leader.put("k").Result.Index
		type late struct {
			at      time.Duration
			deliver func()
		}
		var queue []late
		c.onRaftMessage(func(to *host, _ *raft.Message, deliver func()) bool {
			if to == leader {
				queue = append(queue, late{c.now + leader.cfg.Raft.LeaseTimeout, deliver})
			}
			return to == leader
		})
		await := func(token uint64) *wire.Response {
			end := c.now + 9*time.Second
			c.until("there is a response", func() bool {
				for ; len(queue) > 0 && queue[0].at <= c.now; queue = queue[1:] {
					queue[0].deliver()
				}
				return leader.answers[token] != nil || c.now > end
			})
			return leader.answers[token]
		}
		watch := func(wait time.Duration) uint64 {
			req := keyRead(level)
			req.Read.MinIndex, req.Read.Wait = index, wait
			return leader.beginRequest(req)
		}
		long := watch(time.Minute)
		requireIndex(t, index, await(watch(3*time.Second)))
		require.Nil(t, leader.answers[long], "nothing has changed")
		write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
		changed := await(leader.beginRequest(&wire.Request{Command: wire.AppendCommand(nil, write)}))
		requireIndex(t, changed.Result.Index, await(long))
	}
}

// The leader flushes its state and compacts its log many times between two chunks.
func TestSlowSnapshotOutlastsCompaction(t *testing.T) {
	t.Parallel()
	small := func(cfg *Config) {
		cfg.Raft, cfg.Raft.CacheBytes, cfg.FlushBytes, cfg.TrailingLogs = RaftTiming(5), 1, 1, 2
	}
	c, _ := shippedCluster(t, small)
	leader := c.boss()
	for _, key := range []string{"a", "b", "c", "d"} {
		write := &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: make([]byte, 400<<10)}
		leader.ask(&wire.Request{Command: wire.AppendCommand(nil, write)})
	}
	empty := c.start(true, small)
	var queue []func()
	begun := 0
	c.onRaftMessage(func(to *host, m *raft.Message, deliver func()) bool {
		if m.Type == raft.MsgSnapshot && len(m.Cursor) == 0 {
			begun++
		}
		if to != empty || m.Urgent() {
			return false
		}
		queue = append(queue, deliver)
		return true
	})
	c.until("the transfer begins", func() bool { return begun > 0 || len(queue) > 0 })
	for range 20 {
		for range 4 {
			leader.put("k")
		}
		waiting := queue
		queue = nil
		for _, deliver := range waiting {
			deliver()
		}
		c.runEvents()
	}
	require.True(t, empty.said("installed remote snapshot"))
	require.Equal(t, 1, begun)
}

// A wiped server has a new ID. The old one cannot respond any more, and its broken connection shows that.
func TestAWipedServerIsAdmittedSoon(t *testing.T) {
	t.Parallel()
	c, f := shippedCluster(t, func(*Config) {})
	f.crash()
	crashed := c.now
	c.pass(300 * time.Millisecond)
	wiped := c.start(true, func(cfg *Config) {
		cfg.Name, cfg.Address, cfg.RPCAddr, cfg.Raft = f.cfg.Name, f.cfg.Address, f.cfg.RPCAddr, RaftTiming(5)
		cfg.LAN.Swim.Addr = f.cfg.LAN.Swim.Addr
	})
	c.until("it hears the leader", func() bool { return wiped.server.leader != "" })
	require.Less(t, c.now-crashed, 2*time.Second)
}

func TestPagesOfASnapshotAreReadAtTheLeader(t *testing.T) {
	t.Parallel()
	c, follower := shippedCluster(t, func(*Config) {})
	page := &wire.Request{Read: &wire.Read{Query: &catalog.SnapshotQuery{ID: "save"}}}
	require.True(t, follower.server.serves(keyRead(page.Read.Consistency)))
	require.False(t, follower.server.serves(page))
	require.True(t, c.boss().server.serves(page))
}
