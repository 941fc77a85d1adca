package grpcapi

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"concord/agent/mesh/xds"
	"concord/catalog"
	"concord/internal/loglimit"
)

// fakeProxy is a proxy whose resources a test changes.
type fakeProxy struct {
	mu      sync.Mutex
	now     xds.Snapshot
	denied  error
	called  []string // the services of a program, each time that it named them
	changed chan struct{}
}

func (f *fake) Proxy(_ context.Context, secret, node, id string) (Proxy, error) {
	if secret != "let me" || id != node+"-web" {
		return nil, catalog.ErrNoToken
	}
	return &f.proxy, nil
}

func (f *fake) Program(_ context.Context, _, as string, services []string) (Proxy, error) {
	f.proxy.mu.Lock()
	defer f.proxy.mu.Unlock()
	f.proxy.called = append(f.proxy.called, strings.Join(services, " "))
	return &f.proxy, nil
}

func (p *fakeProxy) Now(context.Context, Envoy) (xds.Snapshot, <-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now, p.changed, p.denied
}

func (p *fakeProxy) Close() {}

func (p *fakeProxy) set(version string, denied error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.denied = denied
	p.now = xds.Snapshot{xds.Cluster: {"api": {Name: "api", Version: version, Body: []byte(version)}}}
	close(p.changed)
	p.changed = make(chan struct{})
}

// conversationWith opens a stream of a kind.
func conversationWith(t *testing.T, c *grpc.ClientConn, method string) grpc.ClientStream {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	stream, err := c.NewStream(metadata.AppendToOutgoingContext(ctx, "x-consul-token", "let me"),
		&grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/"+discoveryService+"/"+method)
	require.NoError(t, err)
	return stream
}

var web = &core.Node{Id: "-web"}

func TestIncrementalDiscovery(t *testing.T) {
	t.Parallel()
	f, s, c := start(t)
	var log bytes.Buffer
	s.rare = rarelyTo(&log)
	stream := conversationWith(t, c, "DeltaAggregatedResources")
	say := func(r *discovery.DeltaDiscoveryRequest) { require.NoError(t, stream.SendMsg(r)) }
	hear := func() *discovery.DeltaDiscoveryResponse {
		var r discovery.DeltaDiscoveryResponse
		require.NoError(t, stream.RecvMsg(&r))
		require.Equal(t, xds.Cluster, r.TypeUrl)
		return &r
	}
	say(&discovery.DeltaDiscoveryRequest{Node: web, TypeUrl: xds.Cluster})
	f.proxy.set("1", nil)
	r := hear()
	require.Equal(t, "1", string(r.Resources[0].Resource.Value))
	f.proxy.set("2", nil)
	say(&discovery.DeltaDiscoveryRequest{TypeUrl: xds.Cluster, ResponseNonce: r.Nonce,
		ErrorDetail: &rpcstatus.Status{Message: "bad key -----BEGIN PRIVATE KEY-----MIIC"}})
	require.Equal(t, "2", hear().Resources[0].Version)
	require.Contains(t, log.String(), `type=Cluster names=api error="bad key -----BEGIN "`)
	require.NotContains(t, log.String(), "MIIC")

	f.proxy.set("3", &catalog.Denied{})
	require.Equal(t, codes.PermissionDenied, status.Code(stream.RecvMsg(&discovery.DeltaDiscoveryResponse{})))
}

// With a limit, a stream gets its first configuration at once, and of quick changes only the last.
func TestUpdatesHaveALimit(t *testing.T) {
	t.Parallel()
	f, _, c := startWith(t, Config{UpdateRate: 1})
	stream := conversationWith(t, c, "DeltaAggregatedResources")
	say := func(r *discovery.DeltaDiscoveryRequest) { require.NoError(t, stream.SendMsg(r)) }
	say(&discovery.DeltaDiscoveryRequest{Node: web, TypeUrl: xds.Cluster})
	hear := func() string {
		var r discovery.DeltaDiscoveryResponse
		require.NoError(t, stream.RecvMsg(&r))
		say(&discovery.DeltaDiscoveryRequest{TypeUrl: xds.Cluster, ResponseNonce: r.Nonce})
		return r.Resources[0].Version
	}
	f.proxy.set("first", nil)
	require.Equal(t, "first", hear())
	for _, try := range "0123456789" { // a machine may stand still for so long that the stream gets both
		one, two := string(try)+" one", string(try)+" two"
		f.proxy.set(one, nil)
		time.Sleep(50 * time.Millisecond) // without a limit, this is enough for the first
		f.proxy.set(two, nil)
		if hear() == two {
			return
		}
		require.Equal(t, two, hear())
	}
	t.Fatal("the stream gets each change")
}

func TestDiscoveryOfTheWholeWorld(t *testing.T) {
	t.Parallel()
	f, s, c := start(t)
	f.proxy.set("1", nil)
	stream := conversationWith(t, c, "StreamAggregatedResources")
	require.NoError(t, stream.SendMsg(&discovery.DiscoveryRequest{Node: web, TypeUrl: xds.Cluster}))
	var r discovery.DiscoveryResponse
	require.NoError(t, stream.RecvMsg(&r))
	require.Equal(t, "1", string(r.Resources[0].Value))
	s.cancel()
	require.Equal(t, codes.Unavailable, status.Code(stream.RecvMsg(&r)))
}

// A program names the services that it calls, and has no proxy.
func TestPrograms(t *testing.T) {
	t.Parallel()
	f, _, c := start(t)
	f.proxy.set("1", nil)
	stream := conversationWith(t, c, "StreamAggregatedResources")
	node := &core.Node{Id: "any", UserAgentName: "gRPC Go"}
	require.NoError(t, stream.SendMsg(&discovery.DiscoveryRequest{Node: node, TypeUrl: xds.Listener,
		ResourceNames: []string{"shop", "api"}}))
	require.NoError(t, stream.SendMsg(&discovery.DiscoveryRequest{TypeUrl: xds.Listener, ResourceNames: []string{"api"}}))
	require.NoError(t, stream.SendMsg(&discovery.DiscoveryRequest{TypeUrl: xds.Cluster, ResourceNames: []string{"api"}}))
	var r discovery.DiscoveryResponse
	for r.TypeUrl != xds.Cluster {
		require.NoError(t, stream.RecvMsg(&r))
	}
	f.proxy.mu.Lock()
	defer f.proxy.mu.Unlock()
	require.Equal(t, []string{"api shop", "api"}, f.proxy.called)
}

func TestStreamsWithoutProxy(t *testing.T) {
	t.Parallel()
	_, _, c := start(t)
	for want, r := range map[string]*discovery.DeltaDiscoveryRequest{
		"type URL is required for ADS":    {Node: web},
		"needs a node with the ID":        {TypeUrl: xds.Cluster},
		"unauthenticated: ACL not found":  {Node: &core.Node{Id: "other"}, TypeUrl: xds.Cluster},
		"the client asks for more than 1": {Node: web, TypeUrl: xds.Endpoint, ResourceNamesSubscribe: many()},
	} {
		stream := conversationWith(t, c, "DeltaAggregatedResources")
		require.NoError(t, stream.SendMsg(r))
		require.ErrorContains(t, stream.RecvMsg(&discovery.DeltaDiscoveryResponse{}), want)
	}
}

// One client cannot take the room of all others.
func TestOneClientHasAShareOfProxies(t *testing.T) {
	t.Parallel()
	_, s, c := start(t)
	var leave func()
	for range maxProxies {
		var ok bool
		leave, ok = s.enter("127.0.0.1")
		require.True(t, ok)
	}
	ask := func() error {
		stream := conversationWith(t, c, "DeltaAggregatedResources")
		require.NoError(t, stream.SendMsg(&discovery.DeltaDiscoveryRequest{Node: &core.Node{Id: "x"}, TypeUrl: xds.Cluster}))
		return stream.RecvMsg(&discovery.DeltaDiscoveryResponse{})
	}
	require.Equal(t, codes.ResourceExhausted, status.Code(ask()))
	leave()
	require.Equal(t, codes.Unauthenticated, status.Code(ask()), "there is room again")
}

// An Envoy that comes back names all that it has, and that it wants it again.
func TestAsManyNamesAsAllowedFit(t *testing.T) {
	t.Parallel()
	_, _, c := start(t)
	r := &discovery.DeltaDiscoveryRequest{Node: &core.Node{Id: "x"}, TypeUrl: xds.Endpoint,
		InitialResourceVersions: map[string]string{}}
	for i := range xds.MaxNames {
		name := fmt.Sprintf("service-%d.default.dc1.internal.11111111-2222-3333-4444-555555555555.consul", i)
		r.ResourceNamesSubscribe, r.InitialResourceVersions[name] = append(r.ResourceNamesSubscribe, name), "0123456789abcdef"
	}
	stream := conversationWith(t, c, "DeltaAggregatedResources")
	require.NoError(t, stream.SendMsg(r))
	err := stream.RecvMsg(&discovery.DeltaDiscoveryResponse{})
	require.Equal(t, codes.Unauthenticated, status.Code(err), "the server has read it: %v", err)
}

func many() (names []string) {
	for i := range xds.MaxNames + 1 {
		names = append(names, strings.Repeat("a", i%40)+string(rune('a'+i/40)))
	}
	return names
}

func rarelyTo(out *bytes.Buffer) *loglimit.Log {
	return loglimit.New(hclog.New(&hclog.LoggerOptions{Output: out}))
}
