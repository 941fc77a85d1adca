package node

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/transport"
)

func anyServer(transport.Addr) bool { return true }

func reading(q catalog.Query) *wire.Request { return &wire.Request{Read: &wire.Read{Query: q}} }

// watching is a blocking query, which a follower forwards to the leader.
func watching(q catalog.Query) *wire.Request {
	return &wire.Request{Read: &wire.Read{Query: q, MinIndex: 1, Wait: time.Hour}}
}

// altered encodes a request with the ID 77, and replaces some bytes in it.
func altered(t *testing.T, req *wire.Request, old, replacement []byte) []byte {
	req.ID = 77
	p := wire.AppendRequest([]byte{rpcRequest}, req)
	require.Equal(t, 1, bytes.Count(p, old), "% x in % x", old, p)
	return bytes.Replace(p, old, replacement, 1)
}

func TestARequestThatCannotBeDecodedIsRefused(t *testing.T) {
	t.Parallel()
	const unknown = 0x7f
	roots := wire.AppendQuery(nil, &catalog.RootsQuery{})
	later := []byte{roots[0], unknown}
	stale := &wire.Request{Read: &wire.Read{Query: &catalog.RootsQuery{}, Consistency: wire.Stale}}
	for cause, payload := range map[string][]byte{
		"query of unknown kind 127": altered(t, reading(&catalog.RootsQuery{}), roots, later),
		"unknown kind 127":          altered(t, reading(&catalog.NearQuery{Query: &catalog.RootsQuery{}}), roots, later),
		"unknown consistency":       altered(t, stale, append(roots, byte(wire.Stale)), append(roots[:2:2], unknown)),
		"version 9":                 altered(t, stale, []byte{rpcRequest, wire.Version}, []byte{rpcRequest, 9}),
		"a field is missing":        {rpcRequest, wire.Version, 0x91, 77},
	} {
		n, w := border(t, 0)
		w.sent = nil
		n.OnMessage(transport.Envelope{From: "10.1.0.9:8300", Conn: 5, Class: transport.RPC, Payload: payload})
		require.Len(t, w.sent, 1, cause)
		require.EqualValues(t, 5, w.sent[0].Conn)
		resp, err := wire.DecodeResponse(w.sent[0].Payload[1:])
		require.NoError(t, err)
		require.Equal(t, []any{uint64(77), wire.Refused, wire.ReasonUnreadable}, []any{resp.ID, resp.Code, resp.Why()})
		require.Regexp(t, "server own cannot read .*"+cause+".*upgrade all servers first", resp.Err)
	}
	n, w := border(t, 0)
	w.sent = nil
	n.OnMessage(transport.Envelope{Conn: 5, Class: transport.RPC, Payload: []byte{rpcRequest, wire.Version, 0xc0}})
	require.Empty(t, w.sent, "it has no ID")
}

func TestAResponseThatCannotBeDecodedFailsItsCall(t *testing.T) {
	t.Parallel()
	for want, req := range map[wire.Code]*wire.Request{wire.Failed: watching(&catalog.NodesQuery{}),
		wire.Unknown: setKey("k", "v")} {
		n, w := agentOf(t, 2)
		n.OnRequest(1, req)
		payload := wire.AppendResponse([]byte{rpcResponse}, &wire.Response{ID: w.request(0).ID})
		payload[1] = wire.Readable + 1
		n.OnMessage(transport.Envelope{From: "10.9.9.9:8300", Class: transport.RPC, Payload: payload})
		n.OnMessage(transport.Envelope{From: w.sent[0].To, Conn: 5, Class: transport.RPC, Payload: payload})
		require.Empty(t, w.answers, "only the target can end a call")

		n.OnMessage(transport.Envelope{From: w.sent[0].To, Class: transport.RPC, Payload: payload})
		require.Len(t, w.answers, 1)
		require.Equal(t, want, w.lastAnswer().Code)
		require.Contains(t, w.lastAnswer().Err, "upgrade the agent")
	}
}

// askPromptly fails if the response has waited for a timeout.
func (h *host) askPromptly(req *wire.Request) *wire.Response {
	h.c.t.Helper()
	begun := h.c.now
	resp := h.ask(req)
	require.Less(h.c.t, h.c.now-begun, 250*time.Millisecond, resp.Err)
	return resp
}

func TestNoServerGetsWhatItCannotRead(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 1, ofRelease(former))
	c.intercept = func(_, to *host, e transport.Envelope) bool {
		if e.Class == transport.RPC && e.Payload[0] == rpcRequest {
			req, err := wire.DecodeRequest(e.Payload[1:])
			require.NoError(t, err)
			require.LessOrEqual(t, req.Level(), to.cfg.Level)
		}
		return false
	}
	agent, newer := c.hosts[3], c.aFollower()
	refusedFor(t, agent.askPromptly(&wire.Request{Command: newFormat()}), "runs an earlier release")
	newer.runs(level.Newest)
	for _, h := range []*host{agent, newer} {
		refusedFor(t, h.askPromptly(&wire.Request{Command: newFormat()}),
			"the server "+c.boss().cfg.Name+" runs an earlier release", "upgrade all servers first")
		require.Equal(t, wire.OK, h.put("k").Code)
	}
}

// withLevels lets gossip show servers with some levels: in another datacenter to a server, and else in its own.
func withLevels(t *testing.T, server bool, levels ...uint8) (n *Node, w *world, datacenter string) {
	servers := routesTo(remoteMembers(len(levels)))
	for i := range servers {
		servers[i].Level = levels[i]
	}
	if server {
		n, w = border(t, 0)
		n.routes.remote.Update("dc1", servers)
		w.sent = nil
		return n, w, "dc2"
	}
	n, w = agentOf(t, 0)
	n.routes.local.Update(0, servers)
	return n, w, ""
}

func TestTheFirstHopByGossip(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		levels []uint8
		to     transport.Addr // empty: it is refused
	}{
		"one server can read it": {[]uint8{former, former, level.Newest}, "10.2.0.2:8300"},
		"none can":               {[]uint8{former, former}, ""},
	} {
		for _, server := range []bool{false, true} {
			n, w, datacenter := withLevels(t, server, test.levels...)
			n.OnRequest(1, &wire.Request{Command: newFormat(), Datacenter: datacenter})
			if test.to == "" {
				require.Empty(t, w.sent, name)
				refusedFor(t, w.lastAnswer(), "upgrade all servers first")
				continue
			}
			require.Len(t, w.sent, 1, name)
			require.Equal(t, test.to, w.sent[0].To, name)
		}
	}
	n, w, _ := withLevels(t, false, former)
	n.OnRequest(1, &wire.Request{Command: newFormat(), Datacenter: "dc2"})
	require.Len(t, w.sent, 1, "a server passes a command on to another datacenter without reading it")
}

// Gossip still shows the release that the servers had before a rollback.
func TestAServerThatIsOlderThanItsTag(t *testing.T) {
	t.Parallel()
	for _, server := range []bool{false, true} {
		n, w, datacenter := withLevels(t, server, level.Newest, level.Newest)
		n.OnRequest(1, &wire.Request{Command: newFormat(), Datacenter: datacenter})
		var asked []transport.Addr
		for seen := 0; len(w.answers) == 0; seen++ {
			if _, probe := w.request(seen).Procedure.(*wire.WhoAreYou); probe {
				w.respond(n, w.sent[seen], &wire.Response{Reply: &wire.Reply{}})
				continue
			}
			asked = append(asked, w.sent[seen].To)
			w.respond(n, w.sent[seen], n.cannotRead("fields of an unknown kind"))
		}
		slices.Sort(asked)
		require.Equal(t, []transport.Addr{"10.2.0.0:8300", "10.2.0.1:8300"}, asked)
		refusedFor(t, w.lastAnswer(), "runs an earlier release", "upgrade all servers first")
	}
}

// What a follower need not decode, it passes on between an agent and a leader of a later release.
func TestAFollowerBetweenLaterReleases(t *testing.T) {
	t.Parallel()
	procedure := altered(t, &wire.Request{Procedure: &wire.RemovePeer{}}, []byte{0x98, 2}, []byte{0x98, 99})
	command := wire.AppendRequest([]byte{rpcRequest}, &wire.Request{Command: []byte{wire.Version, 0x91, level.Newest + 1}})
	for _, payload := range [][]byte{procedure, command} {
		for leader, kind := range map[uint8]byte{level.Newest + 1: rpcRequest, level.Newest: rpcResponse} {
			n, w := border(t, 0)
			n.server.leader, n.server.addrs["boss"], w.sent = "boss", "10.1.0.2:8300", nil
			n.server.levels.OnHeard("boss", leader)
			n.OnMessage(transport.Envelope{From: "node:a", Conn: 5, Class: transport.RPC, Payload: payload})
			require.Len(t, w.sent, 1)
			require.Equal(t, kind, w.sent[0].Payload[0])
		}
	}
}
