package node

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/catalog/userevent"
	"concord/internal/prng"
	"concord/swim"
	"concord/transport"
)

// world is an Env that remembers what was sent and answered.
type world struct {
	now     time.Duration
	gained  time.Duration        // by the monotonic clock
	sent    []transport.Envelope // RPC only
	answers []*wire.Response
	events  []userevent.Event
}

func (w *world) Clocks() (now, wall time.Duration) { return w.now, w.now - w.gained }
func (w *world) Send(e transport.Envelope) {
	if e.Class == transport.RPC {
		w.sent = append(w.sent, e)
	}
}
func (w *world) Trust(transport.Credentials)         {}
func (w *world) Persist(PersistTask)                 {}
func (w *world) Apply(ApplyTask)                     {}
func (w *world) View(ReadView)                       {}
func (w *world) Read(ReadTask)                       {}
func (w *world) Fetch(FetchTask)                     {}
func (w *world) Reply(_ uint64, resp *wire.Response) { w.answers = append(w.answers, resp) }
func (w *world) Tell(told []Told) {
	for _, t := range told {
		w.answers = append(w.answers, t.Response)
	}
}
func (w *world) Save(string, []byte)               {}
func (w *world) SaveKeyring(KeyringTask)           {}
func (w *world) Prove(ProofTask)                   {}
func (w *world) Certify(CertifyTask)               {}
func (w *world) Foreign(ForeignTask)               {}
func (w *world) Stop(error)                        {}
func (w *world) Event(e userevent.Event)           { w.events = append(w.events, e) }
func (w *world) Agent(AgentTask)                   {}
func (w *world) Log(Level, string, string, ...any) {}
func (w *world) take() (out []transport.Envelope)  { out, w.sent = w.sent, nil; return out }
func (w *world) request(i int) (q wire.Request) {
	q, _ = wire.DecodeRequest(w.sent[i].Payload[1:])
	return q
}
func (w *world) lastAnswer() (last *wire.Response) { return w.answers[len(w.answers)-1] }
func (w *world) respond(n *Node, e transport.Envelope, r *wire.Response) {
	q, _ := wire.DecodeRequest(e.Payload[1:])
	r.ID = q.ID
	n.OnMessage(transport.Envelope{From: e.To, Class: transport.RPC, Payload: wire.AppendResponse([]byte{rpcResponse}, r)})
}

// border is a server of dc1 that knows servers of dc2, s0 to s(n-1), from its WAN pool.
func border(t *testing.T, n int) (*Node, *world) {
	t.Helper()
	w := &world{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Server: true, Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	cfg.WAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8302")
	node, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	node.routes.remote.Update("dc1", routesTo(remoteMembers(n)))
	return node, w
}

func remoteMembers(n int) (out []swim.Member) {
	for i := range n {
		u := swim.Update{State: swim.StateAlive, Name: fmt.Sprintf("s%d.dc2", i), Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 2, 0, byte(i)}), 8302),
			Tags: map[string]string{tagRole: roleServer, tagDatacenter: "dc2", tagID: fmt.Sprint("id", i), tagPort: "8300",
				TagLevel: fmt.Sprint(level.Newest)}}
		out = append(out, swim.Member{Update: u})
	}
	return out
}

var (
	remoteWrite = &wire.Request{Command: []byte("x"), Datacenter: "dc2"}
	remoteRead  = &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}, Datacenter: "dc2"}
)

// A request for another datacenter goes to one of its servers, and the answer comes back.
func TestForwardedToOtherDatacenter(t *testing.T) {
	t.Parallel()
	n, w := border(t, 3)
	n.OnRequest(1, remoteWrite)
	require.Len(t, w.sent, 1)
	q := w.request(0)
	require.Equal(t, uint8(1), q.Hops)
	require.Equal(t, "dc2", q.Datacenter)
	w.respond(n, w.sent[0], &wire.Response{Result: &catalog.Result{OK: true}})
	require.Equal(t, wire.OK, w.lastAnswer().Code)
}

// An event that may have arrived is not sent again. A write and a read are. Each server gets its turn.
func TestRemoteServerDies(t *testing.T) {
	t.Parallel()
	n, w := border(t, 3)
	n.OnRequest(1, &wire.Request{Procedure: &wire.FireEvent{}, Datacenter: "dc2"})
	w.respond(n, w.take()[0], &wire.Response{Code: wire.Late, Now: time.Hour}) // the next attempt can be on time
	first := w.take()[0]
	n.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: first.To})
	n.calls.Wake()
	require.Empty(t, w.sent)
	require.Equal(t, wire.Unknown, w.lastAnswer().Code)

	for _, req := range []*wire.Request{remoteWrite, remoteRead} {
		asked := map[transport.Addr]bool{}
		n.OnRequest(2, req)
		for range 3 {
			e := w.take()[0]
			asked[e.To] = true
			n.OnPeerEvent(transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: e.To, Unsent: [][]byte{e.Payload}})
		}
		require.Len(t, asked, 3, "each server is asked")
		e := w.take()[0]
		require.True(t, asked[e.To], "and then the one whose failure is longest ago")
		w.respond(n, e, &wire.Response{})
		require.Equal(t, wire.OK, w.lastAnswer().Code)
	}
}

// A forwarded request has less time than its sender waits. Otherwise the sender would blame this server when a remote
// one is silent.
func TestTimeForTheAnswer(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.OnRequest(1, remoteWrite)
	read := &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}, MinIndex: 1, Wait: time.Minute}, Datacenter: "dc2"}
	n.OnRequest(2, read)
	for i := range 2 {
		got := w.request(i).Timeout
		require.Less(t, got, n.cfg.RequestTimeout)
		require.Greater(t, got, n.cfg.RequestTimeout*9/10)
	}
	require.Equal(t, time.Minute, w.request(1).Read.Wait)
}

// A call that no server takes ends after its hold time. Until then it does not go round faster and faster.
func TestNoRemoteServerAnswers(t *testing.T) {
	t.Parallel()
	n, w := border(t, 2)
	n.OnRequest(1, remoteWrite)
	sent := 0
	for len(w.answers) == 0 {
		for _, e := range w.take() {
			sent++
			n.OnPeerEvent(transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: e.To, Unsent: [][]byte{e.Payload}})
		}
		w.now += 10 * time.Millisecond
		n.OnTick()
	}
	require.Equal(t, wire.NoPath, w.lastAnswer().Code)
	require.LessOrEqual(t, w.now, n.cfg.HoldTimeout+time.Second)
	require.Less(t, sent, 1000)
}

// An event of the transport need not name all attempts that it has not sent. After the first write has waited for a
// restart in vain, the next one fails at once.
func TestRemoteServerRefuses(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	for i, limit := range []time.Duration{n.cfg.HoldTimeout + time.Second, 100 * time.Millisecond} {
		begun := w.now
		n.OnRequest(uint64(i+1), remoteWrite)
		for len(w.answers) == i {
			for _, e := range w.take() {
				n.OnPeerEvent(transport.Event{Type: transport.Refused, Class: transport.RPC, Peer: e.To})
			}
			w.now += 10 * time.Millisecond
			n.OnTick()
		}
		require.Equal(t, wire.NoPath, w.lastAnswer().Code)
		require.Less(t, w.now-begun, limit)
	}
}

func TestNoPath(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	n.OnRequest(1, &wire.Request{Command: []byte("x"), Datacenter: "dc9"})
	require.Equal(t, &wire.Response{Code: wire.NoPath, Reason: wire.ReasonNoPath, Err: "No path to datacenter"},
		w.lastAnswer())
	// Only agents of its own datacenter may ask a server for another one: client, server, and then the border.
	n.start(&call{Origin: Origin{Peer: "10.2.0.9:8300", ID: 7},
		Req: &wire.Request{Command: []byte("x"), Datacenter: "dc2", Hops: 2}})
	resp, err := wire.DecodeResponse(w.take()[0].Payload[1:])
	require.NoError(t, err)
	require.Equal(t, wire.NoPath, resp.Code)
	// A server that gossip calls failed gets no requests.
	members := remoteMembers(1)
	members[0].State = swim.StateDead
	n.routes.remote.Update("dc1", routesTo(members))
	n.OnRequest(2, remoteRead)
	require.Empty(t, w.sent)
	require.Equal(t, wire.NoPath, w.lastAnswer().Code)
}

// The node does not wait for a server that gossip calls failed, except for a write, which the server may have done.
func TestFailedServerIsNotAwaited(t *testing.T) {
	t.Parallel()
	n, w := border(t, 2)
	n.OnRequest(1, remoteRead)
	n.OnRequest(2, remoteWrite)
	sent := w.take()
	require.Len(t, sent, 2)
	require.Equal(t, sent[0].To, sent[1].To)
	for _, m := range remoteMembers(2) {
		if info, _ := serverAt(m); info.Addr == sent[0].To {
			m.State = swim.StateDead
			n.askOthersThan([]swim.Event{{Type: swim.EventFailed, Member: m}})
		}
	}
	again := w.take()
	require.Len(t, again, 1)
	require.NotEqual(t, sent[0].To, again[0].To)
	w.respond(n, again[0], &wire.Response{Code: wire.NoLeader})
	require.Equal(t, wire.NoLeader, w.lastAnswer().Code, "the read")
	w.respond(n, sent[1], &wire.Response{})
	require.Equal(t, wire.OK, w.lastAnswer().Code, "the write")
}
