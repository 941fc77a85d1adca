// Package subscribe is the gRPC that Consul's client agents speak at the server port. They follow the instances of
// services with it, and ask about other clusters.
package subscribe

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/pb"
	"concord/agent/daemon/consulagents/redirect"
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
	"concord/internal/sys/turnstile"
)

// Bounds of what clients may do.
const (
	maxStreams    = 128 << 10
	streamsOfConn = 4096 // an agent has one connection, and a stream for each upstream of each of its proxies
	maxRequest    = 64 << 10
	streamCost    = 12 << 10 // what a stream counts for until its request is complete
	maxHeaders    = 16 << 10
	callsAtOnce   = 1 // the width of each turnstile, for each processor
	setupTime     = 10 * time.Second
	// stallTime is how long a client may take to send its request, or to read a message. Then its connection ends,
	// because nothing else frees what waits to be sent.
	stallTime = time.Minute
	// pingPause is how often a client may ask whether the server is there. Agents do so after 30 s of silence.
	pingPause = 15 * time.Second
	// silence is how long the server waits before it asks whether the client is there.
	silence = 2 * time.Minute
)

// Agent is the server that answers.
type Agent interface {
	// Do sends a request to a node that can answer it, with the rights of its Token.
	Do(ctx context.Context, req *wire.Request) *wire.Response
}

// Server answers gRPC on the connections that it is given.
type Server struct {
	relay    *endpoint.Relay
	agent    Agent
	log      *loglimit.Log
	grpc     *grpc.Server
	listener listener
	feeds    feeds
	streams  atomic.Int64
	stall    time.Duration
	// All agents subscribe at once when a server comes back, and then all lists are encoded.
	calls, encodings turnstile.Turnstile
	budgets          *admission.ConsulAgents
	redirects        *redirect.Table
}

// New returns a server that works until Close.
func New(agent Agent, relay *endpoint.Relay, budgets *admission.ConsulAgents, redirects *redirect.Table,
	log hclog.Logger) *Server {
	s := &Server{relay: relay, agent: agent, log: loglimit.New(log), stall: stallTime, budgets: budgets,
		listener: listener{conns: make(chan net.Conn), closed: make(chan struct{})}, redirects: redirects}
	s.feeds.s, s.calls, s.encodings = s, turnstile.New(callsAtOnce), turnstile.New(callsAtOnce)
	s.grpc = grpc.NewServer(grpc.UnknownServiceHandler(s.handle), grpc.ForceServerCodecV2(codec{}),
		grpc.MaxConcurrentStreams(streamsOfConn), grpc.MaxRecvMsgSize(maxRequest), grpc.MaxHeaderListSize(maxHeaders),
		grpc.ConnectionTimeout(setupTime), grpc.WaitForHandlers(true), grpc.InTapHandle(opened),
		grpc.ReadBufferSize(0), // most connections are idle
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingPause, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: silence}))
	go s.grpc.Serve(&s.listener) // it only fails after Close
	return s
}

// Serve answers a connection whose first byte is read, and returns when it has ended.
func (s *Server) Serve(raw net.Conn) {
	c := &conn{ended: make(chan struct{}), memory: admission.NewConnMemory(s.budgets.GRPCMemory, raw)}
	c.Conn = c.memory.Metered(raw, c.unfinished)
	defer func() {
		c.Close()
		if err := c.memory.Close(); err != nil {
			s.log.Warn("agent: closed the streams of a Consul agent", "from", raw.RemoteAddr().String(), "error", err)
		}
	}()
	select {
	case s.listener.conns <- c:
	case <-s.listener.closed:
	}
	select {
	case <-c.ended:
	case <-s.listener.closed:
	}
}

// Close ends all connections.
func (s *Server) Close() {
	s.listener.Close()
	s.grpc.Stop()
	s.feeds.running.Wait()
}

// method answers a request.
type method struct {
	answer func(s *Server, c *call, request fields) error
	calls  func() *telemetry.Counter
}

const subscribePath = "/subscribe.StateChangeSubscription/Subscribe"

// methods are those that client agents call, by their paths.
var methods = map[string]method{
	subscribePath: counted("Subscribe", redirectable((*Server).subscribe)),

	peeringService + "TrustBundleListByService": counted("TrustBundleListByService", redirectable(relayed(listTrustBundles))),
	peeringService + "TrustBundleRead":          counted("TrustBundleRead", redirectable(relayed(readTrustBundle))),
	peeringService + "PeeringList":              counted("PeeringList", redirectable(relayed(listPeerings))),
	peeringService + "PeeringRead":              counted("PeeringRead", relayed(readPeering)),
	peeringService + "PeeringDelete":            counted("PeeringDelete", relayed(deletePeering)),
	peeringService + "GenerateToken":            counted("GenerateToken", relayed(generateToken)),
	peeringService + "Establish":                counted("Establish", relayed(establish)),

	entryService + "GetResolvedExportedServices": counted("GetResolvedExportedServices", relayed(listExported)),
	entryService + "GetImportedServices":         counted("GetImportedServices", relayed(listImported)),

	"/hashicorp.consul.internal.operator.OperatorService/TransferLeader": counted("TransferLeader",
		relayed(transferLeader)),
}

// Paths are those of all methods.
func Paths() []string { return slices.Sorted(maps.Keys(methods)) }

func counted(name string, answer func(*Server, *call, fields) error) method {
	return method{answer, sync.OnceValue(func() *telemetry.Counter {
		return telemetry.NewCounter("rpc.consul_agents.call", "Calls of Consul's own agents, by method.",
			telemetry.Label{Name: "method", Value: name})
	})}
}

// redirectable is for the reads that agents follow. After ABORTED an agent turns to another server, and subscribes there
// without an error for its clients.
func redirectable(read func(*Server, *call, fields) error) func(*Server, *call, fields) error {
	return func(s *Server, c *call, request fields) (err error) {
		ctx, release := s.redirects.Watch(c.ctx, c.conn.RemoteAddr())
		defer release()
		if c.ctx = ctx; !redirect.Interrupted(ctx) {
			err = read(s, c, request)
		}
		if redirect.Interrupted(ctx) {
			return status.Error(codes.Aborted, redirect.Err.Error())
		}
		return err
	}
}

// receivedKey leads from a stream's context to the function that ends the wait for its request.
type receivedKey struct{}

// opened counts a new stream. The reader of the connection calls it, so it cannot run ahead of the count.
func opened(ctx context.Context, _ *tap.Info) (context.Context, error) {
	from, _ := peer.FromContext(ctx)
	c := from.Addr.(address).of
	c.await(1)
	stop := context.AfterFunc(ctx, func() { c.await(-1) })
	return context.WithValue(ctx, receivedKey{}, func() {
		if stop() {
			c.await(-1)
		}
	}), nil
}

// handle answers all calls. Each has one request.
func (s *Server) handle(_ any, stream grpc.ServerStream) (err error) {
	name, _ := grpc.MethodFromServerStream(stream)
	defer func() {
		if why := recover(); why != nil {
			s.log.Panicked("agent: panic in a gRPC handler for Consul agents: please report this bug", why, "method", name)
			err = status.Error(codes.Internal, wire.Panicked().Err)
		}
	}()
	from, _ := peer.FromContext(stream.Context())
	c := &call{ServerStream: stream, ctx: stream.Context(), s: s, conn: from.Addr.(address).of}
	m, known := methods[name]
	if !known {
		s.log.Warn("agent: a Consul agent called an unsupported gRPC method", "method", name,
			"from", from.Addr.String())
		return status.Errorf(codes.Unimplemented, "Concord servers do not support %s for Consul agents", name)
	}
	m.calls().Add(1)
	request, err := c.receive()
	if err != nil {
		return err
	}
	if name == subscribePath {
		defer func() { c.endSilentRetries(request, err) }()
	}
	defer s.streams.Add(-1)
	if s.streams.Add(1) > maxStreams {
		return errCrowded
	}
	c.conn.memory.Add(len(request))
	defer c.conn.memory.Add(-len(request))
	s.calls.Pass()
	return m.answer(s, c, request)
}

var errCrowded = status.Error(codes.ResourceExhausted, "this server has too many streams from Consul agents")

// call is a call being answered.
type call struct {
	grpc.ServerStream
	s    *Server
	conn *conn
	ctx  context.Context
}

func (c *call) Context() context.Context { return c.ctx }

// watch ends the connection unless the timer is stopped in time.
func (c *call) watch() *time.Timer {
	return time.AfterFunc(c.s.stall, func() {
		c.s.log.Warn("agent: closed the stalled streams of a Consul agent",
			"from", c.conn.RemoteAddr().String())
		c.conn.Close()
	})
}

func (c *call) receive() (fields, error) {
	defer c.watch().Stop()
	defer c.Context().Value(receivedKey{}).(func())()
	var request, more fields
	if err := c.RecvMsg(&request); err != nil {
		return nil, err
	}
	if !request.Valid() || !errors.Is(c.RecvMsg(&more), io.EOF) {
		return nil, status.Error(codes.InvalidArgument, "expected exactly one protobuf request")
	}
	return request, nil
}

// send sends one message that consists of parts. They are not copied, and must not change.
func (c *call) send(parts ...[]byte) error {
	defer c.watch().Stop()
	return c.SendMsg(parts)
}

type fields = pb.Fields

// codec passes encoded messages through.
type codec struct{}

func (codec) Name() string { return "proto" }

func (codec) Marshal(v any) (out mem.BufferSlice, _ error) {
	for _, part := range v.([][]byte) {
		out = append(out, mem.SliceBuffer(part))
	}
	return out, nil
}

func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*fields) = data.Materialize()
	return nil
}

// asker is a client, as far as answers depend on it.
type asker struct {
	datacenter string // empty: this one
	token      string // a catalog.Fingerprint
}

func (s *Server) asker(datacenter, secret string) (a asker) {
	if datacenter != s.relay.Config().Datacenter {
		a.datacenter = datacenter
	}
	if s.relay.Config().ACLs {
		a.token = catalog.Fingerprint(secret)
	}
	return a
}

func (s *Server) read(ctx context.Context, a asker, r wire.Read) *wire.Response {
	by, _ := ctx.Value(originKey{}).(wire.Origin)
	return s.agent.Do(ctx, &wire.Request{Datacenter: a.datacenter, Token: a.token, Read: &r, Origin: by})
}

// originKey leads from the context of a feed to the agent that asked for it first.
type originKey struct{}

// failure is the error in a response; nil: it has an answer. Agents know a refusal by its words. They drop what they
// know after the code Aborted, and then answer with empty lists, so it is never used.
func failure(resp *wire.Response) error {
	switch resp.Code {
	case wire.OK:
		return nil
	case wire.Denied, wire.Refused, wire.Failed, wire.NoPath:
		return status.Error(codes.Unknown, resp.Err)
	case wire.Busy, wire.Overloaded:
		return status.Error(codes.ResourceExhausted, resp.Err)
	case wire.NoLeader:
		return status.Error(codes.Unavailable, "No cluster leader")
	}
	return status.Error(codes.Unavailable, resp.Err)
}

// listener hands the connections to gRPC.
type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (*listener) Addr() net.Addr { return &net.TCPAddr{} }

// conn tells when it has ended.
type conn struct {
	net.Conn
	ended  chan struct{}
	once   sync.Once
	memory *admission.ConnMemory

	mu      sync.Mutex
	awaited int // calls whose request is not complete
	arrived int // bytes since there was no such call
}

// await changes the number of calls that wait for their request.
func (c *conn) await(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.memory.Add(n * streamCost)
	if c.awaited += n; c.awaited == 0 {
		c.memory.Add(-c.arrived)
		c.arrived = 0
	}
}

// unfinished counts what arrives while a request is not complete. Agents send little else.
func (c *conn) unfinished(read []byte) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaited == 0 {
		return 0
	}
	c.arrived += len(read)
	return len(read)
}

func (c *conn) Close() error {
	defer c.once.Do(func() { close(c.ended) })
	return c.Conn.Close()
}

func (c *conn) RemoteAddr() net.Addr { return address{c.Conn.RemoteAddr(), c} }

// address leads from a call to its connection.
type address struct {
	net.Addr
	of *conn
}
