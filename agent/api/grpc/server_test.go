package grpcapi

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/loopback/loopbacktest"
)

// fake has servers that change, and echoes DNS messages.
type fake struct {
	mu      sync.Mutex
	servers []*catalog.CheckServiceNode
	index   uint64
	changed chan struct{}
	proxy   fakeProxy
}

func (f *fake) Client(_ context.Context, secret string) (string, error) {
	switch secret {
	case "":
		return catalog.AnonymousID, nil
	case "let me":
		return "a client", nil
	}
	return "", catalog.ErrNoToken
}

func (f *fake) Lookup(secret string, question []byte, client string, tcp bool) ([]byte, error) {
	question = append([]byte(secret), question...)
	if tcp {
		question = append([]byte("tcp "), question...)
	}
	return append([]byte(client+" "), question...), nil
}

func (f *fake) Do(context.Context, string, *wire.Request) *wire.Response {
	return &wire.Response{Code: wire.Denied, Err: "ACL not found"}
}

func (f *fake) Own(ctx context.Context, req *wire.Request) *wire.Response {
	f.mu.Lock()
	defer f.mu.Unlock()
	if req.Read.Consistency != wire.Stale {
		return &wire.Response{Code: wire.NoLeader}
	}
	for f.index <= req.Read.MinIndex {
		changed := f.changed
		f.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		f.mu.Lock()
		if ctx.Err() != nil {
			break
		}
	}
	return &wire.Response{Answer: &catalog.Answer{Value: f.servers, Index: f.index}}
}

func (f *fake) set(names ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers = nil
	for _, name := range names {
		f.servers = append(f.servers, &catalog.CheckServiceNode{
			Node:    &catalog.Node{ID: name, Address: "10.0.0.1", TaggedAddresses: map[string]string{"wan": "192.0.2.1"}},
			Service: &catalog.NodeService{Meta: map[string]string{"version": "1.22.0"}}})
	}
	f.index++
	close(f.changed)
	f.changed = make(chan struct{})
}

func start(t *testing.T) (*fake, *Server, *grpc.ClientConn) { return startWith(t, Config{MaxConns: 2}) }

func startWith(t *testing.T, cfg Config) (*fake, *Server, *grpc.ClientConn) {
	return startOn(t, loopbacktest.Listen(t), cfg)
}

func startOn(t *testing.T, l net.Listener, cfg Config) (*fake, *Server, *grpc.ClientConn) {
	f := &fake{changed: make(chan struct{}), proxy: fakeProxy{changed: make(chan struct{})}}
	f.set("a")
	s := New(cfg, f, nil, hclog.NewNullLogger())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		require.NoError(t, s.Close(ctx))
		require.NoError(t, <-ended)
	})
	c, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return f, s, c
}

func TestDNS(t *testing.T) {
	t.Parallel()
	_, _, c := start(t)
	ask := func(ctx context.Context, p pbdns.Protocol) string {
		answer, err := pbdns.NewDNSServiceClient(c).Query(ctx, &pbdns.QueryRequest{Msg: []byte("x"), Protocol: p})
		require.NoError(t, err)
		return string(answer.Msg)
	}
	require.Equal(t, "127.0.0.1 x", ask(t.Context(), pbdns.Protocol_PROTOCOL_UDP))
	require.Equal(t, "127.0.0.1 tcp x", ask(t.Context(), pbdns.Protocol_PROTOCOL_TCP))
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-consul-token", "mine, ")
	require.Equal(t, "127.0.0.1 mine, x", ask(ctx, pbdns.Protocol_PROTOCOL_UDP))
	// The health of gRPC servers is a service that Consul lacks, too. Health checks show this text.
	_, err := grpc_health_v1.NewHealthClient(c).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	require.EqualError(t, err, "rpc error: code = Unimplemented desc = unknown service grpc.health.v1.Health")
}

func TestWatchServers(t *testing.T) {
	t.Parallel()
	f, s, c := start(t)
	watch := func(token string, wan bool) (next func() string) {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-consul-token", token)
		stream, err := pbserverdiscovery.NewServerDiscoveryServiceClient(c).WatchServers(ctx,
			&pbserverdiscovery.WatchServersRequest{Wan: wan})
		require.NoError(t, err)
		return func() (all string) {
			out, err := stream.Recv()
			if err != nil {
				return status.Code(err).String()
			}
			for _, one := range out.Servers {
				all += one.Id + " " + one.Address + " " + one.Version + "\n"
			}
			return all
		}
	}
	lan, wan := watch("let me", false), watch("let me", true)
	require.Equal(t, "a 10.0.0.1 1.22.0\n", lan())
	require.Equal(t, "a 192.0.2.1 1.22.0\n", wan())
	f.set("a") // nothing that they could see
	f.set("a", "b")
	require.Equal(t, "a 10.0.0.1 1.22.0\nb 10.0.0.1 1.22.0\n", lan())
	require.Equal(t, "Unauthenticated", watch("unknown", false)())
	require.Equal(t, "Unauthenticated", watch("", false)())
	s.cancel()
	require.Equal(t, "Unavailable", lan())
}

// A client that opens as many connections as it can keeps its own share busy, and shuts nobody out.
func TestOneClientCannotTakeAll(t *testing.T) {
	t.Parallel()
	l := loopbacktest.Listen(t)
	_, _, c := startOn(t, l, Config{MaxConns: 4})
	ask := func() error {
		_, err := pbdns.NewDNSServiceClient(c).Query(t.Context(), &pbdns.QueryRequest{})
		return err
	}
	require.NoError(t, ask())
	var open []net.Conn
	for range 20 {
		open = append(open, l.DialFrom(net.IPv4(127, 0, 0, 9)))
	}
	require.NoError(t, open[0].SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err := io.Copy(io.Discard, open[0])
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the server closes the first ones")
	c.Connect()
	require.Equal(t, connectivity.Ready, c.GetState(), "the other client keeps its connection")
	require.NoError(t, ask())
}

// Without a limit, any number of connections is served.
func TestWithoutLimit(t *testing.T) {
	t.Parallel()
	_, _, c := startWith(t, Config{})
	_, err := pbdns.NewDNSServiceClient(c).Query(t.Context(), &pbdns.QueryRequest{})
	require.NoError(t, err)
}
