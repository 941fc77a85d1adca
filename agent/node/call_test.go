package node

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/node/local"
	"concord/agent/node/route"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/transport"
)

// A client agent that knows no server says so. That is different from servers without a leader. All calls together wait
// for one hold time after the start, and again after the loss of the last server.
func TestNoServersKnown(t *testing.T) {
	t.Parallel()
	w := &world{now: time.Hour}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	server := []route.Server{{Addr: "10.1.0.2:8300", Live: true}}
	token := uint64(0)
	refusedAfter := func(wait time.Duration) {
		t.Helper()
		began, answered := w.now, len(w.answers)
		token++
		n.OnRequest(token, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}})
		for len(w.answers) == answered {
			w.now = n.NextDeadline()
			n.OnTick()
		}
		require.Equal(t, "No known Consul servers", w.lastAnswer().Err)
		require.Equal(t, wait, w.now-began)
	}
	w.now += time.Second
	refusedAfter(n.cfg.HoldTimeout - time.Second)
	refusedAfter(0)
	n.routes.local.Update(w.now, server)
	w.now += time.Minute
	n.routes.local.Update(w.now, nil)
	n.routes.local.Update(w.now+time.Second, nil)
	refusedAfter(n.cfg.HoldTimeout)
	refusedAfter(0)
}

// What a client agent could not tell while it knew no server, it tells as soon as there is one.
func TestServicesAreToldToTheFirstServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	server, client := c.hosts[0], c.hosts[1]
	server.crash()
	c.until("the agent knows no server", func() bool { return client.routes.local.Pick(client.now) == "" })
	client.WithAgent(func(now time.Duration, a *local.State) {
		require.NoError(t, a.AddService(now, local.ServiceDefinition{ID: "late", Name: "late"}))
	})
	client.Drain()
	c.pass(time.Minute)
	server.restart()
	c.until("there is a server", func() bool { return client.routes.local.Pick(client.now) != "" && c.boss() != nil })
	c.pass(time.Second)
	a, _, err := server.machine.Read(&catalog.ServiceNodesQuery{Service: "late"})
	require.NoError(t, err)
	require.Len(t, a.Value, 1)
}

// An answer counts only from the node that was asked, over the connection that this node opened.
func TestWhoseAnswerCounts(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.OnRequest(1, remoteRead)
	id, asked := w.request(0).ID, w.sent[0].To
	answer := func(from transport.Addr, conn, id uint64) int {
		payload := wire.AppendResponse([]byte{rpcResponse}, &wire.Response{ID: id})
		n.OnMessage(transport.Envelope{From: from, Conn: conn, Class: transport.RPC, Payload: payload})
		return len(w.answers)
	}
	require.Zero(t, answer("10.9.9.9:8300", 0, id))
	require.Zero(t, answer(asked, 1, id))
	require.Zero(t, answer(asked, 0, id+1))
	for _, garbage := range [][]byte{nil, {rpcResponse}, {rpcRequest}, {9}} {
		n.OnMessage(transport.Envelope{From: asked, Class: transport.RPC, Payload: garbage})
	}
	require.Equal(t, 1, answer(asked, 0, id))
	require.Equal(t, 1, answer(asked, 0, id), "it is answered once")
}

// A server that says nothing is not waited for any longer than the request has time. A write waits only as long as for
// a leader, and may have taken effect.
func TestNoAnswerInTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		req  *wire.Request
		code wire.Code
	}{{remoteRead, wire.Failed}, {remoteWrite, wire.Unknown},
		{&wire.Request{Datacenter: "dc2", Procedure: &wire.Login{Proof: &wire.Proof{}}}, wire.Unknown}} {
		n, w := border(t, 2)
		n.OnRequest(1, c.req)
		for len(w.answers) == 0 {
			w.now = n.NextDeadline()
			n.OnTick()
		}
		require.Equal(t, map[bool]time.Duration{false: n.cfg.RequestTimeout, true: n.cfg.HoldTimeout}[c.req.Once()], w.now)
		require.Equal(t, c.code, w.lastAnswer().Code)
		require.Contains(t, w.lastAnswer().Err, "no response from "+string(w.sent[0].To)+" in time")
		require.NotEqual(t, w.sent[0].To, n.routes.remote.Pick(w.now, "dc2", n.distance, anyServer),
			"the other server is next")
	}
}

// Only so many requests are under way. One whose caller is gone makes room.
func TestRequestsAreBounded(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.cfg.MaxRequests = 2
	for token := range uint64(3) {
		n.OnRequest(token+1, remoteRead)
	}
	require.Len(t, w.sent, 2)
	require.Len(t, w.answers, 1)
	require.Equal(t, wire.Busy, w.lastAnswer().Code)
	n.OnCancel(1)
	n.OnCancel(9)
	require.Equal(t, 1, n.calls.Len())
	n.OnRequest(4, remoteRead)
	require.Len(t, w.sent, 3)
}

// Of the payloads that did not leave this machine, only requests have a number.
func TestUnsentRequests(t *testing.T) {
	t.Parallel()
	request := func(id uint64) []byte { return wire.AppendRequest([]byte{rpcRequest}, &wire.Request{ID: id}) }
	response := wire.AppendResponse([]byte{rpcResponse}, &wire.Response{ID: 7})
	queue := [][]byte{request(5), response, nil, {rpcRequest}, request(6)}
	require.Equal(t, map[uint64]bool{5: true, 6: true}, unsentIDs(queue))
}

// What a leader decides for itself ends with its leadership. The next leader may know better: it may have renewed the
// session that this one wants to end.
func TestDecisionsAreNotPassedOn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	former := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })]
	var answers []*wire.Response
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: "decided"}
	was, leads := former.server.leadership()
	require.False(t, leads)
	was.Propose(write, func(r *wire.Response) { answers = append(answers, r) })
	former.Drain()
	require.Equal(t, []*wire.Response{forward.LeadershipLost()}, answers)
	c.pass(10 * time.Second)
	answer, _, err := c.boss().machine.Read(&catalog.KVGetQuery{Key: "decided"})
	require.NoError(t, err)
	require.Nil(t, answer.Value)
}

// A write that another server sent to its leader is not passed on by a server that does not lead any more. It may have
// waited there for long, and its client may be gone.
func TestLateWritesAreNotPassedOn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	var followers []*host
	for _, h := range c.hosts {
		if h != c.boss() {
			followers = append(followers, h)
		}
	}
	write := func(from transport.Addr, key string) any {
		req := &wire.Request{ID: 9, Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: key})}
		followers[0].OnMessage(transport.Envelope{From: from, Conn: 3, Class: transport.RPC,
			Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
		followers[0].Drain()
		c.pass(10 * time.Second)
		answer, _, err := c.boss().machine.Read(&catalog.KVGetQuery{Key: key})
		require.NoError(t, err)
		return answer.Value
	}
	require.Nil(t, write(followers[1].cfg.RPCAddr, "late"))
	require.NotNil(t, write("10.9.9.9:1", "by-an-agent"))
}

// A blocking query of a client agent does not wait on when all servers are gone. It waits as long as any request.
func TestBlockingQueryWithoutServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	server, client := c.hosts[0], c.hosts[1]
	client.OnRequest(100, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, MinIndex: 1 << 40,
		Wait: 5 * time.Minute}})
	client.Drain()
	c.pass(time.Minute)
	require.Nil(t, client.answers[100])
	server.crash()
	began := c.now
	client.later(func() {
		client.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: server.cfg.RPCAddr})
	})
	c.until("it is answered", func() bool { return client.answers[100] != nil })
	require.NotEqual(t, wire.OK, client.answers[100].Code)
	require.InDelta(t, client.cfg.HoldTimeout, c.now-began, float64(2*time.Second))
}

// A server that does not lead sends a request back. It is tried again after a pause, because an election takes time.
func TestRequestsAreTriedAgainAfterAPause(t *testing.T) {
	t.Parallel()
	for _, datacenter := range []string{"", "dc2"} {
		w := &world{now: time.Hour}
		cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
		cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
		n, err := New(cfg, w, prng.New(1), Disk{})
		require.NoError(t, err)
		n.routes.local.Update(w.now, []route.Server{{Addr: "10.1.0.2:8300", Live: true}})
		n.OnRequest(1, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}, Datacenter: datacenter})
		w.respond(n, w.take()[0], &wire.Response{Code: wire.NotLeader})
		w.now += 50*time.Millisecond - 1
		n.OnTick()
		require.Empty(t, w.take())
		w.now++
		n.OnTick()
		require.Len(t, w.take(), 1)
	}
}

// A server answers some requests although another one leads.
func TestWhatAFollowerServes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	c.pass(time.Second)
	follower := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })].server
	read := func(level wire.Consistency, index uint64) *wire.Request {
		return &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: level, MinIndex: index}}
	}
	for name, x := range map[string]struct {
		req  *wire.Request
		want bool
	}{
		"default":              {read(wire.Default, 0), true},
		"default, blocking":    {read(wire.Default, 1), false},
		"stale":                {read(wire.Stale, 0), true},
		"stale, blocking":      {read(wire.Stale, 1), true},
		"consistent":           {read(wire.Consistent, 0), true},
		"consistent, blocking": {read(wire.Consistent, 1), false},
		"a write":              {&wire.Request{Command: []byte("x")}, false},
		"for the leader":       {&wire.Request{Procedure: &wire.TransferLeader{}}, false},
		"for any server":       {&wire.Request{Procedure: &wire.Datacenters{}}, true},
	} {
		require.Equal(t, x.want, follower.serves(x.req), name)
	}
	follower.leader = ""
	require.False(t, follower.serves(read(wire.Consistent, 0)), "nobody knows the index")
	follower.replay.done = false
	require.False(t, follower.serves(read(wire.Stale, 0)), "its state is older than its last answers")
	var refused *wire.Response
	follower.reads.serve(&call{Req: read(wire.Stale, 0), Done: func(r *wire.Response) { refused = r }})
	require.Equal(t, wire.NoLeader, refused.Code)
}
