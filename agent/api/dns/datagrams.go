package dnsapi

import (
	"bytes"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"concord/agent/wire"
	"concord/internal/sys/socketerr"
)

// datagrams reads questions, and answers those itself whose answer is cached. The others go to the library, which
// starts a goroutine for each. Its reads have no deadline: the library ends them when the server closes.
type datagrams struct {
	dns.Reader
	s              *Server
	buffer, answer []byte
	// These are of the last question, and save allocations for the next.
	read   wire.Request
	ip     netip.Addr
	client string
}

// singleAddress is a socket that is bound to one address, which is the source of all its answers. The type keeps the
// library from exchanging that address with the kernel for each datagram.
type singleAddress struct{ *net.UDPConn }

// forLibrary returns a socket as the library is to see it.
func forLibrary(p net.PacketConn) net.PacketConn {
	if udp, ok := p.(*net.UDPConn); ok && !udp.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		return singleAddress{udp}
	}
	return p
}

// ReadUDP returns the next question without a cached answer from a socket that is bound to all addresses.
func (d *datagrams) ReadUDP(conn *net.UDPConn, _ time.Duration) ([]byte, *dns.SessionUDP, error) {
	for {
		n, session, err := dns.ReadFromSessionUDP(conn, d.buffer)
		if socketerr.Oversized(err) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if !d.fromCache(d.buffer[:n], session.RemoteAddr().(*net.UDPAddr).AddrPort().Addr()) {
			return bytes.Clone(d.buffer[:n]), session, nil
		}
		d.sent(dns.WriteToSessionUDP(conn, d.answer, session))
	}
}

// ReadPacketConn is ReadUDP for other sockets. Those that are not the operating system's bypass the cache.
func (d *datagrams) ReadPacketConn(conn net.PacketConn, _ time.Duration) ([]byte, net.Addr, error) {
	udp, ok := conn.(singleAddress)
	if !ok {
		n, from, err := conn.ReadFrom(d.buffer)
		return bytes.Clone(d.buffer[:n]), from, err
	}
	for {
		n, from, err := udp.ReadFromUDPAddrPort(d.buffer)
		if socketerr.Oversized(err) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if !d.fromCache(d.buffer[:n], from.Addr()) {
			return bytes.Clone(d.buffer[:n]), net.UDPAddrFromAddrPort(from), nil
		}
		d.sent(udp.WriteToUDPAddrPort(d.answer, from))
	}
}

func (d *datagrams) sent(_ int, err error) {
	if err != nil {
		d.s.log.Debug("dns: failed to respond", "client", d.client, "error", err)
	}
}

// fromCache sets d.answer, if the question has a recent one that still holds.
func (d *datagrams) fromCache(question []byte, from netip.Addr) bool {
	s := d.s
	defer func() {
		if why := recover(); why != nil { // the question then takes the usual way
			s.strangers.Panicked(panicked, why)
		}
	}()
	if len(question) < idSize || s.log.IsDebug() { // the log is to have each question
		return false
	}
	now := time.Now()
	t, answer := s.recent.find(question[idSize:], now)
	if t == nil {
		return false
	}
	if from != d.ip {
		d.ip, d.client = from, from.Unmap().String()
	}
	d.read = *t.read
	d.read.Origin.Address = d.client
	resp := s.backend.Quick(&d.read)
	if resp != nil && resp.Limited() {
		d.answer = appendRefusal(d.answer[:0], question)
		return true
	}
	if resp == nil || resp.Code != wire.OK || s.cfg.Load().tooOld(resp) || !bytes.Equal(mark(resp.Answer), t.state) {
		return false
	}
	nameQueries.Add(time.Since(now))
	d.answer = append(append(d.answer[:0], question[:idSize]...), answer[idSize:]...)
	return true
}

// appendRefusal appends the answer REFUSED to a well-formed question. It is the question with other flags.
func appendRefusal(b, question []byte) []byte {
	const isResponse = 0x80
	flags := len(b) + idSize
	b = append(b, question...)
	b[flags], b[flags+1] = b[flags]|isResponse, dns.RcodeRefused
	return b
}
