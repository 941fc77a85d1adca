// Package udp is the transport for gossip's datagrams. A datagram is a magic byte, a checksum and a payload, of at most
// transport.MaxDatagram bytes in all.
//
// Most programs want package sockets, which adds streams, and does not import hclog.
package udp

import (
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/transport"
	"concord/transport/internal/datagram"
	"concord/transport/network"
)

// Overhead is how many bytes a datagram has besides its payload.
const Overhead = datagram.Overhead

// BufferSize is the size of the buffers for Receive, Send and TrySend. It is one byte more than the largest datagram,
// to recognize datagrams that are too large.
const BufferSize = datagram.BufferSize

// ErrTooLarge is returned for a payload that does not fit into a datagram.
var ErrTooLarge = datagram.ErrTooLarge

// Stats counts datagrams, and their bytes with Overhead, since the start.
type Stats struct {
	Sent, Received, Dropped, Malformed uint64
	SentBytes, ReceivedBytes           uint64
}

// Transport is a transport.Transport over UDP.
type Transport struct{ inner *datagram.Transport }

// New returns a transport that listens at the address, but neither delivers nor sends before Start. The envelopes that
// it delivers have the given class.
func New(listen string, class transport.Class, log hclog.Logger) (*Transport, error) {
	return NewOn(nil, listen, class, log)
}

// NewOn is like New, on the network n. If n is nil, the operating system's network is used.
func NewOn(n network.Network, listen string, class transport.Class, log hclog.Logger) (*Transport, error) {
	inner, err := datagram.New(n, listen, class, log)
	if err != nil {
		return nil, err
	}
	return &Transport{inner}, nil
}

// Addr is where the transport listens.
func (t *Transport) Addr() net.Addr { return t.inner.Addr() }

// Share lets another protocol use the port. Call it before Start. foreign gets the datagrams that do not begin with the
// magic byte. foreign returns false if a datagram is not of its protocol either. It must neither block nor keep the
// bytes.
func (t *Transport) Share(foreign func(datagram []byte, from netip.AddrPort) bool) {
	t.inner.Share(foreign)
}

// SendForeign sends a datagram of another protocol as it is, and waits until the system takes it.
func (t *Transport) SendForeign(datagram []byte, to netip.AddrPort) error {
	return t.inner.SendForeign(datagram, to)
}

// Start begins to send, and to hand arriving datagrams to the handler.
func (t *Transport) Start(h transport.Handler) { t.inner.Start(h) }

// Send queues a datagram, or drops it.
func (t *Transport) Send(e transport.Envelope) { t.inner.Send(e) }

// Stats returns the counters.
func (t *Transport) Stats() Stats { return Stats(t.inner.Stats()) }

// Close stops listening, and waits until the handler gets no more calls.
func (t *Transport) Close() error { return t.inner.Close() }

// Socket sends and receives datagrams in the caller's goroutines. So a loop can wait for datagrams itself, and needs no
// other goroutine. One goroutine at a time may receive, and one send.
type Socket struct{ inner *datagram.Socket }

// Listen returns a socket at the address.
func Listen(listen string, log hclog.Logger) (*Socket, error) { return ListenOn(nil, listen, log) }

// ListenOn is like Listen, on the network n. If n is nil, the operating system's network is used.
func ListenOn(n network.Network, listen string, log hclog.Logger) (*Socket, error) {
	inner, err := datagram.Listen(n, listen, log)
	if err != nil {
		return nil, err
	}
	return &Socket{inner}, nil
}

// Addr is where the socket listens.
func (s *Socket) Addr() net.Addr { return s.inner.Addr() }

// WakeAt sets the deadline of Receive, also for a call that has begun. The zero time means no deadline.
func (s *Socket) WakeAt(t time.Time) error { return s.inner.WakeAt(t) }

// Receive waits for a datagram. The payload is part of buf. It fails with os.ErrDeadlineExceeded at the time given to
// WakeAt, and with net.ErrClosed after Close.
func (s *Socket) Receive(buf []byte) (payload []byte, from netip.AddrPort, err error) {
	return s.inner.Receive(buf)
}

// Send sends a datagram and waits until the system takes it. It builds the datagram in buf, which should have
// BufferSize bytes.
func (s *Socket) Send(buf []byte, to netip.AddrPort, payload []byte) error {
	return s.inner.Send(buf, to, payload)
}

// TrySend is like Send, but drops the datagram if the system does not take it at once.
func (s *Socket) TrySend(buf []byte, to netip.AddrPort, payload []byte) error {
	return s.inner.TrySend(buf, to, payload)
}

// Stats returns the counters.
func (s *Socket) Stats() Stats { return Stats(s.inner.Stats()) }

// Close closes the socket. A waiting Receive and all later calls then fail.
func (s *Socket) Close() error { return s.inner.Close() }
