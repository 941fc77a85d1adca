package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// The leader judges a request by the agent that another server names in it. The certificate of the peer itself wins
// over what the peer says.
func TestWhoTheLeaderBelieves(t *testing.T) {
	t.Parallel()
	w := &obedient{}
	n := leader(t, w) // the only member is "own"
	for name, c := range map[string]struct {
		sender transport.Identity
		agent  string
		denied bool
	}{
		"another server":                  {transport.Identity{}, "", false},
		"a server for the node itself":    {transport.Identity{}, "OWN.dc1", false},
		"a server for another node":       {transport.Identity{}, "a.dc1", true},
		"a server for another datacenter": {transport.Identity{}, "own.dc2", true},
		"the node itself":                 {transport.Identity{Client: true, Node: "own.dc1"}, "", false},
		"another node":                    {transport.Identity{Client: true, Node: "a.dc1"}, "own.dc1", true},
		"a certificate that many have":    {transport.Identity{Client: true}, "", false},
	} {
		w.sent = nil
		req := &wire.Request{ID: 7, Agent: c.agent, Command: wire.AppendCommand(nil, &catalog.Deregister{Node: "own"})}
		n.OnMessage(transport.Envelope{From: "node:other", Conn: 3, Class: transport.RPC, Sender: c.sender,
			Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
		taken := n.server.proposals.places.count(queued)
		w.settle(n)
		if !c.denied {
			require.Equal(t, 1, taken, name)
			continue
		}
		require.Zero(t, taken, name)
		require.Len(t, w.sent, 1, name)
		resp, err := wire.DecodeResponse(w.sent[0].Payload[1:])
		require.NoError(t, err)
		require.Equal(t, wire.Denied, resp.Code, name)
	}
}

// No other node learns the key of the authority, whatever query it hides the question in.
func TestTheKeyOfTheAuthorityStays(t *testing.T) {
	t.Parallel()
	w := &obedient{}
	n := leader(t, w)
	key := &catalog.AuthorityQuery{}
	for _, q := range []catalog.Query{key, &catalog.NearQuery{Query: key}, &catalog.SinceQuery{Query: key}} {
		w.sent = nil
		req := &wire.Request{ID: 7, Read: &wire.Read{Query: q, Consistency: wire.Stale}}
		n.OnMessage(transport.Envelope{From: "node:other", Conn: 3, Class: transport.RPC,
			Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
		require.Len(t, w.sent, 1, "%T", q)
		resp, err := wire.DecodeResponse(w.sent[0].Payload[1:])
		require.NoError(t, err)
		require.Equal(t, wire.Denied, resp.Code, "%T", q)
	}
}
