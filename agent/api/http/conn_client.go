package httpapi

import (
	"time"

	"concord/agent/api/admission"
	"concord/agent/internal/hangup"
)

// This file shows a connection to the agent's limits. The unexported methods accept a nil connection.

func (c *conn) client() admission.Client {
	if c == nil {
		return nil
	}
	return c
}

// caller is for what is charged to the connection, and not to one request.
func (c *conn) caller() admission.Caller {
	if c == nil {
		return admission.Caller{}
	}
	return admission.Caller{Agent: c.of.agent, Address: c.host, Client: c}
}

// Pace implements admission.Client.
func (c *conn) Pace() admission.Pace { return c.paceAfter(0) }

// Throttles implements admission.Client.
func (c *conn) Throttles() bool { return !waitsForLink(c.Conn) }

// paceAfter is the pace if the write that is under way ends now, with n bytes.
func (c *conn) paceAfter(n int) (p admission.Pace) {
	if before := c.pace.Load(); before != nil {
		p = *before
	}
	return p.Add(c.lateFor(), n)
}

// setPace ignores a lag that is too short to matter, so that a usual response allocates nothing for it.
func (c *conn) setPace(p admission.Pace) {
	if p.Lag < time.Millisecond {
		c.pace.Store(nil)
		return
	}
	kept := p
	c.pace.Store(&kept)
}

// Disconnect implements admission.Client. net/http notices, and ends the request.
func (c *conn) Disconnect() {
	c.evict("agent.http: closed the connection of a slow client, because other requests need its memory")
}

// evict closes the connection for a budget. That is locked, so it must not wait for the log.
func (c *conn) evict(message string) {
	_ = c.Conn.Close()
	go c.of.log.Warn(message, "from", c.host)
}

// Queued implements admission.Client.
func (c *conn) Queued() (end func()) {
	resume := c.pauseDeadline()
	c.queued.Add(1)
	return func() {
		if hangup.Of(c.Conn) { // it must stay abandoned until net/http has closed it
			c.gone.Store(true)
		}
		c.queued.Add(-1)
		resume()
	}
}

// Gone implements admission.Client. If a body fills the socket, the client's FIN is stuck behind it, and only a write
// reveals that it has closed.
func (c *conn) Gone(unread time.Duration) bool {
	gone := hangup.Of(c.Conn) || c.ahead.probe(unread) != nil || hangup.Of(c.Conn)
	c.gone.Store(gone)
	return gone
}

// abandoned reports whether the connection has a queued write whose client has hung up.
func (c *conn) abandoned() bool { return c.queued.Load() > 0 && hangup.Of(c.Conn) || c.gone.Load() }

// pauseDeadline stops the clock of a client that has yet to send its body, while the server does not read.
func (c *conn) pauseDeadline() (resume func()) {
	if c == nil {
		return func() {}
	}
	since, begun := c.lateSince.Swap(0), clock()
	return func() {
		if since != 0 {
			c.lateSince.CompareAndSwap(0, since+int64(clock()-begun))
		}
	}
}

// startEncoding makes the rest of a large response wait for an encoder slot, until stopEncoding.
func (c *conn) startEncoding() {
	if c != nil && c.encoder.Load() == nil {
		c.ahead.take(0) // a write by another goroutine would give this one's slot back
		c.encoder.Store(c.of.limits.StartEncoding(c.caller()))
	}
}

func (c *conn) stopEncoding() {
	if c == nil {
		return
	}
	if e := c.encoder.Swap(nil); e != nil {
		e.Stop()
	}
}

// pauseEncoding gives back the slot, if the connection has one, before a wait for its client or for a server.
func (c *conn) pauseEncoding() (paused *admission.Encoder) {
	if c == nil {
		return nil
	}
	if paused = c.encoder.Swap(nil); paused != nil {
		paused.Pause()
	}
	return paused
}

func (c *conn) resumeEncoding(paused *admission.Encoder) {
	if paused != nil {
		paused.Resume()
		c.encoder.Store(paused)
	}
}
