package datagram

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"concord/internal/loglimit/quota"
	"concord/internal/sys/socketerr"
	"concord/transport"
	"concord/transport/network"
)

// magic tells Concord's datagrams from others'.
const magic = 0xc5

// Overhead is how many bytes a datagram has besides its payload.
const Overhead = 5

// BufferSize is the size of the buffers for Receive, Send and TrySend. It is one byte more than the largest datagram,
// to recognize those that are too large.
const BufferSize = transport.MaxDatagram + 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrTooLarge is returned for a payload that does not fit into a datagram.
var ErrTooLarge = errors.New("transport: the datagram is too large")

// Stats counts datagrams, and their bytes with Overhead, since the start.
type Stats struct {
	Sent, Received, Dropped, Malformed uint64
	SentBytes, ReceivedBytes           uint64
}

// Socket sends and receives datagrams in the caller's goroutines. So a loop can wait for datagrams itself, and needs no
// other goroutine. One goroutine at a time may receive, and one send.
type Socket struct {
	conn network.PacketConn
	try  func([]byte, netip.AddrPort) (int, error) // sends without waiting
	log  *quota.Log
	// foreign is that of Transport.Share; nil: the port is not shared.
	foreign *func(datagram []byte, from netip.AddrPort) bool

	sent, received, dropped, malformed, sentBytes, receivedBytes atomic.Uint64
}

// Listen returns a socket at the address; a nil network is that of the operating system.
func Listen(n network.Network, listen string, log quota.Logger) (*Socket, error) {
	conn, err := network.Or(n).ListenPacket(listen)
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	s := &Socket{conn: conn, try: conn.WriteToUDPAddrPort, log: quota.New(log)}
	if socket, ok := conn.(*net.UDPConn); ok {
		socket.SetReadBuffer(2 << 20) // bursts, when all members answer at once; the kernel's limit may be lower
		d := new(direct)
		if err := d.open(socket); err != nil {
			return nil, errors.Join(fmt.Errorf("transport: %w", err), conn.Close())
		}
		s.try = d.send
	}
	return s, nil
}

// Addr is where the socket listens.
func (s *Socket) Addr() net.Addr { return s.conn.LocalAddr() }

// WakeAt makes Receive end at the time, even a call that has begun. With the zero time Receive waits without a limit.
func (s *Socket) WakeAt(t time.Time) error { return s.conn.SetReadDeadline(t) }

// Receive waits for a datagram. The payload is part of buf. It fails with os.ErrDeadlineExceeded at the time given to
// WakeAt, and with net.ErrClosed after Close.
func (s *Socket) Receive(buf []byte) (payload []byte, from netip.AddrPort, err error) {
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			return nil, from, err
		}
		if socketerr.Oversized(err) {
			s.malformed.Add(1)
			continue
		}
		if err != nil {
			s.log.Warn("transport: failed to receive a datagram", "error", err)
			time.Sleep(10 * time.Millisecond) // an error that repeats must not keep a processor busy
			continue
		}
		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		if s.foreign != nil && n > 0 && buf[0] != magic && (*s.foreign)(buf[:n], from) {
			continue
		}
		if !genuine(buf[:n]) {
			s.malformed.Add(1)
			s.log.Warn("transport: dropped an unrecognized or damaged datagram", "from", from.String(), "bytes", n)
			continue
		}
		s.received.Add(1)
		s.receivedBytes.Add(uint64(n))
		return buf[Overhead:n], from, nil
	}
}

func genuine(p []byte) bool {
	return len(p) >= Overhead && len(p) <= transport.MaxDatagram && p[0] == magic &&
		binary.BigEndian.Uint32(p[1:]) == crc32.Checksum(p[Overhead:], castagnoli)
}

// Send sends a datagram and waits until the system takes it. It overwrites buf.
func (s *Socket) Send(buf []byte, to netip.AddrPort, payload []byte) error {
	return s.transmit(buf, to, payload, s.conn.WriteToUDPAddrPort)
}

// TrySend sends a datagram if the system takes it at once. It overwrites buf.
func (s *Socket) TrySend(buf []byte, to netip.AddrPort, payload []byte) error {
	return s.transmit(buf, to, payload, s.try)
}

func (s *Socket) transmit(buf []byte, to netip.AddrPort, payload []byte, write func([]byte, netip.AddrPort) (int, error)) error {
	if !s.fits(payload) {
		return ErrTooLarge
	}
	frame := binary.BigEndian.AppendUint32(append(buf[:0], magic), crc32.Checksum(payload, castagnoli))
	frame = append(frame, payload...)
	if _, err := write(frame, to); err != nil {
		s.dropped.Add(1)
		return err
	}
	s.sent.Add(1)
	s.sentBytes.Add(uint64(len(frame)))
	return nil
}

// fits drops a payload that is too large.
func (s *Socket) fits(payload []byte) bool {
	if len(payload)+Overhead <= transport.MaxDatagram {
		return true
	}
	s.dropped.Add(1)
	s.log.Warn("transport: dropped a datagram that is too large", "bytes", len(payload))
	return false
}

// Stats returns the counters.
func (s *Socket) Stats() Stats {
	return Stats{Sent: s.sent.Load(), Received: s.received.Load(), Dropped: s.dropped.Load(), Malformed: s.malformed.Load(),
		SentBytes: s.sentBytes.Load(), ReceivedBytes: s.receivedBytes.Load()}
}

// Close ends Receive and all later calls.
func (s *Socket) Close() error { return s.conn.Close() }
