// Package tcp is the transport for streams: Raft, RPC and the large messages of gossip.
//
// Each class and lane has a connection of its own, so a heartbeat never waits behind a large message. The sender of a
// message opens the connection, to the address where it believes its peer to be. The other side only receives over it,
// and answers requests. So a node cannot get messages for another one by claiming to be that one. After an
// introduction come frames: a length of four bytes and a payload.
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
	// Sent and Received are frames; Dropped are those that could not be sent.
	Sent, Received, Dropped  uint64
	SentBytes, ReceivedBytes uint64
	// Malformed are connections closed because of their contents, Rejected those beyond a limit.
	Malformed, Rejected uint64
	// Dials are attempts to open a connection, Refused those that found no process listening.
	Dials, Refused uint64
	// Stalls are connections that were replaced because they made no progress.
	Stalls uint64
	// Inbound are the connections now open that others opened; Conns are all.
	Inbound, Conns int
	// Accepted are all connections that others opened, except those beyond a limit.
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

// Addr is where the transport listens, nil if it does not.
func (t *Transport) Addr() net.Addr { return t.inner.Addr() }

// Start begins to hand arriving messages to the handler.
func (t *Transport) Start(h transport.Handler) { t.inner.Start(h) }

// Send queues an envelope for its peer and returns at once. From then on the payload belongs to the transport.
func (t *Transport) Send(e transport.Envelope) { t.inner.Send(e) }

// Respond is Send for a response, which overtakes the queued ones if its Lane is Urgent. With done, the caller bounds
// the memory of its responses, and they do not count toward Config.MaxHeld. done is called once, when the response has
// been written or dropped, and tells whether the connection is still open. It must not block.
func (t *Transport) Respond(e transport.Envelope, done func(open bool)) { t.inner.Respond(e, done) }

// The errors of Probe that show a running peer, with which this side cannot authenticate.
var (
	ErrSecret      = stream.ErrSecret
	ErrCertificate = stream.ErrCertificate
)

// Probe opens a connection as for a message of a class, and closes it. It tells a peer that is down from one that
// refuses this side, which Send reports alike.
func (t *Transport) Probe(to transport.Addr, class transport.Class) error {
	return t.inner.Probe(to, class)
}

// Inspect is Probe for an address in a datacenter (empty: this one), and returns what the peer has shown in TLS.
func (t *Transport) Inspect(to transport.Addr, datacenter string, class transport.Class) (tls.ConnectionState, error) {
	return t.inner.Inspect(to, datacenter, class)
}

// Lasting tells whether connections with a peer are in use (empty: with anybody), and how long it is until a Renew at
// either side closes the first of them; 0: none does.
func (t *Transport) Lasting(with transport.Addr) (open bool, left time.Duration) {
	return t.inner.Lasting(with)
}

// Holdouts are the hosts that still send over connections from before the last Renew, because they cannot open others.
func (t *Transport) Holdouts() []netip.Addr { return t.inner.Holdouts() }

// Waiting is how many bytes of answers wait for the side that opened a connection.
func (t *Transport) Waiting(conn uint64) int { return t.inner.Waiting(conn) }

// SetMaxConnsPerIP replaces Config.MaxConnsPerIP. Open connections stay until new ones need their place.
func (t *Transport) SetMaxConnsPerIP(n int) { t.inner.SetMaxConnsPerIP(n) }

// Renew replaces all connections, because what they have to prove has changed. No message is lost. Connections that
// others have not replaced after Config.RenewTimeout are closed.
func (t *Transport) Renew() { t.inner.Renew() }

// Stats returns the counters.
func (t *Transport) Stats() Stats { return Stats(t.inner.Stats()) }

// Close closes all connections, and waits until the handler gets nothing any more.
func (t *Transport) Close() error { return t.inner.Close() }

// Visit connects to a server as a guest: without a certificate, to ask for one.
func Visit(ctx context.Context, server transport.Addr, secure *tls.Config, own transport.Credentials) (net.Conn,
	error) {
	return VisitWith(ctx, network.Dialer{}, server, secure, own)
}

// VisitWith is Visit with a dialer, which must be one without TLS.
func VisitWith(ctx context.Context, d network.Dialer, server transport.Addr, secure *tls.Config,
	own transport.Credentials) (net.Conn, error) {
	return stream.Visit(ctx, d, server, secure, own)
}
