package dnsapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"concord/agent/internal/telemetry"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/internal/sys/socketerr"
	"concord/transport/network"
)

const (
	// maxQueries bounds the queries under way. Further ones fail at once, so that the client asks another server.
	maxQueries = 4096
	// connsPerClient is how many connections one address may have.
	connsPerClient = 256
	// idleTimeout is when an idle connection ends.
	idleTimeout = 20 * time.Second
)

// Server answers DNS queries over UDP and TCP.
type Server struct {
	cfg       atomic.Pointer[Config]
	backend   Backend
	log       hclog.Logger
	strangers *loglimit.Log // for lines that clients can cause
	kinds     map[string]func(*query, []string)
	servers   []*dns.Server

	deadlines  atomic.Pointer[deadline]
	running    atomic.Int64
	recursions chan struct{}
	asking     singleflight.Group
	workers    *workers // for datagrams
	recent     recent   // answers to them
}

// New returns a server that does not listen yet.
func New(cfg Config, backend Backend, log hclog.Logger) *Server {
	cfg = cfg.WithDefaults()
	s := &Server{backend: backend, log: log, strangers: loglimit.New(log), kinds: kinds(),
		recursions: make(chan struct{}, cfg.MaxRecursions), workers: newWorkers()}
	s.cfg.Store(&cfg)
	return s
}

// Reload has further questions answered as cfg says. MaxConns and MaxRecursions stay as they are. For a second, equal
// questions may get the answers of before.
func (s *Server) Reload(cfg Config) {
	cfg = cfg.WithDefaults()
	s.cfg.Store(&cfg)
}

// Config is the configuration in force.
func (s *Server) Config() Config { return *s.cfg.Load() }

// portDraws bounds the search for a port that is free for both TCP and UDP.
const portDraws = 20

// listenBoth opens TCP and UDP at one port. For port 0 the system chooses one that is free for TCP, and knows nothing
// of UDP.
func listenBoth(n network.Network, addr string) (net.Listener, network.PacketConn, error) {
	for draw := 1; ; draw++ {
		l, err := n.Listen(addr, network.Options{})
		if err != nil {
			return nil, nil, err
		}
		p, err := n.ListenPacket(l.Addr().String())
		if err == nil {
			return l, p, nil
		}
		err = errors.Join(err, l.Close())
		if !strings.HasSuffix(addr, ":0") || !socketerr.Is(err, syscall.EADDRINUSE) || draw == portDraws {
			return nil, nil, err
		}
	}
}

// Listen opens UDP and TCP sockets at the address and begins to answer.
func (s *Server) Listen(addr string) error {
	l, p, err := listenBoth(network.Or(s.cfg.Load().Network), addr)
	if err != nil {
		return err
	}
	bounded := descriptors.Bounded(l, s.cfg.Load().Descriptors, s.cfg.Load().MaxConns, connsPerClient, s.notAccepted)
	for _, d := range []*dns.Server{{Listener: bounded, Handler: s}, {PacketConn: forLibrary(p), Handler: s}} {
		d.ReadTimeout, d.UDPSize = 10*time.Second, dns.DefaultMsgSize
		d.IdleTimeout = func() time.Duration { return idleTimeout }
		d.MaxTCPQueries = 1024
		d.DecorateReader = func(r dns.Reader) dns.Reader {
			return &datagrams{Reader: r, s: s, buffer: make([]byte, dns.DefaultMsgSize)}
		}
		started := make(chan struct{})
		d.NotifyStartedFunc = func() { close(started) }
		s.servers = append(s.servers, d)
		go func() {
			if err := d.ActivateAndServe(); err != nil {
				s.log.Error("dns: the server stopped", "address", addr, "error", err)
			}
		}()
		<-started
	}
	return nil
}

func (s *Server) notAccepted(err error) {
	s.strangers.Warn("dns: failed to accept a connection", "error", err)
}

// Addr is where the server listens.
func (s *Server) Addr() net.Addr { return s.servers[0].Listener.Addr() }

// Close stops answering, and waits for the answers under way.
func (s *Server) Close(ctx context.Context) error {
	s.workers.close()
	var errs []error
	for _, d := range s.servers {
		errs = append(errs, d.ShutdownContext(ctx))
	}
	return errors.Join(errs...)
}

var (
	staleAnswers = telemetry.NewCounter("dns.stale_queries",
		"DNS responses from servers that had no contact with the leader for 5 s.")
	nameQueries    = telemetry.NewTimer("dns.domain_query", "Time to serve DNS queries, except for PTR records.")
	addressQueries = telemetry.NewTimer("dns.ptr_query", "Time to serve DNS queries for PTR records.")
)

// ServeDNS answers one query.
func (s *Server) ServeDNS(w dns.ResponseWriter, req *dns.Msg) {
	if _, datagram := w.LocalAddr().(*net.UDPAddr); datagram {
		s.workers.run(func() { s.serve(w, req) })
		return
	}
	s.serve(w, req)
}

func (s *Server) serve(w dns.ResponseWriter, req *dns.Msg) {
	begun, took := time.Now(), nameQueries
	if len(req.Question) > 0 && req.Question[0].Qtype == dns.TypePTR {
		took = addressQueries
	}
	defer took.Since(telemetry.Now())
	client, _, _ := net.SplitHostPort(w.RemoteAddr().String())
	q := s.query(s.backend, req, client, w.LocalAddr().Network() == "tcp")
	data, err := q.respond()
	if q.reads == 0 && q.cfg.Unread != nil {
		q.cfg.Unread(q.origin())
	}
	if err == nil {
		if !q.tcp {
			s.remember(q, data)
		}
		_, err = w.Write(data)
	}
	if err != nil {
		s.log.Debug("dns: failed to respond", "client", w.RemoteAddr().String(), "error", err)
	}
	if s.log.IsDebug() && len(req.Question) > 0 {
		asked := req.Question[0]
		s.log.Debug("agent.dns: request served from client", "name", asked.Name, "type", dns.Type(asked.Qtype).String(),
			"class", dns.Class(asked.Qclass).String(), "latency", time.Since(begun).String(), "client", w.RemoteAddr().String(),
			"client_network", w.RemoteAddr().Network())
	}
}

const panicked = "dns: panic in a handler: please report this bug"

// errNoQuestion refuses what is no DNS message.
var errNoQuestion = errors.New("not a DNS message")

// Answer answers a message that came another way, with what a backend knows.
func (s *Server) Answer(from Backend, question []byte, client string, tcp bool) ([]byte, error) {
	req := new(dns.Msg)
	if err := req.Unpack(question); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoQuestion, err)
	}
	return s.query(from, req, client, tcp).respond()
}

// query returns a query that has no answer yet.
func (s *Server) query(from Backend, req *dns.Msg, client string, tcp bool) *query {
	m := new(dns.Msg).SetReply(req)
	cfg := s.cfg.Load()
	m.Compress, m.RecursionAvailable = !cfg.DisableCompression, len(cfg.Recursors) > 0
	q := &query{s: s, cfg: cfg, backend: from, req: req, m: m, client: client, tcp: tcp, left: maxLinks}
	q.links = &q.left
	return q
}

// respond returns the answer in wire format.
func (q *query) respond() (data []byte, err error) {
	s, m, req := q.s, q.m, q.req
	defer func() {
		if why := recover(); why != nil {
			s.strangers.Panicked(panicked, why, "name", q.name)
			q.source = nil // so that remember does not cache the failure
			data, err = new(dns.Msg).SetRcode(req, dns.RcodeServerFailure).Pack()
		}
	}()
	defer s.running.Add(-1)
	switch {
	case s.running.Add(1) > maxQueries:
		q.m.Rcode = dns.RcodeServerFailure
	case req.Opcode != dns.OpcodeQuery:
		q.m.Rcode = dns.RcodeNotImplemented
	case len(req.Question) != 1:
		q.m.Rcode = dns.RcodeFormatError
	case req.Question[0].Qclass != dns.ClassINET && req.Question[0].Qclass != dns.ClassANY:
		q.m.Rcode = dns.RcodeRefused
	case q.refusedOptions() != dns.RcodeSuccess:
		q.m.Rcode = q.refusedOptions()
	case req.Question[0].Qtype == dns.TypeAXFR || req.Question[0].Qtype == dns.TypeIXFR:
		q.m.Rcode = dns.RcodeRefused // no zone is transferred, and none is fetched from a recursor (RFC 5936)
	default:
		q.asked, q.kind = req.Question[0].Name, req.Question[0].Qtype
		q.name = strings.ToLower(q.asked)
		q.findWithStore()
	}
	if m.Rcode == dns.RcodeServerFailure {
		q.answer, q.beside, q.ends, q.notes = nil, nil, nil, nil // half an answer is none
	}
	data, err = q.encode()
	if err != nil { // a record that DNS cannot carry
		s.strangers.Warn("dns: failed to write a response", "name", q.name, "error", err)
		return new(dns.Msg).SetRcode(req, dns.RcodeServerFailure).Pack()
	}
	return data, nil
}

// deadline is a context that many reads share.
type deadline struct {
	context.Context
	since time.Time
}

// deadline returns a context that ends when a read has taken too long, or up to a second later.
func (s *Server) deadline() context.Context {
	now := time.Now()
	if d := s.deadlines.Load(); d != nil && now.Sub(d.since) < time.Second {
		return d
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.Load().QueryTimeout+time.Second)
	context.AfterFunc(ctx, cancel)
	d := &deadline{ctx, now}
	s.deadlines.Store(d)
	return d
}
