package consulagents

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// First bytes of Consul's protocols.
const (
	// At the server port: TLS, TLS without a client's certificate, and the highest of all.
	rpcTLS, rpcEnroll, lastRPC = 3, 7, 9
	// At the port of gossip: the highest type of a message, and a label before it.
	lastGossip, gossipLabel = 13, 244
)

// IsGossip tells whether a message that begins with a byte is Consul's gossip.
func IsGossip(first byte) bool { return first <= lastGossip || first == gossipLabel }

// IsRPC is the same for a connection to the server port.
func IsRPC(first byte) bool { return first <= lastRPC }

// ServerConn serves a connection to the server port. It returns false if that is not in Consul's protocol.
func (s *Switch) ServerConn(c net.Conn, first byte) bool {
	if !IsRPC(first) {
		return false
	}
	if on := s.knock(c.RemoteAddr()); on != nil && s.admits(on, c.RemoteAddr(), first) {
		defer context.AfterFunc(on.ctx, func() { c.Close() })()
		on.calls.Serve(c)
	}
	return true
}

// admits tells whether a caller may speak at the server port. Consul's agents cannot prove the gossip key there. So
// without the key consul_agents they must be members, or go on to show a certificate, or to ask for one.
func (s *Switch) admits(on *service, from net.Addr, first byte) bool {
	if err := on.pool.Refusal(); err != nil {
		s.log.Warn("agent: refused a Consul agent", "from", from.String(), "error", err)
		return false
	}
	_, certified := s.agent.Certs().Incoming()
	if s.agent.Wanted() != nil || first == rpcTLS && certified || first == rpcEnroll && s.agent.Enrolls() {
		return true
	}
	if tcp, ok := from.(*net.TCPAddr); ok && on.pool.Knows(tcp.AddrPort().Addr().Unmap()) {
		return true
	}
	s.log.Warn("agent: refused a Consul RPC connection from an address that is not a member's: "+
		"to accept any address, set consul_agents = true", "from", from.String())
	return false
}

// GossipConn is the same for the port of gossip.
func (s *Switch) GossipConn(c net.Conn, first byte) bool {
	if !IsGossip(first) {
		return false
	}
	if on := s.knock(c.RemoteAddr()); on != nil {
		on.pool.Stream(c)
	}
	return true
}

// Datagram is the same for a datagram.
func (s *Switch) Datagram(p []byte, from netip.AddrPort) bool {
	if !IsGossip(p[0]) {
		return false
	}
	if on := s.knock(net.UDPAddrFromAddrPort(from)); on != nil {
		on.pool.Packet(p, from)
	}
	return true
}

// knock returns the service. If it is off, the operator hears why an agent gets no answer.
func (s *Switch) knock(from net.Addr) *service {
	on := s.on.Load()
	if on != nil || s.agent.Loading() || s.looks.Load() > 0 { // the agent will try again, and may then be served
		return on
	}
	s.log.Warn("agent: refused what looks like a Consul agent: to serve Consul agents, restore Consul's snapshot and "+
		"leave consul_agents unset, or set it to true if you have no snapshot", "from", from.String())
	if now, last := time.Now(), s.knocked.Load(); now.Sub(time.Unix(last, 0)) > idleTime &&
		s.knocked.CompareAndSwap(last, now.Unix()) {
		s.look() // the data directory may be a copy without the addresses
	}
	return nil
}
