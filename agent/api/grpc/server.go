// Package grpcapi is the gRPC API: the services of Consul that programs beside an agent use. Consul's dataplane logs in
// here, and asks for the servers, for what its Envoy starts with, and for DNS. Envoys get their configuration.
package grpcapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"concord/agent/wire"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
)

// Bounds of what clients may do.
const (
	maxStreams  = 100     // of a connection
	maxRequest  = 4 << 20 // bytes; an Envoy that comes back names each of its resources twice (xds.MaxNames)
	idleTimeout = 5 * time.Minute
	setupTime   = 10 * time.Second // for the handshake
	// pingPause is how often a client may ask whether the server is there. Consul's dataplanes do so after 30 s of
	// silence. The library allows it every five minutes, and ends connections that ask more often.
	pingPause = 15 * time.Second

	watchWait  = 5 * time.Minute // for a change
	watchRetry = time.Second     // after an error
)

// Config has the settings of the gRPC API. Zero means the default of the library.
type Config struct {
	// KeepaliveInterval is how long a connection may be silent before the server asks whether the client is there.
	// KeepaliveTimeout is how long it waits for the answer.
	KeepaliveInterval, KeepaliveTimeout time.Duration
	// Datacenter is that of the agent.
	Datacenter string
	// UpdateRate is how many streams get another configuration in a second, so that a change that concerns all proxies
	// leaves the processor to others; 0: there is no limit. New streams do not wait.
	UpdateRate float64
	// MaxConns bounds the connections of a listener; 0: there is no bound. One client can have at most half of them, and
	// not more than ConnsPerClient, if that is set. They count from the beginning, before any handshake.
	MaxConns, ConnsPerClient int
	// Descriptors lends connections beyond MaxConns; nil: nothing does.
	Descriptors *descriptors.Pool
	// Other takes connections with TLS that speak another protocol. It must return at once.
	Other Other
	// Rejections learns which proxies reject their configuration; nil: nothing does.
	Rejections *Rejections
}

// Other is offered each connection after its TLS handshake, for protocols beside this API at the same port. It reports
// whether it took the connection.
type Other func(net.Conn, tls.ConnectionState) bool

// sorter gives connections of the other protocol away after their handshake.
type sorter struct {
	credentials.TransportCredentials
	other Other
}

func (s sorter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := s.TransportCredentials.ServerHandshake(raw)
	if t, ok := info.(credentials.TLSInfo); err == nil && ok && s.other != nil && s.other(conn, t.State) {
		return nil, nil, credentials.ErrConnDispatched
	}
	return conn, info, err
}

// Backend is what the API needs of its agent.
type Backend interface {
	// Client returns the accessor of the client's ACL token; empty: there are no ACLs. It returns catalog.ErrNoToken if
	// the token does not exist.
	Client(ctx context.Context, secret string) (accessor string, err error)
	// Do sends a request to a node that can answer it, with the rights of the client's ACL token.
	Do(ctx context.Context, secret string, req *wire.Request) *wire.Response
	// Own does the same with the rights of the agent, for what each client may know that has a token.
	Own(ctx context.Context, req *wire.Request) *wire.Response
	// Lookup answers a DNS message with the rights of an ACL token. If it is empty, the token that answers DNS counts.
	Lookup(secret string, question []byte, client string, tcp bool) ([]byte, error)
	// Proxy begins to follow the proxy or gateway that has an ID at a node; without a node, at this agent.
	Proxy(ctx context.Context, secret, node, id string) (Proxy, error)
	// Program does the same for a program without a proxy. It asks for services that it calls, and for its own doors. as
	// is the service whose certificate it has; empty: it has none.
	Program(ctx context.Context, secret, as string, names []string) (Proxy, error)
}

// Server answers gRPC on one kind of connections: plain ones, or TLS.
type Server struct {
	cfg     Config
	backend Backend
	log     hclog.Logger
	rare    *loglimit.Log // for lines that clients cause
	grpc    *grpc.Server
	mu      sync.Mutex
	proxies map[string]int // streams of proxies by the address of their clients
	updates *rate.Limiter
	ctx     context.Context // ends with the server, and so ends streams
	cancel  context.CancelFunc
}

// New returns a server that does not serve yet. Without secure its connections are plain.
func New(cfg Config, backend Backend, secure *tls.Config, log hclog.Logger) *Server {
	s := &Server{cfg: cfg, backend: backend, log: log, rare: loglimit.New(log), proxies: map[string]int{},
		updates: rate.NewLimiter(rate.Inf, 1)}
	s.SetUpdateRate(cfg.UpdateRate)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	options := []grpc.ServerOption{grpc.StatsHandler(counter{}),
		grpc.UnaryInterceptor(s.guardCall), grpc.StreamInterceptor(s.guardStream),
		grpc.MaxConcurrentStreams(maxStreams), grpc.MaxRecvMsgSize(maxRequest),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingPause, PermitWithoutStream: true}),
		grpc.ConnectionTimeout(setupTime), grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout,
			Time: cfg.KeepaliveInterval, Timeout: cfg.KeepaliveTimeout})}
	if secure != nil {
		options = append(options, grpc.Creds(sorter{credentials.NewTLS(secure), cfg.Other}))
	}
	s.grpc = grpc.NewServer(options...)
	all := services{s}
	pbacl.RegisterACLServiceServer(s.grpc, all)
	pbconnectca.RegisterConnectCAServiceServer(s.grpc, all)
	pbdataplane.RegisterDataplaneServiceServer(s.grpc, all)
	pbdns.RegisterDNSServiceServer(s.grpc, all)
	pbserverdiscovery.RegisterServerDiscoveryServiceServer(s.grpc, all)
	s.grpc.RegisterService(&grpc.ServiceDesc{ServiceName: discoveryService, HandlerType: (*any)(nil),
		Streams: []grpc.StreamDesc{
			{StreamName: "DeltaAggregatedResources", Handler: s.discover(changesOnly), ServerStreams: true, ClientStreams: true},
			{StreamName: "StreamAggregatedResources", Handler: s.discover(wholeWorld), ServerStreams: true, ClientStreams: true},
		}}, s)
	return s
}

// SetUpdateRate replaces Config.UpdateRate.
func (s *Server) SetUpdateRate(perSecond float64) {
	if perSecond <= 0 {
		perSecond = float64(rate.Inf)
	}
	s.updates.SetLimit(rate.Limit(perSecond))
}

// Serve answers the connections of a listener until Close.
func (s *Server) Serve(l net.Listener) error {
	if s.cfg.MaxConns > 0 {
		bounded := descriptors.Bounded(l, s.cfg.Descriptors, s.cfg.MaxConns, s.cfg.ConnsPerClient, func(err error) {
			s.rare.Warn("grpc: failed to accept a connection", "error", err)
		})
		bounded.Crowded = func(client netip.Addr) {
			s.rare.Warn("grpc: a client has too many connections, closing its longest unserved one: "+
				"see limits.grpc_max_conns_per_client", "client", client)
		}
		l = bounded
	}
	return s.grpc.Serve(l)
}

// Close ends streams and waits for the requests under way, at most until ctx ends.
func (s *Server) Close(ctx context.Context) error {
	s.cancel()
	stop := context.AfterFunc(ctx, s.grpc.Stop)
	defer stop()
	s.grpc.GracefulStop()
	return nil
}

// clientOf returns the IP address of the client.
func clientOf(ctx context.Context) (host string) {
	if p, ok := peer.FromContext(ctx); ok {
		host, _, _ = net.SplitHostPort(p.Addr.String())
	}
	return host
}

// OriginOf describes the client of a call, except for its agent.
func OriginOf(ctx context.Context) wire.Origin {
	o := wire.Origin{Address: clientOf(ctx)}
	if said := metadata.ValueFromIncomingContext(ctx, "user-agent"); len(said) > 0 {
		o.UserAgent = said[0]
	}
	return o.Bounded()
}

// secretOf returns the client's ACL token, which is where Consul's clients put it.
func secretOf(ctx context.Context) string {
	return strings.Join(metadata.ValueFromIncomingContext(ctx, "x-consul-token"), "")
}
