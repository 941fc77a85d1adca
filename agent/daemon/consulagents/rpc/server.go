// Package rpc answers the calls of Consul's client agents at the server port. A table maps each method to what the
// HTTP API does for the same request.
package rpc

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/yamux"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/redirect"
	"concord/internal/loglimit"
	"concord/transport"
)

// What the first byte of a connection says.
const (
	oneStream   = 0
	withTLS     = 3 // another first byte follows within
	manyStreams = 4
	snapshot    = 5
	guest       = 7 // TLS without a client's certificate, and then one stream
	grpc        = 8
)

const (
	// patience is how long an agent may take for a handshake, for the rest of a request, and to read a piece of an answer.
	patience = 15 * time.Second
	// silence ends a connection. Agents ping every 30 s.
	silence = 3 * time.Minute
	// An agent has a stream for each call under way. Beyond maxStreams in all, a connection may only have fairStreams.
	maxOwnStreams, maxStreams, fairStreams = 16 << 10, 128 << 10, 64
)

// Certificates say what connections have to prove.
type Certificates interface {
	// Incoming is nil if this server has no certificate. required: connections without TLS are refused.
	Incoming() (c *tls.Config, required bool)
	Identify(transport.Class, tls.ConnectionState) (transport.Identity, error)
}

// Config has what a server needs.
type Config struct {
	Relay *endpoint.Relay
	Certs Certificates
	Log   hclog.Logger
	// Budgets bound the memory of requests, and the calls of anti-entropy.
	Budgets *admission.ConsulAgents
	// Redirects has the agents that should use another server.
	Redirects *redirect.Table
	// Pool returns the gossip pool of the agents.
	Pool func() Pool
	// HandshakeTimeout is limits.rpc_handshake_timeout.
	HandshakeTimeout time.Duration
	// Guests lets agents without a certificate call the methods that give them one.
	Guests bool
	// Signer makes the certificates of agents and mesh gateways.
	Signer Signer
	// GRPC serves what follows the first byte 8, and returns when that has ended; nil: it is refused.
	GRPC func(net.Conn)
}

// Server answers calls. It has no goroutine of its own.
type Server struct {
	cfg        Config
	log        *loglimit.Log
	patience   time.Duration
	ownStreams int
	streams    atomic.Int64
	habits     habits
	turnstiles turnstiles
	denial     atomic.Pointer[denial]
}

// New returns a server.
func New(cfg Config) *Server {
	return &Server{cfg: cfg, log: loglimit.New(cfg.Log), patience: patience, ownStreams: maxOwnStreams,
		turnstiles: newTurnstiles()}
}

// peer is the agent at the other end of a connection.
type peer struct {
	conn   net.Conn
	node   string // that its certificate names, as NAME.DATACENTER; empty: none
	guest  bool
	memory *admission.ConnMemory

	series  series
	awaited sync.Once // that gossip tells of an agent with its address
	known   bool      // it has
}

// Serve serves a connection from its first byte on, and closes it. Calls under way end with it.
func (s *Server) Serve(c net.Conn) {
	defer c.Close()
	p := &peer{conn: c, memory: admission.NewConnMemory(s.cfg.Budgets.RPCMemory, c)}
	kind, err := s.greet(p)
	if err == nil {
		err = s.serve(p, kind)
	}
	s.refused(p, cmp.Or(p.memory.Close(), err))
}

// refused tells the operator why a connection ends, unless the agent has ended it.
func (s *Server) refused(p *peer, err error) {
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		s.log.Warn("agent: closed a Consul RPC connection", "from", p.conn.RemoteAddr().String(), "error", err)
	}
}

var (
	errPlain    = errors.New("it does not use TLS, and verify_incoming is enabled")
	errNoCert   = errors.New("it uses TLS, and this server has no certificate: set cert_file and key_file")
	errNoGuests = errors.New("it requests a certificate: set auto_encrypt.allow_tls or auto_config.authorization")
)

// greet reads the first bytes, shakes hands, and returns what the connection is for.
func (s *Server) greet(p *peer) (kind byte, err error) {
	_ = p.conn.SetDeadline(time.Now().Add(cmp.Or(s.cfg.HandshakeTimeout, s.patience))) // if it fails, so does reading
	if kind, err = readByte(p.conn); err != nil {
		return 0, err
	}
	secure, required := s.cfg.Certs.Incoming()
	switch {
	case kind != withTLS && kind != guest && required:
		return 0, errPlain
	case kind != withTLS && kind != guest:
	case secure == nil:
		return 0, errNoCert
	case kind == guest && !s.cfg.Guests:
		return 0, errNoGuests
	case kind == guest:
		kind, p.guest = oneStream, true
		err = s.shakeHands(p, secure)
	default:
		if err = s.shakeHands(p, secure); err == nil {
			kind, err = readByte(p.conn)
		}
	}
	_ = p.conn.SetDeadline(time.Time{})
	return kind, err
}

func readByte(r io.Reader) (byte, error) {
	var b [1]byte
	_, err := io.ReadFull(r, b[:])
	return b[0], err
}

// shakeHands begins TLS, and finds out who the agent is.
func (s *Server) shakeHands(p *peer, secure *tls.Config) error {
	secure = secure.Clone()
	secure.GetConfigForClient = nil // that would let Concord's guests in without a certificate
	if p.guest {
		secure.ClientAuth = tls.NoClientCert
	}
	c := tls.Server(p.conn, secure)
	if err := c.Handshake(); err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	state := c.ConnectionState()
	state.ServerName = "" // no gateway routes by it, because this connection has not begun with TLS
	who, err := s.cfg.Certs.Identify(transport.RPC, state)
	p.conn, p.node = c, who.Node
	return err
}

func (s *Server) serve(p *peer, kind byte) error {
	switch {
	case kind == manyStreams:
		return s.serveStreams(p)
	case kind == oneStream && p.guest:
		return s.serveStream(p, p.memory.Metered(&watched{p.conn, s.patience, s.patience}, admission.AllBytes))
	case kind == oneStream:
		idle := s.cfg.Relay.Config().MaxWait + silence
		return s.serveStream(p, p.memory.Metered(&watched{p.conn, idle, s.patience}, admission.AllBytes))
	case kind == snapshot:
		return s.serveSnapshot(p)
	case kind == grpc && s.cfg.GRPC != nil:
		s.cfg.GRPC(p.conn)
		return nil
	}
	return fmt.Errorf("its first byte is %d, which Consul client agents do not send: is it a Consul server?",
		kind)
}

var errStreams = errors.New("it has too many concurrent calls")

// serveStreams serves the streams of a connection. If one breaks the rules, all end: yamux would keep what arrives for
// a stream that nobody reads.
func (s *Server) serveStreams(p *peer) error {
	cfg := yamux.DefaultConfig()
	cfg.EnableKeepAlive, cfg.LogOutput = false, io.Discard
	cfg.ConnectionWriteTimeout, cfg.StreamCloseTimeout = s.patience, s.patience
	metered := p.memory.Metered(&watched{p.conn, silence, s.patience}, new(payloads).count)
	session, err := yamux.Server(&framed{Conn: metered}, cfg)
	if err != nil {
		return err
	}
	defer session.Close()
	for {
		stream, err := session.AcceptStream()
		if err != nil {
			return nil // agents come and go
		}
		if own := session.NumStreams(); own > s.ownStreams || own > fairStreams && s.streams.Load() >= maxStreams {
			return errStreams
		}
		s.streams.Add(1)
		go func() {
			defer s.streams.Add(-1)
			if err := s.serveStream(p, stream); err != nil && !session.IsClosed() {
				s.refused(p, err)
				session.Close()
			}
		}()
	}
}
