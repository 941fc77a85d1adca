package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/level"
	"concord/internal/prng"
	"concord/internal/test/cost"
)

// reader is a world that keeps the reads of the node itself.
type reader struct {
	world
	reads []ReadTask
}

func (w *reader) Read(t ReadTask) { w.reads = append(w.reads, t) }

// evaluate answers the read under way.
func (w *reader) evaluate(t *testing.T, n *Node, index uint64) {
	t.Helper()
	require.Len(t, w.reads, 1, "all that ask the same are evaluated once")
	task := w.reads[0]
	w.reads = nil
	task.Response.Answer = &catalog.Answer{Index: index, Value: (*catalog.DirEntry)(nil)}
	n.OnDone(&task)
}

// watchersOfOneKey is a server at which many watchers of one key ask in rounds.
type watchersOfOneKey struct {
	*Node
	w     *reader
	query *catalog.KVGetQuery
}

const manyWatchers = 10_000

func newWatchersOfOneKey(t *testing.T) *watchersOfOneKey {
	w := &reader{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	n.server.replay.done = true // stale reads are served
	return &watchersOfOneKey{n, w, &catalog.KVGetQuery{Key: "a"}}
}

func (n *watchersOfOneKey) ask(token, after uint64, wait time.Duration) {
	n.OnRequest(token, &wire.Request{Read: &wire.Read{Query: n.query, Consistency: wire.Stale, MinIndex: after, Wait: wait}})
}

func (n *watchersOfOneKey) askAll(t *testing.T, round, after uint64) {
	for i := range uint64(manyWatchers) {
		n.ask(round*manyWatchers+i+1, after, time.Hour)
		if i == 0 {
			n.w.evaluate(t, n.Node, after)
		}
	}
}

// Each watcher asks, gets its answer, asks again and goes.
func TestManyWatchersOfOneKey(t *testing.T) {
	t.Parallel()
	n := newWatchersOfOneKey(t)
	w := n.w
	n.askAll(t, 0, 5)
	require.Empty(t, w.answers, "nothing has changed")
	n.server.watches.touched(catalog.Topics(n.query))
	w.evaluate(t, n.Node, 6)
	require.Len(t, w.answers, manyWatchers)
	require.EqualValues(t, 6, w.lastAnswer().Answer.Index)
	n.askAll(t, 1, 6)
	for i := range uint64(manyWatchers) {
		n.OnCancel(manyWatchers + i + 1)
	}
	require.Empty(t, n.server.watches.byID)
	require.Zero(t, n.server.watches.queue.Len())
	n.askAll(t, 2, 6)
	w.now = 2 * time.Hour
	n.OnTick()
	require.Len(t, w.answers, 2*manyWatchers, "their time is over")
	require.Empty(t, n.server.watches.byID)
}

// The work for one watcher is the same with few or many other watchers of the key. The others are made unusable here,
// so a look at one of them panics, and a copy of their list shows in the allocations.
func TestAWatcherLooksAtNoOther(t *testing.T) {
	n := newWatchersOfOneKey(t)
	n.askAll(t, 0, 5)
	watches := n.server.watches
	others := watches.tokens[1].group.waiters
	for i, other := range others {
		others[i], watches.tokens[other.call.Origin.Token], *other = nil, nil, waiter{}
	}
	const own, rounds = manyWatchers + 1, 100
	allocated := cost.Allocated(func() {
		for range rounds {
			n.ask(own, 4, time.Hour) // This one gets its answer at once.
			n.ask(own, 5, time.Hour)
			n.OnCancel(own)
			n.ask(own, 5, time.Second)
			n.w.now += 2 * time.Second
			n.OnTick()
		}
	})
	require.Len(t, n.w.answers, 2*rounds)
	require.Equal(t, manyWatchers, watches.queue.Len())
	require.Less(t, allocated/rounds, 4*manyWatchers, "half of the list's size")
}

// Only as many reads of others may wait as fit. Those of this agent's own callers have their limit elsewhere.
func TestWatchersAreBounded(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.MaxRequests = 1 })
	w := c.boss().server.watches
	add := func(o Origin) (code wire.Code) {
		read := &wire.Read{Query: &catalog.KVGetQuery{Key: "a"}, MinIndex: 1000}
		w.add(&call{Origin: o, Req: &wire.Request{Read: read}, BlockUntil: never, Done: func(r *wire.Response) { code = r.Code }})
		return code
	}
	for w.queue.Len() < watchesPerRequest {
		require.Equal(t, wire.OK, add(Origin{Peer: "node:other"}))
	}
	require.Equal(t, wire.Busy, add(Origin{Peer: "node:other"}))
	require.Equal(t, wire.OK, add(Origin{}))
	require.Equal(t, watchesPerRequest+1, w.queue.Len())
}

// A server without a leader still tells what it has. A token that expires ends the waiting there, too, since nobody
// removes the token.
func TestWatchersWithAnExpiredToken(t *testing.T) {
	t.Parallel()
	const secret = "11111111-2222-4333-8444-00000000000c"
	c := newClusterOf(t, 3, 0, func(cfg *Config) { cfg.ACL = ACLConfig{Enabled: true} })
	token := catalog.Token{AccessorID: "11111111-2222-4333-8444-00000000000d", SecretID: secret,
		CreateTime: time.Unix(0, int64(c.now)), ExpirationTime: time.Unix(0, int64(c.now+2*time.Minute)),
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}}
	h := c.boss()
	made := h.ask(&wire.Request{Trusted: true, Command: wire.AppendCommand(nil, &catalog.WriteToken{Token: token, Create: true})})
	require.Empty(t, made.Result.Err)
	for _, other := range c.hosts {
		if other != h {
			other.crash()
		}
	}
	read := func(after uint64, wait time.Duration) *wire.Request {
		return &wire.Request{Token: catalog.Fingerprint(secret), Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"},
			Consistency: wire.Stale, MinIndex: after, Wait: wait}}
	}
	first := h.ask(read(1, time.Second))
	require.Equal(t, wire.OK, first.Code)
	h.OnRequest(100, read(1000, time.Minute))
	h.OnRequest(101, read(1000, 4*time.Minute))
	h.Drain()
	c.until("the first has waited", func() bool { return h.answers[100] != nil })
	require.Equal(t, wire.OK, h.answers[100].Code)
	c.pass(time.Minute)
	require.Nil(t, h.answers[101])
	require.Equal(t, wire.Denied, h.ask(read(0, 0)).Code)
	require.Equal(t, wire.Denied, h.ask(read(1, time.Second)).Code, "although others have an answer that is newer")
	c.until("the second has waited", func() bool { return h.answers[101] != nil })
	require.Equal(t, wire.Denied, h.answers[101].Code)
}

// Programs wait for several prefixes one after the other. As with Consul, one without keys does not hold them up: any
// change of a key answers, and no change is missed.
func TestAnyKeyWakesWhoWaitsForAnEmptyList(t *testing.T) {
	t.Parallel()
	t.Run("never restored", func(t *testing.T) { anyKeyWakes(t, newCluster(t, 1, 0)) })
	t.Run("with indexes above those of Raft", func(t *testing.T) {
		c := newCluster(t, 1, 0)
		c.boss().leap()
		anyKeyWakes(t, c)
	})
}

func TestTheIndexOfAnEmptyListNeverGoesBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	want := c.boss().put("other").Result.Index
	for _, restarted := range c.hosts {
		for _, h := range c.hosts {
			for _, after := range []uint64{1, 0} {
				read := &wire.Read{Query: &catalog.KVListQuery{Prefix: "empty/"}, Consistency: wire.Consistent,
					MinIndex: after, Wait: time.Second}
				require.Equal(t, want, h.ask(&wire.Request{Read: read}).Answer.Index)
			}
		}
		restarted.runs(level.Newest)
	}
}

// leap restores the present state as one with far greater indexes.
func (h *host) leap() {
	a := h.archive()
	a.Index += 1_000_000
	h.restore(a)
}

func anyKeyWakes(t *testing.T, c *cluster) {
	h := c.boss()
	do := func(w catalog.KVWrite) {
		done := h.ask(&wire.Request{Command: wire.AppendCommand(nil, &w)})
		require.Equal(t, wire.OK, done.Code, done.Err)
	}
	write := func(key string) { do(catalog.KVWrite{Op: catalog.KVSet, Key: key}) }
	for i, query := range []catalog.Query{&catalog.KVListQuery{Prefix: "mine/"}, &catalog.KVKeysQuery{Prefix: "mine/"}} {
		id := uint64(100 + 10*i)
		wait := func(after uint64) {
			id++
			h.OnRequest(id, &wire.Request{Read: &wire.Read{Query: query, MinIndex: after, Wait: 10 * time.Minute}})
			h.Drain()
		}
		last := func() *catalog.Answer {
			c.until("there is an answer", func() bool { return h.answers[id] != nil })
			require.Equal(t, wire.OK, h.answers[id].Code)
			return h.answers[id].Answer
		}
		write("others/" + string(rune('a'+2*i)))
		wait(1)
		index := last().Index
		wait(index)
		c.pass(time.Minute)
		require.Nil(t, h.answers[id], "no key has changed since")
		write("others/" + string(rune('b'+2*i)))
		require.Greater(t, last().Index, index)
		wait(last().Index)
		write("mine/a")
		require.Len(t, last().Value, 1)
		wait(last().Index)
		write("others/again" + string(rune('a'+i)))
		c.pass(time.Minute)
		require.Nil(t, h.answers[id], "a list with keys only waits for those")
		do(catalog.KVWrite{Op: catalog.KVDeleteTree, Key: "mine/"})
		require.Empty(t, last().Value)
	}
}

// An evaluation may have read the state before a change that came while it ran. So another one follows.
func TestAChangeDuringAnEvaluationWakes(t *testing.T) {
	t.Parallel()
	w := &reader{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Address: "10.1.0.1",
		RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	n.server.replay.done = true // stale reads are served
	query := &catalog.KVGetQuery{Key: "a"}
	n.OnRequest(1, &wire.Request{Read: &wire.Read{Query: query, Consistency: wire.Stale, MinIndex: 5, Wait: time.Hour}})
	n.server.watches.touched(catalog.Topics(query))
	w.evaluate(t, n, 5)
	require.Empty(t, w.answers)
	w.evaluate(t, n, 6)
	require.EqualValues(t, 6, w.lastAnswer().Answer.Index)
}

// A client's permissions can make its answer depend on further topics, which only the evaluation tells.
func TestAWatcherAddsTheTopicsOfItsAnswer(t *testing.T) {
	t.Parallel()
	n, also := newWatchersOfOneKey(t), []catalog.Topic{{Kind: catalog.TopicNodes}}
	evaluate := func(index uint64) {
		require.Len(t, n.w.reads, 1)
		task := n.w.reads[0]
		n.w.reads = nil
		task.Response.Answer = &catalog.Answer{Index: index, Value: (*catalog.DirEntry)(nil), Also: also}
		n.OnDone(&task)
	}
	n.ask(1, 5, time.Hour)
	evaluate(5)
	evaluate(5) // it may have missed a change meanwhile
	require.Empty(t, n.w.reads)
	require.Empty(t, n.w.answers)
	n.server.watches.touched(also)
	evaluate(6)
	require.EqualValues(t, 6, n.w.lastAnswer().Answer.Index)
}
