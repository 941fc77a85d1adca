package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

const sharedAddr = "10.2.0.0:8300"

// overlapping is a server of dc1 behind gateways. One server each of dc1, dc2 and dc3 has sharedAddr.
func overlapping(t *testing.T) (*Node, *world, map[string]swim.Member) {
	n, w := border(t, 0)
	n.cfg.Gateways = true
	members := map[string]swim.Member{}
	for i, dc := range []string{"dc1", "dc2", "dc3"} {
		m := remoteMembers(1)[0]
		m.Name, m.Addr, m.Tags[tagDatacenter] = wanName("s0", dc), netip.AddrPortFrom(m.Addr.Addr(), uint16(8302+i)), dc
		members[dc] = m
	}
	n.roster.servers["id0"] = serverInfo{Server: identity.Server{ID: "id0", Addr: sharedAddr, State: swim.StateAlive}}
	n.routes.local.Update(0, n.roster.routes())
	n.routes.remote.Update("dc1", n.cfg.remoteRoutes([]swim.Member{members["dc1"], members["dc2"], members["dc3"]}))
	return n, w, members
}

func TestEqualAddressesAreDifferentServers(t *testing.T) {
	t.Parallel()
	n, w, members := overlapping(t)
	for i, dc := range []string{"dc2", "dc3"} {
		n.OnRequest(uint64(1+i), &wire.Request{Procedure: &wire.FireEvent{}, Datacenter: dc})
		require.Equal(t, dc, w.sent[i].Datacenter, "it goes to the gateways, and not to the server here")
		require.EqualValues(t, sharedAddr, AddrInLabel(w.sent[i].To))
	}
	for _, first := range w.take() { // a first attempt only asks for the server's clock, and is safe to repeat
		w.respond(n, first, &wire.Response{Code: wire.Late, Now: time.Minute})
	}
	sent := w.take()
	n.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: sharedAddr})
	require.Empty(t, w.answers, "the connection to the server here had neither request")
	n.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: sent[1].To})
	require.Len(t, w.answers, 1)
	require.True(t, n.routes.remote.Unreachable("dc3"))
	require.False(t, n.routes.remote.Unreachable("dc2"))
	w.respond(n, sent[0], &wire.Response{})
	require.Equal(t, wire.OK, w.lastAnswer().Code)
	require.False(t, n.calls.HasHeardServer(), "no server of this datacenter has responded")

	n.OnRequest(3, remoteRead)
	w.take()
	for _, dc := range []string{"dc1", "dc3", "dc2"} {
		require.Empty(t, w.sent, "the read is sent again only if its own server fails")
		n.askOthersThan([]swim.Event{{Type: swim.EventFailed, Member: members[dc]}})
	}
	require.Len(t, w.sent, 1)
}

// A follower passes on no write without an ID for another server of its own datacenter.
func TestRemoteSenderWithALocalAddress(t *testing.T) {
	t.Parallel()
	n, w, _ := overlapping(t)
	write := wire.AppendRequest([]byte{rpcRequest}, &wire.Request{ID: 1, Hops: 1, Command: []byte("x"), Datacenter: "dc1"})
	e := transport.Envelope{From: sharedAddr, Conn: 1, Class: transport.RPC, Payload: write}
	n.OnMessage(e)
	resp, err := wire.DecodeResponse(w.take()[0].Payload[1:])
	require.NoError(t, err)
	require.Equal(t, wire.NotLeader, resp.Code)

	e.Sender = transport.Identity{Client: true, Remote: true}
	n.OnMessage(e)
	require.Empty(t, w.sent)
	require.Equal(t, 1, n.calls.Len(), "it waits for a leader")
}
