package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

func isKeyRead(req *wire.Request) bool {
	if req.Read == nil {
		return false
	}
	_, is := req.Read.Query.(*catalog.KVGetQuery)
	return is
}

// waitingAt counts the blocking queries of clients that some hosts hold or relay.
func waitingAt(hosts ...*host) (count int) {
	for _, h := range hosts {
		h.EachWaiting(func(req *wire.Request) {
			if isKeyRead(req) {
				count++
			}
		})
		count += len(h.server.replyWaiters.waiting)
	}
	return count
}

func (h *host) hangUp(tokens ...uint64) {
	for _, token := range tokens {
		h.OnCancel(token)
	}
	h.Drain()
}

// exchange counts what a host sends and gets at the server port.
type exchange struct {
	answered map[uint64]int // how often, for the IDs of the test's queries and of cancellations
	canceled []int          // the length of each cancellation
}

func (c *cluster) watchExchange(h *host) *exchange {
	x := &exchange{answered: map[uint64]int{}}
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if e.Class != transport.RPC {
			return false
		}
		id, _ := wire.RequestID(e.Payload[1:])
		if from == h {
			req, err := wire.DecodeRequest(e.Payload[1:])
			require.NoError(c.t, err)
			if isKeyRead(&req) || req.Seen != 0 || len(req.Canceled) > 0 {
				x.answered[id] = 0
			}
			if len(req.Canceled) > 0 {
				require.Equal(c.t, transport.Ordinary, e.Lane, "it takes the connection of the queries")
				require.Equal(c.t, Ordinary, PriorityOf(&e), "it does not overtake them")
				x.canceled = append(x.canceled, len(req.Canceled))
			}
		} else if _, counts := x.answered[id]; counts && to == h {
			x.answered[id]++
		}
		return false
	}
	return x
}

// requireResponses checks what the transport relies on: it counts responses to know when a connection is idle.
func (x *exchange) requireResponses(t *testing.T, requests int) {
	require.Len(t, x.answered, requests)
	for _, count := range x.answered {
		require.Equal(t, 1, count)
	}
}

func TestAbandonedQueriesLeaveAllServers(t *testing.T) {
	t.Parallel()
	c, _, agent, index := readingCluster(t, 3)
	servers := c.hosts[:3]
	peers := agent.next(&wire.Peers{}, 0, 0).Version
	status := agent.next(&wire.ReplicationStatus{}, 0, 0).Version
	stays := agent.submit(keyWatch(wire.Default, index))
	c.pass(time.Second)
	require.Equal(t, 2, waitingAt(servers...), "at the follower and the leader")
	x := c.watchExchange(agent)
	for name, req := range map[string]*wire.Request{
		"stale":               keyWatch(wire.Stale, index),
		"default":             keyWatch(wire.Default, index),
		"consistent":          keyWatch(wire.Consistent, index),
		"procedure":           {Procedure: &wire.Peers{}, Seen: peers, Wait: time.Hour},
		"procedure at leader": {Procedure: &wire.ReplicationStatus{}, Seen: status, Wait: time.Hour},
	} {
		token := agent.submit(req)
		c.runEvents()
		require.Greater(t, waitingAt(servers...), 2, name)
		agent.hangUp(token)
		c.pass(4 * time.Second)
		require.Equal(t, 2, waitingAt(servers...), name)
	}
	x.requireResponses(t, 5+5)
	index = c.boss().put("k").Result.Index
	c.pass(time.Second)
	requireIndex(t, index, agent.answers[stays])
	require.Len(t, x.canceled, 5, "a query that has its response is not canceled")
}

func TestAbandonedQueriesLeaveAnotherDatacenter(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	agent, servers := f.in["dc2"][3], append(f.in["dc1"][:3:3], f.in["dc2"][:3]...)
	abroad := func(req *wire.Request) *wire.Request {
		req.Datacenter, req.Token = "dc1", catalog.Fingerprint(loginRoot)
		return req
	}
	index := agent.ask(abroad(setKey("k", "v"))).Result.Index
	token := agent.submit(abroad(keyWatch(wire.Default, index)))
	f.pass(time.Second)
	require.Positive(t, waitingAt(f.leader("dc1")))
	agent.hangUp(token)
	f.pass(2 * time.Second)
	require.Zero(t, waitingAt(servers...))
}

func TestAQueryThatMovesLeavesItsServer(t *testing.T) {
	t.Parallel()
	c, follower, agent, index := readingCluster(t, 3)
	agent.submit(keyWatch(wire.Stale, index))
	c.pass(time.Second)
	require.Equal(t, 1, waitingAt(follower))
	agent.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: follower.cfg.RPCAddr})
	c.pass(2 * time.Second)
	require.Zero(t, waitingAt(follower))
	require.Equal(t, 1, waitingAt(c.hosts[:3]...))
}

func TestCancellationsShareMessages(t *testing.T) {
	t.Parallel()
	c, follower, agent, index := readingCluster(t, 3)
	x := c.watchExchange(agent)
	var tokens []uint64
	for range 2*wire.MaxCanceled + 7 {
		tokens = append(tokens, agent.submit(keyWatch(wire.Stale, index)))
	}
	c.pass(time.Second)
	require.Equal(t, len(tokens), waitingAt(follower))
	follower.paused = true
	agent.hangUp(tokens...)
	c.pass(time.Second)
	require.Len(t, x.canceled, 1, "the responses to more would overflow the server's queue")
	follower.resume()
	c.pass(time.Second)
	require.Equal(t, []int{wire.MaxCanceled, wire.MaxCanceled, 7}, x.canceled)
	require.Zero(t, waitingAt(follower))
	x.requireResponses(t, len(tokens)+3)
}

func TestOnlyItsConnectionEndsAQuery(t *testing.T) {
	t.Parallel()
	c, follower, _, index := readingCluster(t, 3)
	send := func(conn, id uint64, req *wire.Request) {
		req.ID = id
		follower.OnMessage(transport.Envelope{From: "node:other", Conn: conn, Class: transport.RPC,
			Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
		follower.Drain()
		c.pass(time.Second)
	}
	send(3, 1, keyWatch(wire.Stale, index))
	send(3, 2, keyWatch(wire.Stale, index))
	send(3, 3, keyWatch(wire.Default, index))
	send(4, 4, keyWatch(wire.Stale, index))
	send(4, 5, &wire.Request{Canceled: []uint64{1, 2, 3}})
	require.Equal(t, 4, waitingAt(follower))
	send(3, 6, &wire.Request{Canceled: []uint64{1, 1, 4, 99}})
	require.Equal(t, 3, waitingAt(follower))
	require.Equal(t, 1, waitingAt(c.boss()))
	follower.OnClosed("node:other", 3)
	c.pass(time.Second)
	require.Equal(t, 1, waitingAt(follower))
	require.Zero(t, waitingAt(c.boss()))
}

func TestConfirmedSendsNoProbeOfItsOwn(t *testing.T) {
	t.Parallel()
	c, _, agent, index := readingCluster(t, 3)
	agent.submit(keyWatch(wire.Stale, index))
	c.pass(10 * time.Second)
	probes := 0
	c.intercept = func(from, _ *host, e transport.Envelope) bool {
		if from == agent && e.Class == transport.RPC && isPrompt(wire.ProcedureOf(e.Payload[1:])) {
			probes++
		}
		return false
	}
	for range 160 {
		var at time.Duration
		agent.Confirmed("", func(until time.Duration) { at = until })
		c.until("it is confirmed", func() bool { return at != 0 })
		require.Less(t, c.now-at, 5*time.Second)
		c.pass(250 * time.Millisecond)
	}
	require.InDelta(t, 10, probes, 2)
}
