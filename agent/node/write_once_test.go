package node

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// submit starts a request at a host, and returns its token.
func (h *host) submit(req *wire.Request) uint64 {
	h.token++
	h.OnRequest(h.token, req)
	h.Drain()
	return h.token
}

func (h *host) await(token uint64) *wire.Response {
	h.c.t.Helper()
	h.c.until("there is a response", func() bool { return h.answers[token] != nil })
	return h.answers[token]
}

func setKey(key, value string) *wire.Request {
	return &wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(value)})}
}

func (c *cluster) valueOf(key string) string {
	a, _, err := c.boss().machine.Read(&catalog.KVGetQuery{Key: key})
	require.NoError(c.t, err)
	if e := a.Value.(*catalog.DirEntry); e != nil {
		return string(e.Value)
	}
	return ""
}

// entriesWith counts the applied entries that contain a text.
func (h *host) entriesWith(text string) (n int) {
	for _, data := range h.commands {
		if bytes.Contains(data, []byte(text)) {
			n++
		}
	}
	return n
}

func (c *cluster) follower() *host {
	return c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h.server != nil && !h.server.leads() })]
}

// use makes a server the one that a client agent asks.
func (h *host) use(server *host) {
	for h.routes.local.Pick(h.now) != server.cfg.RPCAddr {
		h.routes.local.Failed(h.routes.local.Pick(h.now))
	}
}

// cut loses all messages between two hosts.
func (c *cluster) cut(a, b *host) {
	c.intercept = func(from, to *host, _ transport.Envelope) bool { return from == a && to == b || from == b && to == a }
}

// A secondary forwards a write to the primary, whose responses are lost for a while. Meanwhile an operator overwrites
// it.
func TestForwardedWriteIsAppliedOnce(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	intention := func(action string) *wire.Request {
		cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "service-intentions", Name: "db",
			Text: `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"` + action + `"}]}`}}
		require.NoError(t, catalog.Prepare(cmd))
		return &wire.Request{Token: catalog.Fingerprint(loginRoot), Command: wire.AppendCommand(nil, cmd)}
	}
	agent, primary := f.in["dc2"][3], f.leader("dc1")
	require.Equal(t, wire.OK, agent.ask(intention("deny")).Code)
	f.intercept = func(from, to *host, _ transport.Envelope) bool {
		return from.cfg.Datacenter == "dc1" && to.cfg.Datacenter == "dc2"
	}
	allow := agent.submit(intention("allow"))
	f.until("the primary has it", func() bool { return primary.entriesWith(`"allow"`) == 1 })
	deny := primary.ask(intention("deny"))
	f.pass(2200 * time.Millisecond)
	f.intercept = nil
	resp := agent.await(allow)
	require.Equal(t, 1, primary.entriesWith(`"allow"`))
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Less(t, resp.Result.Index, deny.Result.Index)
}

// However long a client waited before it gave up, its write does not come more than half a second later.
func TestAbandonedWriteNeverOverwrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	agent, leader := c.hosts[3], c.boss()
	for waited := time.Second; waited < 6*time.Second; waited += 400 * time.Millisecond {
		key := fmt.Sprint("key", waited)
		agent.use(leader)
		agent.put("warm")
		var delayed []transport.Envelope
		c.intercept = func(_, to *host, e transport.Envelope) bool {
			if to != leader || e.Class != transport.RPC {
				return false
			}
			delayed = append(delayed, e)
			return true
		}
		token, begun := agent.submit(setKey(key, "old")), c.now
		if waited > time.Second { // the first attempt comes back as late
			c.pass(waited - time.Second)
			first := delayed[0]
			leader.later(func() { leader.OnMessage(first) })
		}
		c.pass(begun + waited - c.now)
		agent.OnCancel(token)
		c.pass(700 * time.Millisecond)
		require.Equal(t, wire.OK, leader.ask(setKey(key, "new")).Code)
		c.intercept = nil
		for _, e := range delayed {
			leader.later(func() { leader.OnMessage(e) })
		}
		c.pass(time.Second)
		require.Equal(t, "new", c.valueOf(key), waited)
	}
}

// The link between the leader and one follower is broken. Requests go around it, from that follower and from its
// agents.
func TestOneBrokenLink(t *testing.T) {
	t.Parallel()
	const session = "00000000-0000-4000-8000-00000000005e"
	for name, req := range map[string]*wire.Request{
		"write":   setKey("k", "v"),
		"renewal": {Procedure: &wire.RenewSession{ID: session}},
		"read":    {Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"}}},
	} {
		for _, at := range []string{"agent", "follower"} {
			t.Run(name+" at the "+at, func(t *testing.T) {
				c := newClusterOf(t, 3, 1, func(cfg *Config) { cfg.Raft = RaftTiming(5) })
				c.pass(time.Minute)
				h, follower := c.hosts[3], c.follower()
				c.cut(c.boss(), follower)
				for end := c.now + 15*time.Second; c.now < end; c.pass(300 * time.Millisecond) {
					if h.use(follower); at == "follower" {
						h = follower
					}
					begun := c.now
					resp := h.ask(req)
					require.Equal(t, wire.OK, resp.Code, resp.Err)
					require.Less(t, c.now-begun, 3*time.Second)
					h = c.hosts[3]
				}
			})
		}
	}
}

// loseResponses loses what the servers answer.
func (c *cluster) loseResponses() {
	c.intercept = func(_, _ *host, e transport.Envelope) bool {
		return e.Class == transport.RPC && e.Payload[0] == rpcResponse
	}
}

// A retry returns the first result, whichever server leads by then, and however that one got its state.
func TestRetryReturnsTheFirstResult(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(c *cluster){
		"same leader":    func(*cluster) {},
		"another leader": func(c *cluster) { c.boss().crash() },
		"all restart": func(c *cluster) {
			for _, h := range c.hosts[:3] {
				h.crash()
				require.NoError(t, h.machine.Close())
			}
			for _, h := range c.hosts[:3] {
				h.restart()
				c.pass(100 * time.Millisecond) // or all campaign at the same moments
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, 1)
			agent := c.hosts[3]
			agent.use(c.boss())
			agent.put("taken")
			create := func(key string) uint64 {
				return agent.submit(&wire.Request{Command: wire.AppendCommand(nil,
					&catalog.KVWrite{Op: catalog.KVCAS, Key: key, Value: []byte("created")})})
			}
			c.loseResponses()
			free, taken := create("free"), create("taken")
			c.until("both are applied", func() bool { return c.boss().entriesWith("created") == 2 })
			remove := c.boss().ask(&wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVDeleteTree})})
			meanwhile(c)
			c.intercept = nil
			for token, ok := range map[uint64]bool{free: true, taken: false} {
				resp := agent.await(token)
				require.Equal(t, wire.OK, resp.Code, resp.Err)
				require.Equal(t, ok, resp.Result.OK)
				require.Less(t, resp.Result.Index, remove.Result.Index)
			}
			require.Empty(t, c.valueOf("free")+c.valueOf("taken"))
		})
	}
}

// The client of a leader that steps down hears what the next leader made of its write.
func TestWriteOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	old := c.boss()
	c.intercept = func(_, to *host, e transport.Envelope) bool { return to == old && e.Class == transport.Raft }
	token := old.submit(setKey("k", "once"))
	c.until("it steps down", func() bool { return !old.server.leads() })
	resp := old.await(token)
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Equal(t, 1, c.boss().entriesWith("once"))
}

// A leader that steps down does not pass on the write of a client that has left.
func TestAbandonedWriteEndsWithItsLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	old := c.boss()
	c.intercept = func(from, _ *host, e transport.Envelope) bool { return from == old && e.Class == transport.Raft }
	old.OnCancel(old.submit(setKey("k", "abandoned")))
	c.pass(10 * time.Second)
	require.NotEqual(t, old, c.boss())
	require.Empty(t, c.valueOf("k"))
}

// A server that was only slow ends the write, although the agent has gone on to another one.
func TestResponseToAnOverdueAttempt(t *testing.T) {
	t.Parallel()
	n, w := agentOf(t, 3)
	n.OnRequest(1, setKey("k", "v"))
	for len(w.sent) < 3 { // the write, a probe, and the retry
		w.now = n.NextDeadline()
		n.OnTick()
	}
	require.NotNil(t, w.request(2).Command)
	require.NotEqual(t, w.sent[0].To, w.sent[2].To)
	for _, e := range []transport.Envelope{w.sent[0], w.sent[2]} {
		w.respond(n, e, &wire.Response{Result: &catalog.Result{OK: true}})
		require.Len(t, w.answers, 1)
	}
	require.Equal(t, w.sent[0].To, n.routes.local.Pick(n.now))
}

// A retry that the receipts do not cover is not applied.
func TestOldRetryIsUnknown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h, req := c.boss(), setKey("k", "once")
	req.Write.ID[0] = 1
	first, begun := h.ask(req), c.now
	for _, known := range []bool{true, false} {
		req.Write.Age = c.now - begun + 1
		resp := h.ask(req)
		require.Equal(t, known, resp.Code == wire.OK, resp.Err)
		require.Equal(t, known, resp.Code != wire.Unknown && resp.Result.Index == first.Result.Index)
		for range 3 {
			c.pass(time.Minute)
			h.put("other")
		}
	}
	require.Equal(t, 1, h.entriesWith("once"))
}

// Without its age, the leader would take a retry whose receipt has expired for a new write.
func TestForwardedRetryKeepsItsAge(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 0)
	h, req := c.follower(), setKey("k", "once")
	req.Write.ID[0] = 1
	begun := c.now
	require.Equal(t, wire.OK, h.ask(req).Code)
	for range 3 {
		c.pass(time.Minute)
		h.put("other")
	}
	req.Write.Age = c.now - begun
	resp := h.ask(req)
	require.Equal(t, 1, c.boss().entriesWith("once"))
	require.Equal(t, wire.Unknown, resp.Code)
}

// slowLinks gives RPC a delay in each direction, and a time for each byte. It counts the bytes that each host sends.
func (c *cluster) slowLinks(delay, perByte time.Duration) (sent map[*host]int, step func()) {
	type flight struct {
		at time.Duration
		to *host
		e  transport.Envelope
	}
	var flights []flight
	sent, busy := map[*host]int{}, map[[2]*host]time.Duration{}
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if e.Class != transport.RPC {
			return false
		}
		link := [2]*host{from, to}
		sent[from], busy[link] = sent[from]+len(e.Payload), max(c.now, busy[link])+perByte*time.Duration(len(e.Payload))
		flights = append(flights, flight{busy[link] + delay, to, e})
		return true
	}
	return sent, func() {
		c.now += 5 * time.Millisecond
		flights = slices.DeleteFunc(flights, func(f flight) bool {
			if f.at <= c.now {
				f.to.later(func() { f.to.OnMessage(f.e) })
			}
			return f.at <= c.now
		})
		for _, h := range c.hosts {
			if h.NextDeadline() <= c.now {
				h.later(h.OnTick)
			}
		}
		for c.event() {
		}
	}
}

// A long write on a slow link is late at first. It succeeds all the same, and crosses each link once.
func TestLongWritesOnSlowLinks(t *testing.T) {
	t.Parallel()
	const size, megabit = 512 << 10, 8 * time.Microsecond
	for _, link := range []struct{ delay, perByte time.Duration }{{0, megabit}, {150 * time.Millisecond, 0},
		{300 * time.Millisecond, 0}, {150 * time.Millisecond, megabit / 2}} {
		for _, via := range []string{"leader", "follower"} {
			t.Run(fmt.Sprint(link, via), func(t *testing.T) {
				c := newCluster(t, 3, 1)
				agent, server := c.hosts[3], map[string]*host{"leader": c.boss(), "follower": c.follower()}[via]
				agent.use(server)
				sent, step := c.slowLinks(link.delay, link.perByte)
				const writes = 2
				for i := range writes {
					token := agent.submit(setKey(fmt.Sprint(i), string(make([]byte, size))))
					for agent.answers[token] == nil {
						step()
					}
					require.Equal(t, wire.OK, agent.answers[token].Code, agent.answers[token].Err)
				}
				for h, bytes := range sent {
					require.Less(t, bytes, writes*size*115/100, h.cfg.Name)
				}
			})
		}
	}
}

func keyed(req *wire.Request, key, digest byte) *wire.Request {
	req.Write = wire.Write{ID: wire.WriteID{key}, Key: &wire.Key{Digest: [32]byte{digest}}}
	return req
}

// A key returns the first result at each agent, but not for another request, nor for another token.
func TestIdempotencyKeys(t *testing.T) {
	t.Parallel()
	f := newFederation(t, false)
	token := numberedToken(1, true, managing)
	f.must("dc2", &catalog.WriteToken{Token: token, Create: true})
	by := func(secret string, digest byte) *wire.Request {
		return keyed(&wire.Request{Token: catalog.Fingerprint(secret),
			Command: wire.AppendCommand(nil, &catalog.DeleteToken{AccessorID: token.AccessorID})}, 1, digest)
	}
	first := f.in["dc2"][3].ask(by(loginRoot, 1))
	require.True(t, first.Result.OK)
	for _, h := range f.in["dc2"] { // the token is gone, so the command would now belong in the primary
		require.Equal(t, first.Result, h.ask(by(loginRoot, 1)).Result)
		require.Equal(t, wire.Conflict, h.ask(by(loginRoot, 2)).Code)
		require.Nil(t, h.ask(by("", 1)).Result)
	}
}

// Only the leader says which write an entry is.
func TestForgedStamp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	req := setKey("k", "v")
	require.Equal(t, wire.OK, c.hosts[1].ask(req).Code)
	req.Command = wire.Stamped(req.Command, &wire.Stamp{ID: wire.WriteID{1}})
	require.Equal(t, wire.Refused, c.hosts[1].ask(req).Code)
}

// A follower of an earlier release would give the room of keys to a transaction that is denied in the log.
func TestDeniedTransactionWithAKeyStaysOutOfTheLog(t *testing.T) {
	t.Parallel()
	h := newFederation(t, false).in["dc1"][0]
	txn := &catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDelete, KV: &catalog.DirEntry{Key: "forbidden"}}}}
	resp := h.ask(keyed(&wire.Request{Command: wire.AppendCommand(nil, txn)}, 1, 1))
	require.True(t, resp.Result.IsDenial())
	require.Zero(t, resp.Result.Index)
}
