package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

func TestOriginAtTheReceiver(t *testing.T) {
	t.Parallel()
	n := leader(t, &obedient{}) // the only member is "own"
	certified := transport.Identity{Client: true, Node: "web.dc1"}
	for name, c := range map[string]struct {
		from          transport.Addr
		sender        transport.Identity
		claimed, want wire.Origin
		forwarded     bool
	}{
		"a claim": {from: "node:x", claimed: wire.Origin{Agent: "a", Address: "10.0.0.1", DNS: true},
			want: wire.Origin{Agent: "a", Address: "10.0.0.1", DNS: true}},
		"against the certificate": {from: "node:x", sender: certified,
			claimed: wire.Origin{Agent: "a.dc2", Remote: true}, want: wire.Origin{Agent: "web"}},
		"in other letters": {from: "node:x", sender: certified, claimed: wire.Origin{Agent: "WEB"},
			want: wire.Origin{Agent: "WEB"}},
		"an earlier release with a certificate": {from: "node:x", sender: certified, want: wire.Origin{Agent: "web"}},
		"an earlier release, unknown":           {from: "node:x", want: wire.Origin{Agent: "node:x"}},
		"a server of an earlier release":        {from: n.cfg.RPCAddr, want: wire.Origin{Agent: "own"}, forwarded: true},
		"a client that claims a server's address": {from: n.cfg.RPCAddr, sender: certified,
			want: wire.Origin{Agent: "web"}},
		"odd texts": {from: "node:x",
			claimed: wire.Origin{Agent: "a\x1b[2J\u202e", Address: "\xff", UserAgent: strings.Repeat("ä", 999)},
			want:    wire.Origin{Agent: "a?[2J?", Address: "?", UserAgent: strings.Repeat("ä", 64)}},
	} {
		var got *wire.Request
		n.cfg.Admit = func(req *wire.Request) *wire.Response { got = req; return busy() }
		n.OnMessage(transport.Envelope{From: c.from, Conn: 3, Class: transport.RPC, Sender: c.sender,
			Payload: wire.AppendRequest([]byte{rpcRequest}, &wire.Request{Origin: c.claimed, Procedure: &wire.Peers{}})})
		c.want.Opaque = c.claimed == wire.Origin{}
		require.Equal(t, c.want, got.Origin, name)
		require.Equal(t, c.forwarded, got.Forwarded, name)
	}
}

func TestOriginNamesItsDatacenterAbroad(t *testing.T) {
	t.Parallel()
	for given, want := range map[wire.Origin]wire.Origin{
		{}:                                {Agent: "own.dc1", Remote: true},
		{Agent: "a", Address: "10.0.0.1"}: {Agent: "a.dc1", Address: "10.0.0.1", Remote: true},
		{Agent: "a.dc3", Remote: true}:    {Agent: "a.dc3", Remote: true},
	} {
		n, w := border(t, 1)
		req := *remoteRead
		req.Origin = given
		n.OnRequest(1, &req)
		require.Equal(t, want, w.request(0).Origin)
	}
}
