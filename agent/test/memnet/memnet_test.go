package memnet

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

var ip = netip.MustParseAddr

// pair is a connection from host a to host b.
type pair struct {
	*testing.T
	*Network
	a, b           *Host
	l              net.Listener
	client, server net.Conn
}

func run(t *testing.T, name string, rules []Rule, f func(p *pair)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := &pair{T: t, Network: New(1)}
			p.a, p.b = p.Host(ip("10.0.0.1"), ip("10.0.1.1")), p.Host(ip("10.0.0.2"))
			p.Add(rules...)
			var err error
			p.l, err = p.b.Listen(":80", network.Options{})
			require.NoError(t, err)
			p.client, err = p.dial("10.0.0.2:80")
			require.NoError(t, err)
			p.server, err = p.l.Accept()
			require.NoError(t, err)
			f(p)
		})
	})
}

func (p *pair) dial(to string) (net.Conn, error) {
	return p.a.Dial(p.Context(), "tcp", to, network.Options{})
}

// reads waits for a byte at a connection, and checks how and when that ends.
func (p *pair) reads(c net.Conn, want error, after time.Duration) {
	p.Helper()
	begun := time.Now()
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(p, err, want)
	require.InDelta(p, after.Seconds(), time.Since(begun).Seconds(), 0.1)
}

// transfer sends random bytes, and returns how long they took.
func (p *pair) transfer(size int) float64 {
	sent, begun := make([]byte, size), time.Now()
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		p.client.Write(sent)
		p.client.Close()
	}()
	got, err := io.ReadAll(p.server)
	require.NoError(p, err)
	require.True(p, bytes.Equal(sent, got))
	return time.Since(begun).Seconds()
}

func TestTransfer(t *testing.T) {
	run(t, "bandwidth", []Rule{{Rate: 8e6}}, func(p *pair) {
		require.InDelta(p, 2.2, p.transfer(2e6), 0.1) // with headers and acknowledgements
		require.InEpsilon(p, 2.09e6, p.b.Received(), 0.01)
	})
	run(t, "slow start", []Rule{{Delay: 50 * time.Millisecond}}, func(p *pair) {
		require.InDelta(p, 0.9, p.transfer(4e6), 0.4)
	})
	for _, loss := range []float64{0.01, 0.2} {
		run(t, "loss", []Rule{{Loss: loss, Delay: time.Millisecond}}, func(p *pair) { p.transfer(5e5) })
	}
	run(t, "backpressure", nil, func(p *pair) {
		p.client.SetWriteDeadline(time.Now().Add(time.Hour))
		n, err := p.client.Write(make([]byte, 8<<20))
		require.ErrorIs(p, err, os.ErrDeadlineExceeded)
		require.Less(p, n, 1<<20)
		begun := time.Now()
		_, err = io.ReadFull(p.server, make([]byte, n))
		require.NoError(p, err)
		require.Less(p, time.Since(begun), time.Second)
	})
}

func TestBrokenConnections(t *testing.T) {
	run(t, "retransmissions double", nil, func(p *pair) {
		time.AfterFunc(7*time.Second, p.Cut(p.a, p.b))
		p.client.Write([]byte{1})
		p.reads(p.server, nil, 12600*time.Millisecond)
	})
	run(t, "thin streams", nil, func(p *pair) {
		p.client.(*conn).SetThinLinearTimeouts()
		time.AfterFunc(900*time.Millisecond, p.Cut(p.a, p.b))
		p.client.Write([]byte{1})
		p.reads(p.server, nil, time.Second)
	})
	run(t, "user timeout", nil, func(p *pair) {
		p.client.(network.AckTimeouter).SetAckTimeout(5 * time.Second)
		p.server.(network.AckTimeouter).SetAckTimeout(5 * time.Second)
		p.a.DropConnections()
		p.client.Write([]byte{1})
		p.reads(p.client, syscall.ETIMEDOUT, 5*time.Second)
		p.reads(p.server, syscall.ETIMEDOUT, 25*time.Second)
		_, err := p.dial("10.0.0.2:80")
		require.NoError(p, err)
	})
	run(t, "keepalive", nil, func(p *pair) {
		p.client.SetReadDeadline(time.Now().Add(time.Hour))
		p.reads(p.client, os.ErrDeadlineExceeded, time.Hour)
		p.Cut(p.a, nil)
		p.server.SetReadDeadline(time.Now().Add(151 * time.Second))
		_, err := p.server.Read(make([]byte, 1))
		require.ErrorIs(p, err, syscall.ETIMEDOUT)
	})
	run(t, "half-open", nil, func(p *pair) {
		p.b.ForgetConnections()
		p.reads(p.client, syscall.ECONNRESET, 15*time.Second)
	})
	run(t, "reset", nil, func(p *pair) {
		p.b.ResetConnections()
		p.reads(p.client, syscall.ECONNRESET, 0)
	})
	run(t, "closed with unread data", nil, func(p *pair) {
		p.client.Write([]byte{1})
		time.Sleep(time.Second)
		p.server.Close()
		p.reads(p.client, syscall.ECONNRESET, 0)
		p.reads(p.server, net.ErrClosed, 0)
	})
	run(t, "closed", nil, func(p *pair) {
		p.server.Close()
		p.reads(p.client, io.EOF, 0)
		p.client.Close()
		time.Sleep(time.Second)
		p.a.n.mu.Lock()
		defer p.a.n.mu.Unlock()
		require.Empty(p, p.a.conns)
		require.Empty(p, p.b.conns)
	})
}

func TestAddresses(t *testing.T) {
	run(t, "errors", nil, func(p *pair) {
		_, err := p.dial("10.0.0.2:81")
		require.ErrorIs(p, err, syscall.ECONNREFUSED)
		_, err = p.dial("localhost:80")
		require.ErrorIs(p, err, syscall.ECONNREFUSED, "each host has its own")
		_, err = p.dial("10.0.0.3:80")
		require.ErrorIs(p, err, syscall.ETIMEDOUT)
		_, err = p.b.Listen("10.0.0.2:80", network.Options{})
		require.ErrorIs(p, err, syscall.EADDRINUSE)
		_, err = p.b.ListenPacket("10.0.0.1:80")
		require.ErrorIs(p, err, syscall.EADDRNOTAVAIL)
	})
	run(t, "firewall by source", nil, func(p *pair) {
		p.Add(Rule{Port: 80, Loss: 1, Match: func(p Packet) bool { return p.Opens && p.From.Addr() != ip("10.0.1.1") }})
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		_, err := p.a.Dial(ctx, "tcp", "10.0.0.2:80", network.Options{From: ip("10.0.1.1")})
		require.NoError(p, err)
		_, err = p.a.Dial(ctx, "tcp", "10.0.0.2:80", network.Options{})
		require.ErrorIs(p, err, context.DeadlineExceeded)
		p.transfer(1)
	})
	run(t, "names and addresses move", nil, func(p *pair) {
		_, err := p.dial("b.example:80")
		require.ErrorAs(p, err, new(*net.DNSError))
		p.b.SetAddrs(ip("10.0.0.9"))
		p.SetName("b.example", ip("10.0.0.9"))
		_, err = p.dial("b.example:80")
		require.NoError(p, err)
		p.Host(ip("10.0.0.2"))
		p.client.Write([]byte{1})
		p.reads(p.client, syscall.ECONNRESET, 0)
	})
}

func TestDatagrams(t *testing.T) {
	run(t, "udp", nil, func(p *pair) {
		c, err := p.a.Dial(p.Context(), "udp", "10.0.0.2:53", network.Options{})
		require.NoError(p, err)
		c.Write([]byte{1})
		p.reads(c, syscall.ECONNREFUSED, 0)

		s, err := p.b.ListenPacket(":53")
		require.NoError(p, err)
		unblock := p.Add(Rule{Protocol: "udp", Loss: 1})
		c.Write([]byte("lost"))
		p.transfer(1)
		unblock()
		c.Write([]byte("arrives"))
		got := make([]byte, 16)
		n, from, err := s.ReadFrom(got)
		require.NoError(p, err)
		require.Equal(p, "arrives", string(got[:n]))
		s.WriteTo([]byte{1}, from)
		p.reads(c, nil, 0)
	})
}
