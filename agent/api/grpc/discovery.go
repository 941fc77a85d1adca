package grpcapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/envoy/bootstrap"
	"concord/agent/mesh/follow"
	"concord/agent/mesh/xds"
	"concord/catalog"
)

// Proxy is a proxy or gateway as its own xDS stream follows it.
type Proxy interface {
	// Now returns its resources, and a channel that is closed when there are others. nil: nobody knows them yet.
	// It authorizes the client for the same state that it returns: the error is a *catalog.Denied if the client's token
	// may not be the proxy.
	Now(context.Context, Envoy) (xds.Snapshot, <-chan struct{}, error)
	Close()
}

// Envoy is what an Envoy says of itself.
type Envoy struct {
	Recent bool           // it no longer wants what Envoy 1.36 has declared old
	Admin  netip.AddrPort // where its own pages are; not valid: it does not say
}

const discoveryService = "envoy.service.discovery.v3.AggregatedDiscoveryService"

// permitEvery is how often a stream without changes looks whether its token still counts, and offers again what
// its client has rejected.
const permitEvery = time.Minute

// patience is how long a stream waits until the client asks for what belongs to a resource that it got.
const patience = 5 * time.Second

var errNoProxy = status.Error(codes.InvalidArgument, "the first request needs a node with the ID of the proxy")

// maxProxies bounds the proxies of one client address, so that it leaves room for others.
const maxProxies = 4096

var errManyProxies = status.Errorf(codes.ResourceExhausted,
	"this agent serves %d proxies at your address already", maxProxies)

// enter counts a stream of a client, unless it has enough. leave ends it.
func (s *Server) enter(client string) (leave func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.proxies[client] >= maxProxies {
		return nil, false
	}
	s.proxies[client]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.proxies[client]--; s.proxies[client] == 0 {
			delete(s.proxies, client)
		}
	}, true
}

// conversation is one variant of the protocol. receive returns the node of a request, too; most have none.
type conversation struct {
	incremental bool
	receive     func(grpc.ServerStream) (*xds.Request, *core.Node, error)
	send        func(grpc.ServerStream, *xds.Response) error
}

var (
	changesOnly = &conversation{true, receiveDelta, sendDelta}
	wholeWorld  = &conversation{false, receiveWhole, sendWhole}
)

// discover serves the configuration of one proxy.
func (s *Server) discover(c *conversation) grpc.StreamHandler {
	return func(_ any, stream grpc.ServerStream) error {
		first, node, err := c.receive(stream)
		switch {
		case err != nil:
			return err
		case node.GetId() == "":
			return errNoProxy
		}
		leave, ok := s.enter(clientOf(stream.Context()))
		if !ok {
			return errManyProxies
		}
		defer leave()
		ctx, cancel := context.WithCancel(stream.Context())
		defer context.AfterFunc(s.ctx, cancel)()
		defer cancel()
		more := node.GetMetadata().GetFields()
		f := &follower{s: s, c: c, stream: stream, id: node.GetId(), xds: xds.New(c.incremental),
			secret: cmp.Or(secretOf(ctx), more["x-consul-token"].GetStringValue()), as: more["service"].GetStringValue(),
			envoy: Envoy{Recent: isRecent(node)}}
		f.envoy.Admin, _ = netip.ParseAddrPort(more[bootstrap.AdminAddress].GetStringValue())
		defer f.leave()
		defer f.report(nil)
		if f.direct = !c.incremental && strings.HasPrefix(node.GetUserAgentName(), grpcAgent); !f.direct {
			if f.proxy, err = s.backend.Proxy(ctx, f.secret, more["node_name"].GetStringValue(), f.id); err != nil {
				return refused(err)
			}
		}
		if err := f.take(ctx, first); err != nil {
			return err
		}
		return f.run(ctx)
	}
}

// grpcAgent begins the user agent of programs with gRPC, which call services without a proxy. maxCalled bounds how many
// one of them calls.
const (
	grpcAgent = "gRPC"
	maxCalled = 256
)

func isRecent(node *core.Node) bool {
	v := node.GetUserAgentBuildVersion().GetVersion()
	return v.GetMajorNumber() > 1 || v.GetMajorNumber() == 1 && v.GetMinorNumber() >= 36
}

// refused says why a client gets nothing, in Consul's words.
func refused(err error) error {
	switch {
	case errors.Is(err, catalog.ErrNoToken):
		return status.Error(codes.Unauthenticated, "unauthenticated: "+err.Error())
	case authority.Denies(err):
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}

// follower is one stream. A client that reads slowly keeps back only its own.
type follower struct {
	s      *Server
	c      *conversation
	stream grpc.ServerStream
	proxy  Proxy // nil: a program has not named a service yet
	id     string
	xds    *xds.Stream
	secret string // gRPC's own client has no place for a token, so that is in the metadata of its node
	direct bool   // the client is a program without a proxy
	envoy  Envoy
	as     string   // the service that such a program is
	called []string // what it asks for by name
}

func (f *follower) leave() {
	if f.proxy != nil {
		f.proxy.Close()
	}
}

// received is a request, or why there are no more.
type received struct {
	request *xds.Request
	err     error
}

func (f *follower) run(ctx context.Context) error {
	requests := make(chan received)
	go func() {
		for ctx.Err() == nil {
			r, _, err := f.c.receive(f.stream)
			select {
			case requests <- received{r, err}:
			case <-ctx.Done():
			}
			if err != nil {
				return
			}
		}
	}()
	again := time.NewTicker(permitEvery)
	defer again.Stop()
	began := time.Now()
	var changed <-chan struct{}
	var late, turn <-chan time.Time
	var now xds.Snapshot
	for check := true; ; {
		if check && f.proxy != nil {
			var err error
			if now, changed, err = f.proxy.Now(ctx, f.envoy); err != nil {
				return refused(err)
			}
			if now != nil {
				f.xds.Update(now)
			}
		}
		for r := f.xds.Next(time.Since(began)); r != nil; r = f.xds.Next(time.Since(began)) {
			if err := f.c.send(f.stream, r); err != nil {
				return err
			}
		}
		f.report(f.xds.LastRefusal())
		switch {
		case !f.xds.Expects():
			late = nil
		case late == nil:
			late = time.After(patience)
		}
		check = true
		select {
		case <-late:
			f.xds.Hurry()
		case r := <-requests:
			if r.err != nil {
				return ended(r.err)
			}
			before := f.proxy
			if err := f.take(ctx, r.request); err != nil {
				return err
			}
			check = f.proxy != before
		case <-changed:
			if now != nil { // until its turn comes, it may have changed again
				changed, turn, check = nil, time.After(f.s.updates.Reserve().Delay()), false
			}
		case <-turn:
			turn = nil
		case <-again.C:
			f.xds.Retry()
		case <-ctx.Done():
			return status.Error(codes.Unavailable, "this agent is shutting down")
		}
	}
}

// ended is what a stream ends with after its last request.
func ended(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (f *follower) take(ctx context.Context, r *xds.Request) error {
	refusal, err := f.xds.Receive(r)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if f.direct && r.Type == xds.Listener {
		if err := f.call(ctx, r.Names); err != nil {
			return err
		}
	}
	if refusal != nil {
		f.s.rare.Warn("grpc: a proxy rejected part of its configuration", "proxy", f.id,
			"type", typeName(refusal), "names", strings.Join(refusal.Names, " "), "error", refusal.Reason)
	}
	return nil
}

var errNoService = status.Error(codes.InvalidArgument, `a proxyless gRPC server must name its service: add {"node": `+
	`{"metadata": {"service": "NAME"}}} to its xDS bootstrap file`)

// call follows the services that a program names, and its own doors.
func (f *follower) call(ctx context.Context, names []string) error {
	names = slices.Sorted(slices.Values(names))
	switch {
	case len(names) == 0 || slices.Equal(names, f.called):
		return nil
	case len(names) > maxCalled:
		return status.Errorf(codes.InvalidArgument, "a proxyless gRPC client can call at most %d services", maxCalled)
	}
	serves := func(name string) bool { return strings.HasPrefix(name, follow.ListenerPrefix) }
	if f.as == "" && slices.ContainsFunc(names, serves) {
		return errNoService
	}
	next, err := f.s.backend.Program(ctx, f.secret, f.as, names)
	if err != nil {
		return refused(err)
	}
	f.leave()
	f.proxy, f.called = next, names
	return nil
}

// maxReason bounds what the agent keeps of a refusal, in bytes.
const maxReason = 1 << 10

// withoutKeys cuts a text that may quote the private keys in a resource.
func withoutKeys(text string) string {
	text, _, _ = strings.Cut(text[:min(len(text), maxReason)], "PRIVATE KEY")
	return strings.Clone(strings.ToValidUTF8(text, ""))
}

func receiveDelta(stream grpc.ServerStream) (*xds.Request, *core.Node, error) {
	var r discovery.DeltaDiscoveryRequest
	if err := stream.RecvMsg(&r); err != nil {
		return nil, nil, err
	}
	return &xds.Request{Type: r.TypeUrl, Nonce: r.ResponseNonce, Error: reason(r.ErrorDetail),
		Subscribe: r.ResourceNamesSubscribe, Unsubscribe: r.ResourceNamesUnsubscribe,
		Versions: r.InitialResourceVersions}, r.Node, nil
}

func sendDelta(stream grpc.ServerStream, r *xds.Response) error {
	out := &discovery.DeltaDiscoveryResponse{TypeUrl: r.Type, Nonce: r.Nonce, RemovedResources: r.Removed}
	for _, one := range r.Resources {
		out.Resources = append(out.Resources, &discovery.Resource{Name: one.Name, Version: one.Version,
			Resource: &anypb.Any{TypeUrl: r.Type, Value: one.Body}})
	}
	return stream.SendMsg(out)
}

func receiveWhole(stream grpc.ServerStream) (*xds.Request, *core.Node, error) {
	var r discovery.DiscoveryRequest
	if err := stream.RecvMsg(&r); err != nil {
		return nil, nil, err
	}
	return &xds.Request{Type: r.TypeUrl, Nonce: r.ResponseNonce, Error: reason(r.ErrorDetail), Names: r.ResourceNames},
		r.Node, nil
}

func sendWhole(stream grpc.ServerStream, r *xds.Response) error {
	out := &discovery.DiscoveryResponse{TypeUrl: r.Type, Nonce: r.Nonce, VersionInfo: r.Nonce}
	for _, one := range r.Resources {
		out.Resources = append(out.Resources, &anypb.Any{TypeUrl: r.Type, Value: one.Body})
	}
	return stream.SendMsg(out)
}

// reason is why a client refused a response; empty: it did not.
func reason(detail *rpcstatus.Status) string {
	if detail == nil {
		return ""
	}
	return cmp.Or(withoutKeys(detail.Message), "it gives no reason")
}
