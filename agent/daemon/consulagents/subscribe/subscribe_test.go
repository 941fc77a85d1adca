package subscribe_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/daemon/consulagents/pb"
	"concord/agent/daemon/consulagents/redirect"
	"concord/agent/daemon/consulagents/subscribe"
	"concord/agent/test/testcluster"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/test/freeport"
)

const (
	root    = "4f1c0a52-6f0b-4f6e-9d55-0d1f6c1f0001"
	limited = "4f1c0a52-6f0b-4f6e-9d55-0d1f6c1f0002"

	subscribeMethod = "/subscribe.StateChangeSubscription/Subscribe"
	peeringService  = "/hashicorp.consul.internal.peering.PeeringService/"
)

// cluster is a server with ACLs, and the streams of it.
type cluster struct {
	*daemon.Agent
	t       *testing.T
	http    string
	streams *subscribe.Server
	// lagging answers stale reads of instances, as a server would that lags; nil: it does not.
	lagging atomic.Pointer[wire.Response]
	waiting atomic.Int32 // blocking reads

	redirects *redirect.Table
}

func start(t *testing.T) *cluster {
	t.Parallel()
	args := []string{"-dev", "-node=n1", "-dns-port=-1", "-serf-wan-port=-1", "-grpc-port=-1", "-grpc-tls-port=-1",
		fmt.Sprintf(`-hcl=acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`, root)}
	for _, name := range []string{"http", "server", "serf-lan"} {
		port, err := freeport.Find()
		require.NoError(t, err)
		args = append(args, fmt.Sprintf("-%s-port=%d", name, port))
	}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	log := hclog.NewNullLogger()
	rt.Agent.Log = log
	a, err := daemon.Start(rt.Agent)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	c := &cluster{Agent: a, t: t, http: "http://" + rt.Agent.HTTPAddrs[0], redirects: redirect.New()}
	relay := endpoint.New(t.Context(), endpoint.Config{Datacenter: "dc1", ACLs: true, Peering: true}, a, log).Relay()
	c.streams = subscribe.New(c, relay, admission.New(admission.Config{}).ConsulAgents, c.redirects, log)
	t.Cleanup(c.streams.Close)
	testcluster.Eventually(t, "the first token", func() string { return c.try("GET", "/v1/acl/tokens", "") })
	return c
}

func (c *cluster) Do(ctx context.Context, req *wire.Request) *wire.Response {
	_, instances := req.Read.Query.(*catalog.HealthServiceQuery)
	if old := c.lagging.Load(); old != nil && instances && req.Read.Consistency == wire.Stale {
		if req.Read.MinIndex >= old.Answer.Index {
			<-ctx.Done()
		}
		return old
	}
	if instances && req.Read.MinIndex > 0 {
		c.waiting.Add(1)
		defer c.waiting.Add(-1)
	}
	return c.Agent.Do(ctx, req)
}

func (c *cluster) try(method, path, body string) (failure string) {
	req, err := http.NewRequest(method, c.http+path, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header.Set("X-Consul-Token", root)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	return strings.TrimPrefix(resp.Status, "200 OK")
}

func (c *cluster) put(path, format string, args ...any) {
	c.t.Helper()
	require.Empty(c.t, c.try("PUT", path, fmt.Sprintf(format, args...)))
}

// register registers an instance of web, whose check has an output.
func (c *cluster) register(node, output string) {
	c.t.Helper()
	c.put("/v1/catalog/register", `{"Node": %q, "Address": "127.0.0.9", "Service": {"Service": "web"},
		"Check": {"Name": "up", "ServiceID": "web", "Output": %q}}`, node, output)
}

// read is a plain read of the instances.
func (c *cluster) read() *wire.Response {
	return c.As(root).Do(c.t.Context(), &wire.Request{Read: &wire.Read{Query: &catalog.HealthServiceQuery{Service: "web"}}})
}

// raw passes messages through.
type raw struct{}

func (raw) Name() string                  { return "proto" }
func (raw) Marshal(v any) ([]byte, error) { return v.(pb.Fields), nil }
func (raw) Unmarshal(p []byte, v any) error {
	*v.(*pb.Fields) = append(pb.Fields{}, p...)
	return nil
}

func (c *cluster) dial() *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///server", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(raw{})), grpc.WithStaticStreamWindowSize(64<<10),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return nil, err
			}
			go func() {
				defer l.Close()
				if theirs, err := l.Accept(); err == nil {
					c.streams.Serve(theirs)
				}
			}()
			return net.Dial("tcp", l.Addr().String())
		}))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// view keeps what a stream says, as an agent does.
type view struct {
	t       *testing.T
	stream  grpc.ClientStream
	end     context.CancelFunc
	outputs map[string]string // by node
	index   uint64
	events  int // of the last change
}

func (c *cluster) open(request pb.Fields) *view {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	stream, err := c.dial().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, subscribeMethod)
	require.NoError(c.t, err)
	require.NoError(c.t, stream.SendMsg(request))
	return &view{t: c.t, stream: stream, end: cancel, outputs: map[string]string{}}
}

func web(token string, index uint64) pb.Fields {
	return pb.Fields{}.WithUint(1, 1).WithText(3, token).WithUint(4, index).With(10, pb.Fields{}.WithText(1, "web"))
}

// subscribe returns when the snapshot has come. A client with an index has an instance that is gone.
func (c *cluster) subscribe(token string, index uint64) *view {
	v := c.open(web(token, index))
	if index > 0 {
		v.outputs["gone"] = ""
	}
	for v.read().Uint(2) == 0 {
	}
	return v
}

func (v *view) read() (event pb.Fields) {
	v.t.Helper()
	require.NoError(v.t, v.stream.RecvMsg(&event))
	if event.Uint(3) == 1 {
		clear(v.outputs)
	}
	batch := event.Message(4).List(1)
	for _, e := range batch {
		update := e.Message(10)
		if node := update.Message(2).Message(1).Text(2); update.Uint(1) == 1 {
			delete(v.outputs, node)
		} else {
			v.outputs[node] = update.Message(2).Message(3).Text(6)
		}
	}
	v.index, v.events = event.Uint(1), len(batch)
	return event
}

// next expects one change with a higher index.
func (v *view) next(want map[string]string) {
	v.t.Helper()
	before := v.index
	v.read()
	require.Equal(v.t, want, v.outputs)
	require.Equal(v.t, 1, v.events)
	require.Greater(v.t, v.index, before)
}

func (v *view) failure() error {
	for {
		if err := v.stream.RecvMsg(new(pb.Fields)); err != nil {
			return err
		}
	}
}

func await(t *testing.T, what string, want int, count func() int) {
	t.Helper()
	require.Eventually(t, func() bool { return count() == want }, 30*time.Second, time.Millisecond, what)
}

// Equal subscriptions share a read, and hear only of what changes, with the indexes of plain reads.
func TestFollow(t *testing.T) {
	c := start(t)
	first := c.subscribe(root, 0)
	require.Empty(t, first.outputs)
	c.register("a", "1")
	first.next(map[string]string{"a": "1"})
	second := c.subscribe(root, first.index)
	require.Equal(t, first.outputs, second.outputs)
	require.Equal(t, c.read().Answer.Index, second.index)
	await(t, "blocking reads", 1, func() int { return int(c.waiting.Load()) })
	for _, step := range []struct {
		do   func()
		want map[string]string
	}{
		{func() { c.register("b", "1") }, map[string]string{"a": "1", "b": "1"}},
		{func() { c.register("a", "2") }, map[string]string{"a": "2", "b": "1"}},
		{func() { c.put("/v1/catalog/deregister", `{"Node": "a"}`) }, map[string]string{"b": "1"}},
		{func() { c.put("/v1/catalog/deregister", `{"Node": "b"}`) }, map[string]string{}},
	} {
		step.do()
		for _, v := range []*view{first, second} {
			v.next(step.want)
			require.Equal(t, c.read().Answer.Index, v.index)
		}
	}
	first.end()
	second.end()
	await(t, "feeds", 0, c.streams.Feeds)
	await(t, "blocking reads", 0, func() int { return int(c.waiting.Load()) })
}

// A change of permissions shows at once, although the instances are the same.
func TestPermissions(t *testing.T) {
	c := start(t)
	c.register("a", "1")
	c.register("b", "1")
	grant := func(method, nodes string) {
		c.put("/v1/acl/token"+method, `{"AccessorID": %q, "SecretID": %q, "NodeIdentities": [%s]}`,
			strings.Replace(limited, "4f", "5f", 1), limited, nodes)
	}
	const a, b = `{"NodeName": "a", "Datacenter": "dc1"}`, `{"NodeName": "b", "Datacenter": "dc1"}`
	token := "/" + strings.Replace(limited, "4f", "5f", 1)
	grant("", a)
	require.Empty(t, c.subscribe("", 0).outputs)
	v := c.subscribe(limited, 0)
	require.Equal(t, map[string]string{"a": "1"}, v.outputs)
	grant(token, a+","+b)
	v.next(map[string]string{"a": "1", "b": "1"})
	grant(token, b)
	v.next(map[string]string{"b": "1"})
	c.register("b", "2")
	v.next(map[string]string{"b": "2"})
	require.Empty(t, c.try("DELETE", "/v1/acl/token"+token, ""))
	for _, v := range []*view{v, c.open(web(limited, 0)), c.open(web(limited, v.index))} {
		err := v.failure()
		require.ErrorContains(t, err, "ACL not found")
		require.Equal(t, codes.Unknown, status.Code(err), "after Aborted an agent would answer with an empty list")
		header, _ := v.stream.Header()
		require.NotNil(t, header, "without headers an agent would retry in silence")
	}
}

func TestRedirectIsNotRetriedInSilence(t *testing.T) {
	c := start(t)
	c.register("a", "1")
	v := c.subscribe(root, 0)
	c.redirects.Add(netip.MustParseAddr("127.0.0.1"), time.Hour)
	require.Equal(t, codes.Aborted, status.Code(v.failure()), "any other code would fail the agent's waiting queries")
	c.requireTurnedAway(codes.Aborted)
}

func TestLimitOfStreamsLeavesNoEmptyList(t *testing.T) {
	c := start(t)
	c.streams.Crowd()
	c.requireTurnedAway(codes.ResourceExhausted)
}

func (c *cluster) requireTurnedAway(code codes.Code) {
	for _, index := range []uint64{0, 1} {
		v := c.open(web(root, index))
		require.Equal(c.t, code, status.Code(v.failure()))
		header, _ := v.stream.Header()
		require.Equal(c.t, index == 0, header != nil, "only an agent that has a list may retry in silence")
	}
}

// A server that lags takes back nothing. After a restore, clients get indexes above those that they have.
func TestOtherServers(t *testing.T) {
	c := start(t)
	c.lagging.Store(c.read())
	c.register("a", "1")
	v := c.subscribe(root, 0)
	require.Equal(t, map[string]string{"a": "1"}, v.outputs)
	v.end()
	await(t, "feeds", 0, c.streams.Feeds)

	c.lagging.Store(c.read())
	c.register("b", "1")
	index := c.read().Answer.Index
	v = c.subscribe(root, index)
	require.Equal(t, map[string]string{"a": "1", "b": "1"}, v.outputs)
	require.Equal(t, index, v.index)
	v.end()
	await(t, "feeds", 0, c.streams.Feeds)

	c.lagging.Store(nil)
	v = c.subscribe(root, 1e6)
	require.Greater(t, v.index, uint64(1e6))
	c.register("b", "2")
	v.next(map[string]string{"a": "1", "b": "2"})
}

// A client that does not read holds up no other one, and then gets the newest state.
func TestSlowReader(t *testing.T) {
	c := start(t)
	slow, fast := c.subscribe(root, 0), c.subscribe(root, 0)
	const changes = 10
	for i := range changes {
		c.register("a", fmt.Sprint(i, strings.Repeat("x", 70<<10)))
		fast.read()
	}
	sent := 0
	for ; !maps.Equal(slow.outputs, fast.outputs); sent++ {
		slow.read()
	}
	require.Less(t, sent, changes)
	require.Equal(t, fast.index, slow.index)
}

// A list may be larger than the 4 MiB that a client takes at once.
func TestLongList(t *testing.T) {
	c := start(t)
	const nodes = 11
	for i := range nodes {
		c.register(fmt.Sprint("node", i), strings.Repeat("x", 400<<10))
	}
	require.Equal(t, nodes, len(c.subscribe(root, 0).outputs))
}

func TestStalledReader(t *testing.T) {
	c := start(t)
	c.streams.SetStallTime(time.Second)
	c.register("a", strings.Repeat("x", 300<<10))
	v := c.open(web(root, 0))
	await(t, "feeds", 1, c.streams.Feeds)
	await(t, "feeds", 0, c.streams.Feeds)
	require.Equal(t, codes.Unavailable, status.Code(v.failure()))
}

// A client sends requests, and never says that they are complete.
func TestUnfinishedRequestsAreBounded(t *testing.T) {
	c := start(t)
	c.streams.SetMemory(256 << 10)
	c.streams.SetStallTime(time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	conn := c.dial()
	var all []grpc.ClientStream
	for range 100 {
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, subscribeMethod)
		require.NoError(t, err)
		all = append(all, stream)
	}
	for _, stream := range all {
		_ = stream.SendMsg(pb.Fields{}.WithText(2, strings.Repeat("x", 60<<10))) // the connection may have ended
	}
	require.Equal(t, codes.Unavailable, status.Code(all[0].RecvMsg(new(pb.Fields))))
}

// Streams count until their request is complete. An agent's watches do not.
func TestStreamsWithoutARequestAreBounded(t *testing.T) {
	c := start(t)
	c.streams.SetMemory(256 << 10)
	c.streams.SetStallTime(time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	kind, agent, abuser := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, c.dial(), c.dial()
	watch := func() {
		stream, err := agent.NewStream(ctx, kind, subscribeMethod)
		require.NoError(t, err)
		require.NoError(t, stream.SendMsg(web(root, 0)))
		require.NoError(t, stream.CloseSend())
		require.NoError(t, stream.RecvMsg(new(pb.Fields)))
	}
	for range 200 {
		watch()
	}
	first, err := abuser.NewStream(ctx, kind, subscribeMethod)
	require.NoError(t, err)
	for range 100 {
		_, _ = abuser.NewStream(ctx, kind, subscribeMethod) // the connection may have ended
	}
	watch()
	require.Equal(t, codes.Unavailable, status.Code(first.RecvMsg(new(pb.Fields))))
}

func TestRefusals(t *testing.T) {
	c := start(t)
	for want, request := range map[string]pb.Fields{
		"only the topics": pb.Fields{}.WithUint(1, 7).WithBool(9, true),
		"needs a service": pb.Fields{}.WithUint(1, 1),
		"protobuf":        {0x0a, 0x05},
		"Enterprise":      web(root, 0).WithText(6, "team"),
		"No path":         web(root, 0).WithText(5, "dc9"),
	} {
		require.ErrorContains(t, c.open(request).failure(), want)
	}
	err := c.dial().Invoke(t.Context(), "/other.Service/Method", pb.Fields{}, new(pb.Fields))
	require.Equal(t, codes.Unimplemented, status.Code(err))
	require.ErrorContains(t, err, "/other.Service/Method")
}

// The bundles of a proxy wait for a change. Peerings can be made, read and deleted.
func TestPeering(t *testing.T) {
	c := start(t)
	conn := c.dial()
	call := func(method string, request pb.Fields, pairs ...string) (reply pb.Fields, err error) {
		ctx := metadata.AppendToOutgoingContext(t.Context(), pairs...)
		err = conn.Invoke(ctx, peeringService+method, request, &reply)
		return reply, err
	}
	must := func(method string, request pb.Fields, pairs ...string) pb.Fields {
		t.Helper()
		reply, err := call(method, request, append(pairs, "x-consul-token", root)...)
		require.NoError(t, err)
		return reply
	}
	service, peer := pb.Fields{}.WithText(1, "web"), pb.Fields{}.WithText(1, "other")
	_, err := call("TrustBundleListByService", service)
	require.ErrorContains(t, err, "Permission denied")
	index := must("TrustBundleListByService", service).Uint(1)
	require.NotZero(t, index)
	began := time.Now()
	must("TrustBundleListByService", service, "min-query-index", fmt.Sprint(index), "max-query-time", "200ms")
	require.GreaterOrEqual(t, time.Since(began), 200*time.Millisecond)

	require.NotEmpty(t, must("GenerateToken", peer.WithTextMap(5, map[string]string{"env": "test"}).
		WithTexts(6, "127.0.0.1:1")).Text(1))
	require.Greater(t, must("TrustBundleListByService", service, "min-query-index", fmt.Sprint(index)).Uint(1), index)
	p := must("PeeringRead", peer).Message(1)
	require.Equal(t, []any{"other", "test", uint64(1)}, []any{p.Text(2), p.TextMap(5)["env"], p.Uint(6)})
	require.Equal(t, []pb.Fields{p}, must("PeeringList", nil).List(1))
	must("PeeringDelete", peer)
	require.Empty(t, must("PeeringRead", peer))
}
