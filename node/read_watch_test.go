package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/acl"
	"concord/catalog"
	"concord/internal/prng"
	"concord/wire"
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

// A watcher asks, gets its answer, asks again and goes. That costs the same with few or many other watchers of the key.
// If each looked at all others, this test would take more than a minute.
func TestManyWatchersOfOneKey(t *testing.T) {
	t.Parallel()
	const many = 50_000
	w := &reader{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	n.server.replay.done = true // stale reads are served
	query := &catalog.KVGetQuery{Key: "a"}
	ask := func(round, after uint64) {
		for i := range uint64(many) {
			n.OnRequest(round*many+i+1, &wire.Request{Read: &wire.Read{Query: query, Consistency: wire.Stale, MinIndex: after, Wait: time.Hour}})
			if i == 0 {
				w.evaluate(t, n, after)
			}
		}
	}
	began := time.Now()
	ask(0, 5)
	require.Empty(t, w.answers, "nothing has changed")
	n.server.watches.touched(catalog.Topics(query))
	w.evaluate(t, n, 6)
	require.Len(t, w.answers, many)
	require.EqualValues(t, 6, w.lastAnswer().Answer.Index)
	ask(1, 6)
	for i := range uint64(many) {
		n.OnCancel(many + i + 1)
	}
	require.Empty(t, n.server.watches.byID)
	require.Zero(t, n.server.watches.queue.Len())
	ask(2, 6)
	w.now = 2 * time.Hour
	n.OnTick()
	require.Len(t, w.answers, 2*many, "their time is over")
	require.Empty(t, n.server.watches.byID)
	require.Less(t, time.Since(began), 30*time.Second)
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
