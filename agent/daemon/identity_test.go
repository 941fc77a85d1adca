package daemon

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/swim/coordinate"
	"concord/transport"
	"concord/transport/tcp"
)

// thief has the certificate and the gossip key of a client agent, and says to servers what it likes.
type thief struct {
	t      *testing.T
	server transport.Addr
	tcp    *tcp.Transport
	got    chan transport.Envelope
	lost   chan transport.Event
	last   atomic.Uint64
}

func (h *thief) Deliver(e transport.Envelope) { h.got <- e }
func (h *thief) PeerEvent(e transport.Event)  { h.lost <- e }

// rob takes what an agent has.
func rob(t *testing.T, victim *Agent, server transport.Addr) *thief {
	t.Helper()
	h := &thief{t: t, server: server, got: make(chan transport.Envelope, 16), lost: make(chan transport.Event, 16)}
	var err error
	h.tcp, err = tcp.New(tcp.Config{Advertise: "thief", TLS: victim.certs, Credentials: victim.runner.Credentials})
	require.NoError(t, err)
	h.tcp.Start(h)
	t.Cleanup(func() { require.NoError(t, h.tcp.Close()) })
	return h
}

// ask sends a request as an agent does, and returns the answer.
func (h *thief) ask(req *wire.Request) wire.Response {
	h.t.Helper()
	req.ID = h.last.Add(1)
	h.tcp.Send(transport.Envelope{To: h.server, Class: transport.RPC, Payload: wire.AppendRequest([]byte{1}, req)})
	select {
	case e := <-h.got:
		resp, err := wire.DecodeResponse(e.Payload[1:])
		require.NoError(h.t, err)
		require.Equal(h.t, req.ID, resp.ID)
		return resp
	case e := <-h.lost:
		h.t.Fatal("the server closed the connection", e)
	case <-time.After(soon):
		h.t.Fatal("no answer")
	}
	return wire.Response{}
}

// The certificate of an agent is good for its own node, and for nodes that have no agent. Its thief can neither act for
// another member nor be a server.
func TestAnAgentActsForItself(t *testing.T) {
	t.Parallel()
	server, client := enrolling(t)
	other := start(t, "other", func(c *Config) { c.LAN.Retry = []string{server.lanAddr().String()} })
	require.Eventually(t, func() bool {
		taken := false
		require.NoError(t, server.runner.Call(within(t), func(n *node.Node) { taken = n.Taken("other") && n.Taken("client") }))
		return taken && !client.certs.Expiry().IsZero()
	}, soon, 10*time.Millisecond)
	h := rob(t, client, transport.Addr(fmt.Sprint("127.0.0.1:", server.cfg.ServerPort)))
	command := func(c catalog.Command) *wire.Request { return &wire.Request{Command: wire.AppendCommand(nil, c)} }
	service := &catalog.NodeService{ID: "db", Service: "db"}
	place := coordinate.Coordinate{Height: 0.1}
	for name, c := range map[string]struct {
		ask     *wire.Request
		refused string
	}{
		"own node":             {command(&catalog.Register{Node: "client", Address: "10.0.0.1", Service: service}), ""},
		"a node without agent": {command(&catalog.Register{Node: "printer", Address: "10.0.0.9", Service: service}), ""},
		"a key":                {command(&catalog.KVWrite{Op: catalog.KVSet, Key: "a"}), ""},
		"another node":         {command(&catalog.Register{Node: "other", Address: "10.0.0.1"}), `"other" has an agent`},
		"in other letters":     {command(&catalog.Register{Node: "OTHER", Address: "10.0.0.1"}), `"other" has an agent`},
		"the server":           {command(&catalog.Register{Node: "server", Address: "10.0.0.1"}), `"server" has an agent`},
		"another ID":           {command(&catalog.Register{Node: "client", Address: "10.0.0.1", ID: other.ID()}), `"other" has an agent`},
		"removal":              {command(&catalog.Deregister{Node: "other"}), `"other" has an agent`},
		"a transaction": {command(&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet, ServiceNode: "other",
			Service: service}}}), `"other" has an agent`},
		"coordinates": {command(&catalog.UpdateCoordinates{Updates: []catalog.Coordinate{{Node: "other", Coord: place}}}),
			`"other" has an agent`},
		"a coordinate": {&wire.Request{Procedure: &wire.CoordinateUpdate{Coordinate: &catalog.Coordinate{Node: "other",
			Coord: place}}}, `"other" has an agent`},
		"a claim to be the other": {&wire.Request{Agent: "other.dc1", Command: wire.AppendCommand(nil,
			&catalog.Deregister{Node: "other"})}, `"other" has an agent`},
		"a server's promise": {&wire.Request{Procedure: &wire.BootstrapPromise{}}, "only servers may make this request"},
	} {
		resp := h.ask(c.ask)
		if c.refused == "" {
			require.Equal(t, wire.OK, resp.Code, "%s: %s", name, resp.Err)
			continue
		}
		require.Equal(t, wire.Denied, resp.Code, name)
		require.Contains(t, resp.Err, c.refused, name)
	}
	vote := &raft.Message{Type: raft.MsgVote, From: raft.ID(other.ID()), To: raft.ID(server.ID()), Term: 1 << 40}
	h.tcp.Send(transport.Envelope{To: h.server, Class: transport.Raft, Payload: wire.AppendRaft(nil, vote)})
	require.Equal(t, transport.Unreachable, (<-h.lost).Type)
}
