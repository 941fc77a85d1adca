// Package tcp is the transport for streams: Raft, RPC and the large messages of gossip.
//
// Each class and lane has a connection of its own, so a heartbeat never waits behind a large message. The sender of a
// message opens the connection, to the address where it believes its peer to be. The other side only receives over that
// connection, and responds to requests. So a node cannot get another node's messages by claiming to be that node. A
// connection begins with a hello, a handshake that names and authenticates the sender. Frames follow, each with a
// length of four bytes and a payload.
//
// Most programs want package sockets, which adds datagrams, and does not import hclog.
package tcp

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"concord/transport"
	"concord/transport/internal/stream"
	"concord/transport/network"
)

// Stats counts what happened since the start.
type Stats struct {
	// Sent and Received count frames. Dropped counts the frames that could not be sent.
	Sent, Received, Dropped  uint64
	SentBytes, ReceivedBytes uint64
	// Malformed counts the connections that were closed because of their contents, and Rejected the connections that
	// exceeded a limit.
	Malformed, Rejected uint64
	// Dials counts the attempts to open a connection, and Refused the attempts that found no process listening.
	Dials, Refused uint64
	// Stalls are connections that were replaced because they made no progress.
	Stalls uint64
	// Inbound is the number of open connections that peers have opened. Conns is the number of all open connections.
	Inbound, Conns int
	// Accepted counts all inbound connections that did not exceed a limit.
	Accepted uint64
}

// Transport is a transport.Transport over TCP.
type Transport struct{ inner *stream.Transport }

// New returns a transport. It listens if it is configured to, but accepts nothing before Start.
func New(cfg Config) (*Transport, error) {
	inner, err := stream.New(cfg.inner())
	if err != nil {
		return nil, err
	}
	return &Transport{inner}, nil
}

// Addr returns the address at which the transport listens, or nil if it does not listen.
func (t *Transport) Addr() net.Addr { return t.inner.Addr() }

// Start begins to hand arriving messages to the handler.
func (t *Transport) Start(h transport.Handler) { t.inner.Start(h) }

// Send queues an envelope for its peer and returns at once. From then on the payload belongs to the transport.
func (t *Transport) Send(e transport.Envelope) { t.inner.Send(e) }

// Respond is like Send, for a response. A response whose Lane is Urgent overtakes the queued responses.
//
// If done is not nil, the caller must bound the memory of its responses, and they do not count toward Config.MaxHeld.
// done is called once, when the response has been written or dropped, and open says whether the connection is still
// open. done must not block.
func (t *Transport) Respond(e transport.Envelope, done func(open bool)) { t.inner.Respond(e, done) }

// Probe returns these errors if the peer is running, but authentication fails. ErrSecret means that the two sides share
// no secret, and ErrCertificate that one side refuses the other's certificate.
var (
	ErrSecret      = stream.ErrSecret
	ErrCertificate = stream.ErrCertificate
)

// Probe opens a connection as for a message of a class, and closes it. Its error distinguishes a peer that is down from
// a peer that refuses this side, which the events of Send do not.
func (t *Transport) Probe(to transport.Addr, class transport.Class) error {
	return t.inner.Probe(to, class)
}

// Inspect is like Probe for an address in a datacenter, and also returns the state of the TLS connection, with the
// peer's certificates. An empty datacenter means this side's own.
func (t *Transport) Inspect(to transport.Addr, datacenter string, class transport.Class) (tls.ConnectionState, error) {
	return t.inner.Inspect(to, datacenter, class)
}

// Lasting reports whether any connection with the peer is in use. An empty address means any peer. left is the time
// until a Renew at either side closes the first of those connections, or 0 if no Renew will close any.
func (t *Transport) Lasting(with transport.Addr) (open bool, left time.Duration) {
	return t.inner.Lasting(with)
}

// Holdouts returns the hosts that still send over connections from before the last Renew, because they cannot open new
// connections.
func (t *Transport) Holdouts() []netip.Addr { return t.inner.Holdouts() }

// Waiting returns how many bytes of responses are queued on the inbound connection that has this Envelope.Conn.
func (t *Transport) Waiting(conn uint64) int { return t.inner.Waiting(conn) }

// SetMaxConnsPerIP replaces Config.MaxConnsPerIP. Open connections stay until new connections need their place.
func (t *Transport) SetMaxConnsPerIP(n int) { t.inner.SetMaxConnsPerIP(n) }

// Renew replaces all connections. Call it when the credentials or certificates have changed. No message is lost.
// Inbound connections that peers have not replaced after Config.RenewTimeout are closed.
func (t *Transport) Renew() { t.inner.Renew() }

// Stats returns the counters.
func (t *Transport) Stats() Stats { return Stats(t.inner.Stats()) }

// Close closes all connections, and waits until the handler gets no more calls.
func (t *Transport) Close() error { return t.inner.Close() }

// Visit connects to a server as a guest: an agent that has no certificate, and wants to request one.
func Visit(ctx context.Context, server transport.Addr, secure *tls.Config, own transport.Credentials) (net.Conn,
	error) {
	return VisitWith(ctx, network.Dialer{}, server, secure, own)
}

// VisitWith is like Visit, but connects with d. d.TLS must be nil.
func VisitWith(ctx context.Context, d network.Dialer, server transport.Addr, secure *tls.Config,
	own transport.Credentials) (net.Conn, error) {
	return stream.Visit(ctx, d, server, secure, own)
}
