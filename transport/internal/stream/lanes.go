package stream

import (
	"errors"
	"syscall"
	"time"

	"concord/internal/sys/socketerr"
	"concord/transport"
)

// Each lane has a connection of its own. The other side does not know of lanes, so they work with all releases.

const (
	// heavyFrame is the size in bytes above which a response holds up others. A connection counts as busy with such
	// ones for heavyFor.
	heavyFrame = 32 << 10
	heavyFor   = time.Minute
	// shareFor is how long a lane shares the connection of another after the peer had no room for its own.
	shareFor = 30 * time.Second
)

// keyOf names the connection for an envelope. A server has RPC connections from thousands of agents, so an urgent
// request gets one of its own only beside large responses.
func (t *Transport) keyOf(e *transport.Envelope) key {
	k := key{addr: e.To, class: e.Class, dc: e.Datacenter}
	if e.Class == transport.RPC && e.Lane == transport.Urgent {
		if _, c := t.connected(k); c == nil || t.now() >= c.heavyUntil.Load() {
			return k
		}
	}
	k.lane = e.Lane
	return k
}

// connected returns a conversation and its connection; nil if it has none.
func (t *Transport) connected(k key) (*peer, *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[k]
	if p == nil {
		return nil, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p, p.conn
}

// turnedAway tells whether the peer closed a new connection without a word, as it does at its limit of connections.
func turnedAway(err error) bool {
	return errors.Is(err, errNoAnswer) && !timedOut(err) || socketerr.Is(err, syscall.ECONNRESET) ||
		socketerr.Is(err, syscall.EPIPE)
}

// share queues frames in another lane to the same peer. It tells whether there is one with a connection.
func (p *peer) share(frames [][]byte) bool {
	k := p.key
	for k.lane = range transport.Bulk + 1 {
		other, c := p.t.connected(k)
		if other == p || c == nil {
			continue
		}
		for _, f := range frames {
			if !other.push(f) {
				p.tell(transport.Unreachable, f)
			}
		}
		return true
	}
	return false
}
