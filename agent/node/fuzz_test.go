package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/internal/test/cost"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// samples are well-formed messages of every kind, each with the byte before it that says which class it is of.
func samples() (out [][]byte) {
	add := func(class transport.Class, p []byte) { out = append(out, append([]byte{byte(class)}, p...)) }
	request := func(q wire.Request) { add(transport.RPC, wire.AppendRequest([]byte{rpcRequest}, &q)) }
	attempt := wire.Bootstrap{ID: "x", Set: []string{"x"}}
	for _, p := range append(wire.Procedures(), &wire.RemovePeer{ID: "x"}, &wire.TransferLeader{ID: "x"}, &wire.FireEvent{Event: &userevent.Event{ID: "x", Name: "x"}},
		&wire.CoordinateUpdate{Coordinate: &catalog.Coordinate{Node: "x"}}, &wire.BootstrapPromise{Bootstrap: attempt}, &wire.BootstrapRelease{Bootstrap: attempt}) {
		request(wire.Request{ID: 1, Procedure: p})
	}
	for _, c := range []catalog.Command{&catalog.KVWrite{Op: catalog.KVSet, Key: "x"}, &catalog.Register{Node: "x", Address: "x"}, &catalog.Deregister{Node: "x"},
		&catalog.TxnWrite{}, &catalog.SetAutopilot{}} {
		request(wire.Request{Command: wire.AppendCommand(nil, c)})
	}
	for consistency := wire.Default; consistency <= wire.Stale; consistency++ {
		request(wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "x"}, Consistency: consistency}})
		request(wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, Consistency: consistency, MinIndex: 1, Wait: time.Hour}, Datacenter: "dc2"})
	}
	add(transport.RPC, wire.AppendResponse([]byte{rpcResponse}, &wire.Response{ID: 1}))
	for kind := raft.MsgPreVote; kind < raft.MsgPreVote+16; kind++ {
		add(transport.Raft, wire.AppendRaft(nil, &raft.Message{Type: kind, From: "x", To: ownID, Term: 2}))
	}
	for _, class := range []transport.Class{transport.Gossip, transport.GossipStream, transport.WANGossip, transport.WANGossipStream} {
		for kind := swim.MsgPing; kind <= swim.MsgBuckets; kind++ {
			u := &swim.Update{State: swim.StateAlive, Name: "x", ID: "x", Addr: ownGossip, From: "x"}
			add(class, wire.AppendPacket(nil, &swim.Packet{Message: swim.Message{Type: kind, Target: "own", From: "x"}, Updates: []*swim.Update{u}}))
		}
	}
	return out
}

// FuzzMessages gives a leader any message of any class, as the network could: a datagram, a request, an answer or one
// of Raft's. The leader must go on, and soon.
func FuzzMessages(f *testing.F) {
	for _, s := range samples() {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		if len(in) == 0 {
			return
		}
		w := &obedient{}
		n := leader(t, w)
		cost.Below(t, func() {
			n.OnMessage(transport.Envelope{From: "10.0.0.9:8300", Conn: 1, Class: transport.Class(in[0]), Payload: in[1:]})
			w.settle(n)
			for range 20 {
				w.now = max(w.now, min(n.NextDeadline(), w.now+time.Minute))
				n.OnTick()
				w.settle(n)
			}
		})
		require.Less(t, len(w.sent), 1000)
	})
}
