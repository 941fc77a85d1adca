// Package stream is the transport over TCP, which the packages tcp and sockets offer. It imports no logging library.
//
// Each class and lane has a connection of its own, so a heartbeat never waits behind a large message. The sender of a
// message opens the connection, to the address where it believes its peer to be. The other side only receives over it,
// and answers requests. So a node cannot get messages for another one by claiming to be that one. After the
// introduction (hello.go) come frames: a length of four bytes and a payload.
package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"concord/internal/descriptors"
	"concord/internal/loglimit/quota"
	"concord/internal/sys/turnstile"
	"concord/transport"
	"concord/transport/network"
)

// Stats counts what happened since the start. tcp.Stats explains the fields.
type Stats struct {
	Sent, Received, Dropped  uint64
	SentBytes, ReceivedBytes uint64
	Malformed, Rejected      uint64
	Dials, Refused           uint64
	Stalls                   uint64
	Inbound, Conns           int
	Accepted                 uint64
}

type counters struct {
	sent, received, dropped, sentBytes, receivedBytes, malformed, rejected, dials, refused, stalls atomic.Uint64
}

// Transport is a transport.Transport over TCP.
type Transport struct {
	cfg     Config
	handler transport.Handler
	ln      net.Listener
	dialer  network.Dialer
	count   counters
	log     *quota.Log
	start   time.Time
	buffers sendBuffers
	renewed atomic.Int64    // when Renew was called last, as time since the start
	held    atomic.Int64    // bytes of memory that wait for others
	ctx     context.Context // ends when the transport is closed
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu      sync.Mutex
	peers   map[key]*peer
	conns   map[*conn]bool // all
	inbound map[uint64]*conn
	perIP   map[netip.Addr]map[*conn]bool // inbound
	lastID  uint64
	pinged  time.Time // when pingAll did so last
	closed  bool

	handshakes turnstile.Turnstile
	raftHosts  map[netip.Addr]bool // that this side has sent Raft messages to

	endpoints, aliases names // with Config.Endpoint: who has dialled this side, and under which other names

	part     *descriptors.Part // counts inbound
	maxPerIP int               // see SetMaxConnsPerIP
}

// key names a conversation.
type key struct {
	addr  transport.Addr
	class transport.Class
	lane  transport.Lane
	dc    string // of the address, if it is another one
}

// New returns a transport. It listens if it is configured to, but accepts nothing before Start.
func New(cfg Config) (*Transport, error) {
	cfg = cfg.WithDefaults()
	t := &Transport{cfg: cfg, peers: map[key]*peer{}, conns: map[*conn]bool{}, inbound: map[uint64]*conn{}, perIP: map[netip.Addr]map[*conn]bool{},
		log: quota.New(cfg.Log), start: time.Now(), buffers: systemSendBuffers(), maxPerIP: cfg.MaxConnsPerIP}
	t.handshakes, t.raftHosts = turnstile.New(handshakesAtOnce), map[netip.Addr]bool{}
	t.part = cfg.Descriptors.Part(cfg.MaxConns, t.shed)
	t.dialer = network.Dialer{Network: cfg.Network, Options: network.Options{KeepAlive: cfg.KeepAlive}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if cfg.Listen == "" {
		return t, nil
	}
	var err error
	if t.ln, err = network.Or(cfg.Network).Listen(cfg.Listen, t.dialer.Options); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	return t, nil
}

// Addr is where the transport listens, nil if it does not.
func (t *Transport) Addr() net.Addr {
	if t.ln == nil {
		return nil
	}
	return t.ln.Addr()
}

// Start begins to hand arriving messages to the handler.
func (t *Transport) Start(h transport.Handler) {
	t.handler = h
	if t.ln != nil {
		t.run(t.accept)
	}
}

// run starts a goroutine that Close waits for, unless the transport is closed.
func (t *Transport) run(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.wg.Go(f)
	}
}

// Close closes all connections, and waits until the handler gets nothing any more.
func (t *Transport) Close() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return nil
	}
	t.closed = true
	t.cancel()
	var err error
	if t.ln != nil {
		err = t.ln.Close()
	}
	for c := range t.conns {
		c.Close()
	}
	t.mu.Unlock()
	t.wg.Wait()
	return err
}

// Stats returns the counters.
func (t *Transport) Stats() Stats {
	c := &t.count
	t.mu.Lock()
	defer t.mu.Unlock()
	return Stats{Sent: c.sent.Load(), Received: c.received.Load(), Dropped: c.dropped.Load(),
		SentBytes: c.sentBytes.Load(), ReceivedBytes: c.receivedBytes.Load(), Malformed: c.malformed.Load(), Rejected: c.rejected.Load(),
		Dials: c.dials.Load(), Refused: c.refused.Load(), Stalls: c.stalls.Load(),
		Inbound: len(t.inbound), Conns: len(t.conns), Accepted: t.lastID}
}

// credentials are those in force now.
func (t *Transport) credentials() transport.Credentials {
	if t.cfg.Credentials == nil {
		return transport.Credentials{}
	}
	return t.cfg.Credentials()
}

// Send queues an envelope for its peer and returns at once. From then on the payload belongs to the transport.
func (t *Transport) Send(e transport.Envelope) {
	if e.Conn != 0 {
		e.Lane = transport.Ordinary
		t.Respond(e, nil)
		return
	}
	if len(e.Payload) > t.cfg.MaxFrame {
		t.tooLarge(e)
		return
	}
	for p := t.peer(t.keyOf(&e)); p != nil && !p.push(e.Payload); {
		p = t.peer(p.key) // it was retired meanwhile
	}
}

func (t *Transport) tooLarge(e transport.Envelope) {
	t.count.dropped.Add(1)
	t.log.Warn("transport: dropped a message that is too large", "bytes", len(e.Payload), "to", string(e.To))
}

// peer returns the conversation, which begins with the first message; nil if the transport is closed.
func (t *Transport) peer(k key) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[k]
	if p == nil && !t.closed {
		p = newPeer(t, k)
		t.peers[k] = p
		t.noteRaftHost(k)
		t.wg.Go(p.run)
	}
	return p
}

// accept takes the connections that others open.
func (t *Transport) accept() {
	for {
		nc, err := descriptors.Accept(t.ln, func(err error) {
			t.log.Warn("transport: failed to accept a connection", "error", err)
		})
		if err != nil {
			return
		}
		c := t.admit(nc)
		if c == nil {
			t.log.Warn("transport: refused a connection: too many are in use", "from", nc.RemoteAddr().String())
			continue
		}
		t.run(func() { t.serve(c) })
	}
}

// serve serves a connection that another side opened.
func (t *Transport) serve(c *conn) {
	defer t.drop(c)
	c.SetDeadline(time.Now().Add(t.cfg.HelloTimeout))
	h, err := t.meet(c)
	if h.foreign != nil {
		if err = t.handOver(c, h.foreign); err == nil {
			return
		}
	}
	if errors.Is(err, errPlain) {
		t.count.malformed.Add(1)
		t.log.Warn("agent.server.rpc: Non-TLS connection attempted with VerifyIncoming set", "conn",
			"from="+c.RemoteAddr().String())
		return
	}
	if err != nil {
		t.count.malformed.Add(1)
		t.log.Warn("transport: refused a connection", "from", c.RemoteAddr().String(), "error", err)
		if errors.As(err, new(errVersion)) {
			io.Copy(io.Discard, c) // until the deadline, because older releases come back at once, again and again
		}
		return
	}
	c.SetDeadline(time.Time{})
	if h.joiner != nil {
		t.cfg.Joiners(h.joiner)
		return
	}
	if h.guest {
		t.cfg.Guests(c, c.secure.Load().ConnectionState())
		return
	}
	c.parts = h.version >= withParts
	c.introduced.Store(true)
	if t.cfg.Endpoint {
		t.watchNames(c, &h)
	}
	if t.outdated(c) { // since it began
		t.askForAnother(c)
	}
	err = t.read(c, h.from, h.class, func() bool {
		if c.waiting.Load() > 0 {
			return false
		}
		t.goodbye(c, t.cfg.HelloTimeout)
		return true
	})
	if timedOut(err) && c.waiting.Load() > 0 {
		t.warnUnread(c)
	}
	if w, watches := t.handler.(transport.ConnWatcher); watches {
		t.run(func() {
			<-c.ended
			w.ConnClosed(h.from, h.class, c.id)
		})
	}
}

// read delivers the frames of a connection until it ends, and tells why it did.
func (t *Transport) read(c *conn, from transport.Addr, class transport.Class, idle func() bool) error {
	in := &patient{Conn: c, idle: t.cfg.IdleTimeout, frame: t.cfg.FrameTimeout, hold: func(n int) { t.hold(c, n) },
		renew: func() { t.renewal(c) }, parts: c.parts && c.id == 0,
		heavy: func() { c.heavyUntil.Store(t.now() + int64(heavyFor)) }}
	if c.id != 0 {
		in.idle = t.cfg.HelloTimeout // the side that connects speaks first
	}
	err := readFrames(in, bufferSize(class), t.cfg.MaxFrame, idle, func(payload []byte) {
		in.idle = t.cfg.IdleTimeout
		if c.got.Add(1) == 1 && c.id != 0 {
			t.preconnectResponses(c, from, class)
		}
		c.heard.Store(t.now())
		t.count.received.Add(1)
		t.count.receivedBytes.Add(uint64(len(payload)))
		t.handler.Deliver(transport.Envelope{From: from, To: t.cfg.Advertise, Conn: c.id, Class: class, Payload: payload,
			Sender: c.sender})
		if c.retired.Load() {
			t.finish(c, class)
		}
	})
	if errors.Is(err, errFrame) {
		t.count.malformed.Add(1)
		t.log.Warn("transport: closed a connection", "from", c.RemoteAddr().String(), "error", err)
	}
	return err
}
