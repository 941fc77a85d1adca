package stream

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"concord/transport"
)

// Renew replaces all connections, because what they have to prove has changed. No message is lost.
//
// The side that dialled opens another connection with its next message. The old one ends with the last answer. So this
// side asks others to replace the connections that they opened. After RenewTimeout it closes those that are left.
func (t *Transport) Renew() {
	began := t.now()
	t.renewed.Store(began)
	for _, c := range t.olderThan(began) {
		c.closes.CompareAndSwap(0, began+int64(t.cfg.RenewTimeout))
		if c.introduced.Load() {
			t.askForAnother(c)
		}
	}
	t.run(func() {
		select {
		case <-t.ctx.Done():
		case <-time.After(t.cfg.RenewTimeout):
			for _, c := range t.olderThan(began) {
				c.Close()
			}
		}
	})
}

// Lasting tells whether connections with a peer are in use (empty: with anybody), and how long it is until a Renew at
// either side closes the first of them; 0: none does. Those that the peer has opened are known by its host.
func (t *Transport) Lasting(with transport.Addr) (open bool, left time.Duration) {
	at, _ := netip.ParseAddrPort(string(with)) // no connection has the zero address
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		theirs := with == "" || c.id != 0 && c.from == at.Addr() || c.id == 0 && c.RemoteAddr().String() == string(with)
		if !theirs || c.retired.Load() || c.sent.Load()+c.got.Load() == 0 {
			continue
		}
		open = true
		if d := time.Duration(c.closes.Load() - t.now()); d > 0 && (left == 0 || d < left) {
			left = d
		}
	}
	return open, left
}

const (
	// renewGrace is how long messages may be under way that were sent before a peer heard of a Renew.
	renewGrace = 3 * time.Second
	// holdoutFor is how long a message over an old connection counts. The peer may have been repaired since.
	holdoutFor = 15 * time.Second
)

// Holdouts are the hosts that still send over connections from before the last Renew. A peer does so only after it has
// failed to open another one. Unlike a failed handshake, that cannot come from a stranger. Consul's agents do not count,
// because nobody asks them for another connection.
func (t *Transport) Holdouts() (hosts []netip.Addr) {
	renewed := t.renewed.Load()
	since := max(renewed+int64(renewGrace), t.now()-int64(holdoutFor))
	for _, c := range t.olderThan(renewed) {
		if c.introduced.Load() && c.heard.Load() > since {
			hosts = append(hosts, c.from)
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}

// olderThan are the connections that others opened before a time.
func (t *Transport) olderThan(at int64) (out []*conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.inbound {
		if c.opened < at {
			out = append(out, c)
		}
	}
	return out
}

// outdated tells whether a connection is from before the last Renew.
func (t *Transport) outdated(c *conn) bool { return c.opened < t.renewed.Load() }

// askForAnother asks the side that dialled to replace a connection.
func (t *Transport) askForAnother(c *conn) {
	c.asks.Store(true)
	c.answers.signal()
	c.writer.Do(func() { t.run(func() { t.writeAnswers(c) }) })
}

// renewal hears that the other side asks for another connection. Only the side that dialled can open one.
func (t *Transport) renewal(c *conn) {
	if c.id == 0 { // the other side is taken to have the same timeout
		c.closes.CompareAndSwap(0, t.now()+int64(t.cfg.RenewTimeout))
	}
	if c.id == 0 && !c.old.Swap(true) && t.cfg.TLS != nil {
		t.cfg.TLS.Doubt()
	}
}

// replace opens another connection in place of an old one. If that fails, the old one is still good, unless it
// has turned out to lead to another endpoint.
func (p *peer) replace(old *conn) *conn {
	if time.Now().Before(p.retryAt) {
		return old
	}
	began := time.Now()
	c, err := p.connect(versionOf(p.key.class))
	if err != nil {
		p.retryAt = time.Now().Add(p.t.cfg.BackoffMax)
		if p.t.cfg.Endpoint && errors.Is(err, errAddress) {
			old.Close()
		} else if p.t.cfg.Endpoint { // messages wait during each try, so tries get a tenth of the time at most
			old.old.Store(false)
			time.AfterFunc(10*time.Since(began), func() { old.old.Store(true) })
		}
		return old
	}
	p.use(c, old)
	old.retired.Store(true)
	p.t.finish(old, p.key.class)
	if p.t.cfg.Endpoint && !p.unanswered(old) { // to keep the order: the other side closes it when it has read all
		select {
		case <-old.ended:
		case <-time.After(p.t.cfg.HelloTimeout):
		}
	}
	return c
}

// finish ends a connection that another one has replaced, unless an answer is still to come.
func (t *Transport) finish(c *conn, class transport.Class) {
	if class == transport.RPC && c.sent.Load() > c.got.Load() {
		return
	}
	t.goodbye(c, t.cfg.HelloTimeout) // the other side then closes it
}
