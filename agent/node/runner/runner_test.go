package runner

import (
	"context"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
	"concord/transport"
)

// socket records the messages that are sent, and whether it had a handler then.
type socket struct {
	handler transport.Handler
	sent    chan bool
}

func (s *socket) Start(h transport.Handler) { s.handler = h }
func (s *socket) Close() error              { return nil }
func (s *socket) Send(transport.Envelope) {
	select {
	case s.sent <- s.handler != nil:
	default:
	}
}

// client is a client agent that does not run yet.
func client(t *testing.T) *Runner {
	cfg := node.Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Address: "127.0.0.1", RPCAddr: "node:own"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("127.0.0.1:8301")
	r, err := New(cfg, Options{Log: hclog.NewNullLogger(), Host: host{}})
	require.NoError(t, err)
	return r
}

// A call that its caller has given up never runs.
func TestACallThatIsGivenUp(t *testing.T) {
	t.Parallel()
	r := client(t)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	ran := false
	require.ErrorIs(t, r.Call(ctx, func(*node.Node) { ran = true }), context.Canceled)
	r.Start()
	require.NoError(t, r.Call(context.Background(), func(*node.Node) {}))
	require.NoError(t, r.Stop())
	require.False(t, ran)
}

// A caller gives up while the runner ends. The runner still ends.
func TestGivenUpAtTheEnd(t *testing.T) {
	t.Parallel()
	r := client(t)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	answer := make(chan *wire.Response, 1)
	go func() { answer <- r.Do(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}}) }()
	for waiting := 0; waiting < 2; { // the request and its end
		r.inbox.mu.Lock()
		waiting = len(r.inbox.items)
		r.inbox.mu.Unlock()
		runtime.Gosched()
	}
	r.inbox.close()
	r.Start()
	select {
	case <-r.Stopped():
	case <-time.After(20 * time.Second):
		t.Fatal("the runner does not end")
	}
	require.Equal(t, ErrStopped.Error(), (<-answer).Err)
}

// A node may have messages to send from its first moment. Its transports must already have their handler then, to
// report lost messages.
func TestTransportsHaveTheirHandlerFirst(t *testing.T) {
	t.Parallel()
	r := client(t)
	r.node.Join([]netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:1")}, func(swim.JoinResult) {})
	s := &socket{sent: make(chan bool, 1)}
	r.Attach(s, transport.GossipStream)
	r.Start()
	defer r.Stop()
	select {
	case started := <-s.sent:
		require.True(t, started)
	case <-time.After(20 * time.Second):
		t.Fatal("the join is not sent")
	}
}

// The node wakes up in time, although nothing comes in.
func TestTimers(t *testing.T) {
	t.Parallel()
	r := client(t)
	r.Start()
	resp := r.Do(t.Context(), &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}},
		Timeout: 10 * time.Millisecond})
	require.Equal(t, "No known Consul servers", resp.Err)
	require.NoError(t, r.Stop())
}

// A busy node drops datagrams, and no other messages.
func TestFloods(t *testing.T) {
	t.Parallel()
	r := client(t)
	for range inboxLimit + 1 {
		r.Deliver(transport.Envelope{Class: transport.Gossip})
	}
	require.Len(t, r.inboxes[node.Vital].items, inboxLimit)
	delivered := make(chan struct{})
	go func() {
		r.Deliver(transport.Envelope{Class: transport.Raft})
		close(delivered)
	}()
	r.inboxes[node.Vital].take()
	<-delivered
	require.Len(t, r.inboxes[node.Vital].take(), 1)
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	r := client(t)
	(*env)(r).credentials.Store(nil)
	require.Equal(t, transport.Credentials{}, r.Credentials())
	want := transport.Credentials{Required: true}
	(*env)(r).Trust(want)
	require.Equal(t, want, r.Credentials())
}
