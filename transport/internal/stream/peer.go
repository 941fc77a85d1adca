package stream

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"concord/internal/sys/socketerr"
	"concord/transport"
)

// peer is the sending half of a conversation. It has a bounded queue, and a goroutine that writes it to a connection
// that this side opened to the peer's address. What other nodes claim about themselves never changes where it writes.
type peer struct {
	t     *Transport
	key   key
	queue queue

	mu    sync.Mutex
	conn  *conn // to be written to
	busy  bool  // it is being written to
	wrote time.Time
	probe bool // the connection broke: find out whether the peer is there
	// stalled are connections that overtake has replaced, until the goroutine has stopped writing to them.
	stalled []*conn

	ping    atomic.Bool  // a ping is to be written
	early   atomic.Bool  // a connection is to be opened before the first message
	telling atomic.Int32 // events under way to the handler

	// Only the goroutine uses these.
	failures int
	retryAt  time.Time
	spareTo  time.Time // until then a side that awaits its certificate does not dial
	shareTo  time.Time // until then the lane takes the connection of another
}

func newPeer(t *Transport, k key) *peer { return &peer{t: t, key: k, queue: newQueue(&t.cfg)} }

// push queues a payload. It tells whether the peer can still be used.
func (p *peer) push(payload []byte) bool {
	switch p.queue.add(payload) {
	case closed:
		return false
	case noRoom:
		p.tell(transport.Unreachable, payload)
	case stillNone:
		p.t.count.dropped.Add(1)
	}
	return true
}

// maxTelling bounds the events about one peer that the handler has not taken yet. Further ones would only name more
// unsent payloads, and the handler then takes those for lost.
const maxTelling = 8

// tell sends the handler an event, with the payloads that were not sent. The sender may be the very loop that takes
// events, so another goroutine does it.
func (p *peer) tell(what transport.EventType, unsent ...[]byte) {
	p.t.count.dropped.Add(uint64(len(unsent))) // first, so that the handler finds them counted
	if p.telling.Add(1) > maxTelling {
		p.telling.Add(-1)
		return
	}
	p.t.run(func() {
		p.t.handler.PeerEvent(transport.Event{Type: what, Class: p.key.class, Peer: p.key.addr, Unsent: unsent})
		p.telling.Add(-1)
	})
}

// run is the peer's goroutine. It ends when nothing was sent for a while and no connection is open.
func (p *peer) run() {
	idle := time.NewTimer(p.t.cfg.IdleTimeout)
	defer idle.Stop()
	for {
		timeout := false
		select {
		case <-p.t.ctx.Done():
			return
		case <-p.queue.more:
		case <-idle.C:
			timeout = true
		}
		frames := p.queue.take()
		c, probe := p.begin()
		if probe && c == nil {
			c = p.findOut()
		}
		if early := p.early.Swap(false); len(frames) > 0 {
			p.flush(c, frames)
		} else if early && c == nil {
			c = p.connectEarly()
		}
		p.tend(c)
		p.end(len(frames) > 0)
		if p.queue.done(frames) { // the handler has heard only of the first loss, and may wait for later responses
			p.tell(transport.Unreachable)
		}
		if timeout && p.retire() {
			return
		}
		idle.Reset(p.t.cfg.IdleTimeout)
	}
}

// begin returns the connection, which stays open until end is called, and whether to find out whether the peer is
// there.
func (p *peer) begin() (*conn, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	probe := p.probe
	p.probe, p.busy = false, true
	return p.conn, probe
}

func (p *peer) end(wrote bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy = false
	if wrote {
		p.wrote = time.Now()
	}
}

// flush writes frames. Those that cannot be written are lost, and the handler hears of it.
func (p *peer) flush(c *conn, frames [][]byte) {
	if c == nil {
		c = p.open(slices.Clone(frames)) // the queue is used again
	} else if c.old.Load() || p.t.outdated(c) {
		c = p.replace(c)
	}
	if c == nil {
		return
	}
	p.makeRoom(c, frames)
	if p.t.write(c, frames) != nil {
		p.tell(transport.Unreachable) // its reader notices that it is closed, and opens another one
	}
}

// open opens a connection for sending, unless that failed so recently that it is no use to try.
func (p *peer) open(frames [][]byte) *conn {
	if len(frames) > 0 && time.Now().Before(p.shareTo) && p.share(frames) {
		return nil
	}
	if !p.detoured() && !p.t.dialable(p.key.addr) || time.Now().Before(p.retryAt) || p.spared() {
		p.tell(transport.Unreachable, frames...)
		return nil
	}
	return p.dial(frames)
}

// findOut dials because a connection broke. Perhaps the peer's process has ended, and dialling shows that at once. So
// followers notice a killed leader within a millisecond. If the process is there, messages under way may still be lost.
func (p *peer) findOut() *conn {
	c := p.open(nil)
	if c != nil {
		p.tell(transport.Unreachable)
	}
	return c
}

// dial opens a connection for frames. If that fails it returns nil, and tells the handler.
func (p *peer) dial(frames [][]byte) *conn {
	c, err := p.connect(versionOf(p.key.class))
	if errors.Is(err, errEnded) {
		return nil
	}
	if err != nil && len(frames) > 0 && turnedAway(err) && p.share(frames) {
		p.shareTo = time.Now().Add(shareFor)
		return nil
	}
	if err != nil {
		p.failed(err, frames)
		return nil
	}
	p.failures, p.retryAt = 0, time.Time{}
	p.use(c, nil)
	p.preconnectEntries()
	return c
}

// use lets a new connection take the place of the present one, if there is any.
func (p *peer) use(c, old *conn) {
	p.mu.Lock()
	if p.conn != nil && p.conn != old { // overtake was quicker
		p.stalled = append(p.stalled, p.conn)
	}
	p.conn, p.wrote = c, time.Now()
	p.mu.Unlock()
	p.t.run(func() { p.read(c) })
}

var errEnded = errors.New("this transport is closed")

// connect opens a connection and introduces this side, in a version of the protocol or an older one. The error is
// errEnded if the transport is closed.
func (p *peer) connect(version byte) (*conn, error) {
	if p.detoured() {
		return p.connectAround(version)
	}
	return p.connectAt(string(p.key.addr), "", "", version)
}

// detoured tells whether the peer is behind gateways. Its address is then never dialled, and may be any label.
func (p *peer) detoured() bool { return p.key.dc != "" && p.t.cfg.Detours != nil }

// connectAt dials the peer itself, or a gateway. sni is what the gateway knows the peer by, and name is for the hello.
func (p *peer) connectAt(address, sni, name string, version byte) (*conn, error) {
	p.t.count.dials.Add(1)
	ctx, cancel := context.WithTimeout(p.t.ctx, p.t.cfg.DialTimeout)
	defer cancel()
	nc, err := p.t.dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := p.t.keep(nc)
	if c == nil {
		return nil, errEnded
	}
	p.t.tune(nc, unsentMessages)
	h := hello{version: version, class: p.key.class, from: p.t.cfg.Advertise, to: cmp.Or(transport.Addr(name), p.key.addr)}
	h.exact = p.t.endpoints.has(h.to)
	if err = p.t.encrypt(c, p.key.dc, sni); err == nil {
		err = introduce(c, h, p.t.credentials(), p.t.cfg.HelloTimeout)
	}
	if err != nil {
		p.t.drop(c)
		if older, ok := inCommon(version, err); ok {
			return p.connectAt(address, sni, name, older)
		}
		if errors.Is(err, errTLS) {
			p.t.cfg.TLS.Doubt()
		}
		if p.t.ctx.Err() == nil && name == "" { // another gateway may lead there
			p.t.log.Warn("transport: cannot connect to a peer", "to", string(p.key.addr), "error", err)
		}
		return nil, err
	}
	c.parts = version >= withParts
	return c, nil
}

// minBackoff is the pause after the first failed attempt; it doubles with each.
const minBackoff = 10 * time.Millisecond

// spareFor bounds the pause after a peer has refused a side that awaits its certificate. The next handshake would cost
// the peer a signature, and fail as well.
const spareFor = time.Minute

// spared tells whether that pause lasts. The certificate ends it at once.
func (p *peer) spared() bool {
	awaits := p.t.cfg.AwaitsCertificate
	return awaits != nil && time.Now().Before(p.spareTo) && awaits()
}

func (p *peer) failed(err error, unsent [][]byte) {
	if isAlert(err) {
		p.spareTo = time.Now().Add(spareFor/2 + rand.N(spareFor/2))
	}
	pause := min(minBackoff<<min(p.failures, 20), p.t.cfg.BackoffMax)
	p.failures++
	p.retryAt = time.Now().Add(pause/2 + rand.N(pause/2+1)) // not all peers at once
	if socketerr.Is(err, syscall.ECONNREFUSED) {
		p.t.count.refused.Add(1)
		p.tell(transport.Refused, unsent...)
		return
	}
	p.tell(transport.Unreachable, unsent...)
}

// read delivers what comes over the connection until it ends. If the end was not planned, it has the peer checked.
func (p *peer) read(c *conn) {
	ctx, stop := context.WithCancel(p.t.ctx)
	defer stop()
	p.t.run(func() { p.watchProgress(ctx, c) })
	if c.gateway != "" {
		p.t.run(func() { p.watch(ctx, c) })
	}
	err := p.t.read(c, p.key.addr, p.key.class, func() bool { return p.idle(c) })
	p.t.drop(c)
	meant := errors.Is(err, errIdle) || errors.Is(err, errGoodbye)
	p.mu.Lock()
	if slices.Contains(p.stalled, c) {
		c.retired.Store(true)
	}
	if p.conn == c {
		p.conn, p.probe = nil, !meant
		p.queue.signal()
	}
	p.mu.Unlock()
	if (meant || c.retired.Load()) && p.unanswered(c) || p.lostMessages(c, err) {
		p.tell(transport.Unreachable)
	}
}

// unanswered tells whether a request that was sent over the connection has no answer yet.
func (p *peer) unanswered(c *conn) bool {
	return p.key.class == transport.RPC && c.sent.Load() > c.got.Load()
}

// idle tells whether the connection may be closed because it was silent. If so, this side writes to it no more.
func (p *peer) idle(c *conn) bool {
	if c.retired.Load() {
		return !p.unanswered(c)
	}
	p.mu.Lock()
	if p.busy || time.Since(p.wrote) < p.t.cfg.IdleTimeout || p.unanswered(c) {
		p.mu.Unlock()
		return false
	}
	if p.conn == c {
		p.conn = nil
	}
	p.mu.Unlock()
	p.t.goodbye(c, p.t.cfg.HelloTimeout)
	return true
}

// retire forgets a peer that nobody talks to.
func (p *peer) retire() bool {
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != nil || p.probe || !p.queue.closeEmpty() {
		return false
	}
	delete(p.t.peers, p.key)
	return true
}

// write writes frames to a connection, or closes it.
func (t *Transport) write(c *conn, frames [][]byte) error {
	c.sent.Add(int64(len(frames)))
	c.markUsed()
	if err := writeFrames(c, frames, t.cfg.WriteTimeout); err != nil {
		t.count.dropped.Add(uint64(len(frames)))
		c.Close()
		return err
	}
	t.count.sent.Add(uint64(len(frames)))
	t.count.sentBytes.Add(uint64(payloadBytes(frames)))
	return nil
}

// dialable tells whether an address is a real one, and not a label.
func (t *Transport) dialable(a transport.Addr) bool {
	_, err := netip.ParseAddrPort(string(a))
	return err == nil || t.cfg.Endpoint
}
