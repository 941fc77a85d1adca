package stream

import (
	"context"
	"encoding/binary"
	"syscall"
	"time"

	"concord/internal/sys/socketerr"
	"concord/transport"
)

// A connection stalls when a NAT forgets it, or when TCP has lost a few segments in a row and backs off. Silence alone
// does not tell that from a slow link. So the side that dialled opens another connection. If the old one is still
// silent after that handshake, new messages take the new one. The old one stays open, and what it carries may still
// arrive. Only AckTimeout gives it up.

// watchProgress replaces a connection if it stalls. It also pings a silent one on which a request waits. The system's
// keepalive would take four times as long to find that one dead, and gives it up after a single lost probe.
func (p *peer) watchProgress(ctx context.Context, c *conn) {
	var silence <-chan time.Time
	for !c.retired.Load() {
		if p.key.class == transport.RPC && p.t.cfg.KeepAlive > 0 {
			silence = time.After(p.t.cfg.KeepAlive / 2)
		}
		select {
		case <-ctx.Done():
			return
		case <-silence:
			if p.unanswered(c) {
				p.sendPing()
			}
		case <-c.used:
			if p.race(ctx, c) {
				return
			}
		}
	}
}

func (p *peer) sendPing() {
	p.ping.Store(true)
	p.queue.signal()
}

// race watches a connection until all its data is acknowledged. It tells whether it has replaced the connection.
func (p *peer) race(ctx context.Context, c *conn) bool {
	const samples = 2 // in a StallTimeout
	tick := time.NewTicker(p.t.cfg.StallTimeout / samples)
	defer tick.Stop()
	var seen uint64
	for silent := -1; ; {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		segments, unacked := progress(c.Conn)
		switch {
		case !unacked || c.retired.Load():
			return false
		case silent < 0 || segments != seen:
			seen, silent = segments, 0
		default:
			if silent++; silent >= samples && p.overtake(c, seen) {
				return true
			}
		}
	}
}

// overtake opens another connection, and uses it if the old one has received nothing meanwhile.
func (p *peer) overtake(old *conn, seen uint64) bool {
	c, err := p.connect(versionOf(p.key.class))
	if err != nil {
		return false
	}
	segments, _ := progress(old.Conn)
	p.mu.Lock()
	wins := p.conn == old && segments == seen
	if wins {
		p.conn, p.wrote, p.stalled = c, time.Now(), append(p.stalled, old)
	}
	p.mu.Unlock()
	if !wins {
		p.t.goodbye(c, p.t.cfg.HelloTimeout)
		p.t.drop(c)
		return false
	}
	p.t.run(func() { p.read(c) })
	p.t.count.stalls.Add(1)
	p.t.log.Debug("transport: replaced a stalled connection", "to", string(p.key.addr))
	p.queue.signal()
	p.t.pingAll()
	return true
}

// pingAll sends something over each connection that this side opened. A NAT that forgot one has often forgotten all.
// They are then replaced at the same time, and not one after the other as each is needed.
func (t *Transport) pingAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.pinged) < t.cfg.AckTimeout/2 {
		return
	}
	t.pinged = time.Now()
	for _, p := range t.peers {
		p.sendPing()
	}
}

// tend does the writing for overtake and pingAll, because only the peer's goroutine knows where a frame ends.
func (p *peer) tend(c *conn) {
	p.mu.Lock()
	stalled := p.stalled
	p.stalled = nil
	p.mu.Unlock()
	for _, old := range stalled {
		old.retired.Store(true)
		p.t.run(func() { p.t.finish(old, p.key.class) }) // it may not take even that
	}
	if p.ping.Swap(false) && c != nil && !c.retired.Load() {
		c.markUsed()
		// The side that accepted ignores a renewal, in all releases.
		if writeAll(c, binary.BigEndian.AppendUint32(nil, renewal), p.t.cfg.WriteTimeout) != nil {
			c.Close()
		}
	}
}

// markUsed wakes watchProgress.
func (c *conn) markUsed() {
	select {
	case c.used <- struct{}{}:
	default:
	}
}

// lostMessages tells whether the handler has to hear that a replaced connection has broken. Requests are counted
// instead (unanswered), and urgent messages are out of date by now.
func (p *peer) lostMessages(c *conn, err error) bool {
	return c.retired.Load() && p.key.class != transport.RPC && p.key.lane != transport.Urgent &&
		(timedOut(err) || socketerr.Is(err, syscall.ECONNRESET))
}
