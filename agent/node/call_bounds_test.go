package node

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
	"concord/internal/prng"
	"concord/internal/test/tier"
	"concord/raft"
	"concord/transport"
)

const ownID = "11111111-0000-4000-8000-000000000001"

var ownGossip = netip.MustParseAddrPort("10.1.0.1:8301")

// leader returns a server that leads, and is the only voter.
func leader(t testing.TB, w *obedient) *Node {
	t.Helper()
	cfg := Config{ID: ownID, Name: "own", Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300", Server: true}
	cfg.LAN.Swim.Addr, cfg.WAN.Swim.Addr = ownGossip, netip.MustParseAddrPort("10.1.0.1:8302")
	state, err := raft.Bootstrap(raft.Configuration{Servers: []raft.Server{{ID: ownID, Address: string(cfg.RPCAddr), Suffrage: raft.Voter},
		{ID: "x", Address: "10.0.0.9:8300", Suffrage: raft.Nonvoter}}})
	require.NoError(t, err)
	n, err := New(cfg, w, prng.New(1), Disk{Raft: state})
	require.NoError(t, err)
	now := &w.now
	for range 1000 {
		if n.server.leads() {
			n.server.dedup.applied(n.server.term, false) // this world applies nothing, and commands wait for that
			return n
		}
		*now = max(*now, min(n.NextDeadline(), *now+time.Second))
		n.OnTick()
		w.settle(n)
	}
	t.Fatal("nobody leads")
	return nil
}

// obedient is a world whose log is written at once.
type obedient struct {
	world
	persisted []uint64
	lines     map[string]int
}

func (w *obedient) Persist(t PersistTask) { w.persisted = append(w.persisted, t.Seq) }
func (w *obedient) Log(_ Level, component, message string, args ...any) {
	if w.lines != nil {
		w.lines[component+": "+message]++
	}
}

// settle lets the disk finish.
func (w *obedient) settle(n *Node) {
	n.Drain()
	for len(w.persisted) > 0 {
		seq := w.persisted[len(w.persisted)-1]
		w.persisted = nil
		n.OnDone(Persisted(seq))
		n.Drain()
	}
}

func commandFrom(n *Node, peer bool, command []byte) {
	req := &wire.Request{ID: 7, Command: command}
	if !peer {
		n.OnRequest(1, req)
		return
	}
	n.OnMessage(transport.Envelope{From: "node:other", Conn: 3, Class: transport.RPC, Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
}

// Commands of another node must pass the limits of the front door.
func TestProposalsOfOthersAreValidated(t *testing.T) {
	t.Parallel()
	w := &obedient{}
	n := leader(t, w)
	n.cfg.Bounds.UnappliedBytes += catalog.MaxValueSize // nothing is committed here
	for name, c := range map[string]struct {
		command []byte
		want    string
	}{
		"garbage":          {[]byte("garbage"), wire.ErrVersion.Error()},
		"empty":            {[]byte{}, wire.ErrMalformed.Error()},
		"no key":           {wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet}), catalog.ErrNoKey.Error()},
		"long key":         {wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: strings.Repeat("x", catalog.MaxKeySize+1)}), catalog.ErrKeySize.Error()},
		"long value":       {wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "x", Value: make([]byte, catalog.MaxValueSize+1)}), errValueSize.Error()},
		"long transaction": {wire.AppendCommand(nil, &catalog.TxnWrite{Ops: []catalog.TxnOp{{KV: &catalog.DirEntry{Key: "x", Value: make([]byte, catalog.MaxCommandSize)}}}}), "too long"},
		"no node":          {wire.AppendCommand(nil, &catalog.Deregister{}), catalog.ErrNoNode.Error()},
		"another start":    {wire.AppendCommand(nil, &catalog.BootstrapACL{Reset: 3, Token: catalog.Token{AccessorID: ownID}}), errReset.Error()},
		"endless query":    {wire.AppendCommand(nil, &catalog.WriteQuery{Query: catalog.PreparedQuery{ID: ownID}}), "Must be bound to a session"},
		"another's rights": {wire.AppendGuarded(nil, &catalog.Client{}, time.Time{}, wire.AppendCommand(nil,
			&catalog.Deregister{Node: "a"})), catalog.Prepare(&catalog.Guarded{Command: &catalog.Deregister{Node: "a"}}).Error()},
		"half a restore": {wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreEnd, ID: "x"})[:8], wire.ErrMalformed.Error()},
	} {
		w.sent = nil
		commandFrom(n, true, c.command)
		w.settle(n)
		require.Len(t, w.sent, 1, name)
		require.EqualValues(t, 3, w.sent[0].Conn, "it is answered over the connection of the request")
		resp, err := wire.DecodeResponse(w.sent[0].Payload[1:])
		require.NoError(t, err)
		require.Equal(t, wire.Refused, resp.Code, name)
		require.Contains(t, resp.Err, c.want, name)
		require.Empty(t, n.server.proposals.places.byIndex, name)
	}
	commandFrom(n, true, wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "x", Value: make([]byte, catalog.MaxValueSize)}))
	w.settle(n)
	require.Len(t, n.server.proposals.places.byIndex, 1)
	kept := &catalog.NodeService{Service: "web", Meta: map[string]string{"prometheus.io/port": "80"}}
	commandFrom(n, true, wire.AppendCommand(nil, &catalog.Register{Node: "a", Address: "10.0.0.1", Service: kept}))
	w.settle(n)
	require.Len(t, n.server.proposals.places.byIndex, 2, "agents keep services from before a rule of the front door")
}

// An answer counts only from the node that was asked. Over a connection that others opened, anyone can claim to be that
// node.
func TestForgedAnswers(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.OnRequest(1, remoteRead)
	sent := w.take()
	require.Len(t, sent, 1)
	q, err := wire.DecodeRequest(sent[0].Payload[1:])
	require.NoError(t, err)
	answer := transport.Envelope{From: sent[0].To, Conn: 9, Class: transport.RPC,
		Payload: wire.AppendResponse([]byte{rpcResponse}, &wire.Response{ID: q.ID, Code: wire.Refused, Err: "forged"})}
	n.OnMessage(answer)
	require.Empty(t, w.answers)
	answer.Conn = 0
	n.OnMessage(answer)
	require.Len(t, w.answers, 1)
}

// The times of a request are bounded, so that nothing waits without end and no sum of them overflows.
func TestTimesOfOthers(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{math.MinInt64, -1, 0, time.Second, math.MaxInt64} {
		req := wire.Request{Timeout: d, Wait: d, Read: &wire.Read{Wait: d}}
		boundTimes(&req)
		require.True(t, 0 <= req.Timeout && req.Timeout <= maxTimeout, "%v", d)
		require.True(t, 0 <= req.Read.Wait && req.Read.Wait <= maxWait && 0 <= req.Wait && req.Wait <= maxWait, "%v", d)
	}
}

// attacks are messages of every class and kind, malformed and well-formed.
func attacks(i int) (out []transport.Envelope) {
	from := transport.Addr(fmt.Sprintf("10.6.%d.%d:8300", i>>8&255, i&255))
	id := fmt.Sprint("id-", i)
	for class := transport.Gossip; class < transport.Classes; class++ {
		for _, p := range [][]byte{{}, {9}, {1}, {2}, {1, 1, 0x97}, []byte(id), {0xe1, 1}, {0xff}} {
			out = append(out, transport.Envelope{From: from, Conn: uint64(i), Class: class, Payload: p})
		}
	}
	attempt := wire.Bootstrap{ID: id, Set: []string{id}}
	for _, p := range append(wire.Procedures(), &wire.RemovePeer{ID: id}, &wire.TransferLeader{ID: id}, &wire.Keyring{Sealed: []byte(id)},
		&wire.BootstrapPromise{Bootstrap: attempt}, &wire.BootstrapRelease{Bootstrap: attempt}) {
		payload := wire.AppendRequest([]byte{rpcRequest}, &wire.Request{Procedure: p})
		out = append(out, transport.Envelope{From: from, Conn: uint64(i), Class: transport.RPC, Payload: payload})
	}
	for kind := raft.MessageType(0); kind < 20; kind++ {
		m := &raft.Message{Type: kind, From: raft.ID(id), To: ownID, Term: 1}
		out = append(out, transport.Envelope{From: from, Conn: uint64(i), Class: transport.Raft, Payload: wire.AppendRaft(nil, m)})
	}
	return out
}

// TestStrangersCannotFillTheLog sends thousands of messages of every kind within a second. The log gets a few lines of
// each kind.
func TestStrangersCannotFillTheLog(t *testing.T) {
	t.Parallel()
	w := &obedient{}
	n := leader(t, w)
	w.lines = map[string]int{}
	for i := range tier.Sample(300, 3000) {
		for _, m := range attacks(i) {
			n.OnMessage(m)
			n.OnPeerEvent(transport.Event{Type: transport.Refused, Class: m.Class, Peer: m.From})
		}
		w.settle(n)
		w.sent, w.answers = nil, nil
	}
	require.NotEmpty(t, w.lines)
	total := 0
	for line, count := range w.lines {
		total += count
		require.LessOrEqual(t, count, loglimit.Few, line)
	}
	t.Logf("%d lines of %d kinds: %v", total, len(w.lines), slices.Sorted(maps.Keys(w.lines)))
	require.Less(t, total, 200)
}
