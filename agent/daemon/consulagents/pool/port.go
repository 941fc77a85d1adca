package pool

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxPackets bounds the datagrams that wait for memberlist.
const maxPackets = 1024

// port is memberlist's share of the port of LAN gossip.
type port struct {
	addr    netip.AddrPort
	server  Server
	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context // ends with Shutdown
	cancel  context.CancelFunc
}

func newPort(addr netip.AddrPort, server Server) *port {
	p := &port{addr: addr, server: server, packets: make(chan *memberlist.Packet, maxPackets),
		streams: make(chan net.Conn)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// packet queues a datagram, or drops it as a full socket would.
func (p *port) packet(datagram []byte, from netip.AddrPort) {
	select {
	case p.packets <- &memberlist.Packet{Buf: bytes.Clone(datagram), From: net.UDPAddrFromAddrPort(from),
		Timestamp: time.Now()}:
	default:
	}
}

// stream returns when memberlist has closed the connection, which it does within its TCPTimeout.
func (p *port) stream(c net.Conn, screen func(net.Conn) (net.Conn, error)) error {
	release, err := p.server.Budgets().AdmitGossip(p.ctx, c.RemoteAddr())
	if err != nil {
		return err
	}
	defer release()
	if c, err = screen(c); err != nil {
		return err
	}
	ctx, closed := context.WithCancel(p.ctx)
	defer closed()
	select {
	case p.streams <- lent{c, closed}:
		<-ctx.Done()
	case <-ctx.Done():
	}
	return nil
}

// lent is a connection that its owner closes.
type lent struct {
	net.Conn
	back func()
}

func (c lent) Close() error {
	c.back()
	return nil
}

func (p *port) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.addr.Addr().AsSlice(), int(p.addr.Port()), nil
}

func (p *port) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		err = p.server.SendDatagram(b, to)
	}
	return time.Now(), err
}

func (p *port) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	d := p.server.Dialer()
	d.Timeout = timeout
	c, err := d.DialContext(p.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(p.ctx, func() { c.Close() })
	return lent{c, func() { stop(); c.Close() }}, nil
}

func (p *port) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *port) StreamCh() <-chan net.Conn           { return p.streams }

func (p *port) Shutdown() error {
	p.cancel()
	return nil
}
