package stream

import (
	"net/netip"

	"concord/transport"
)

// When a server starts, all its agents connect at once, and each handshake takes processor time. So new connections
// pass a turnstile. They are accepted first: otherwise those of Raft would wait behind them in the listener's backlog.

const (
	// handshakesAtOnce is the width of the turnstile, for each processor.
	handshakesAtOnce = 2
	// maxRaftHosts bounds Transport.raftHosts, because peers decide how many addresses they claim.
	maxRaftHosts = 256
)

// noteRaftHost lets the host of a Raft peer skip the turnstile. t.mu is held.
func (t *Transport) noteRaftHost(k key) {
	if k.class != transport.Raft {
		return
	}
	if at, err := netip.ParseAddrPort(string(k.addr)); err == nil {
		if len(t.raftHosts) >= maxRaftHosts {
			clear(t.raftHosts)
		}
		t.raftHosts[at.Addr().Unmap()] = true
	}
}

// awaitTurn returns when the handshake of a connection may begin. If that is after its deadline, it costs nothing.
func (t *Transport) awaitTurn(c *conn) {
	t.mu.Lock()
	urgent := t.raftHosts[c.from]
	t.mu.Unlock()
	if !urgent {
		t.handshakes.Pass()
	}
}
