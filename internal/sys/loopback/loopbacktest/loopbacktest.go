// Package loopbacktest gives a server real connections that seem to come from several hosts. Tests cannot bind their
// clients to 127.0.0.2 and so on, because macOS has only 127.0.0.1.
package loopbacktest

import (
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Listener reports the chosen address for each connection of DialFrom, and the true one for all others.
type Listener struct {
	net.Listener
	t testing.TB

	mu    sync.Mutex
	hosts map[int]net.IP // by the client's port, until its connection is accepted
}

// Listen opens a port of 127.0.0.1 until the test ends.
func Listen(t testing.TB) *Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return &Listener{Listener: l, t: t, hosts: map[int]net.IP{}}
}

// DialFrom connects as a client at that IPv4 address. The connection ends with the test.
func (l *Listener) DialFrom(host net.IP) net.Conn {
	l.t.Helper()
	l.mu.Lock() // Accept may get the connection before Dial returns.
	defer l.mu.Unlock()
	c, err := net.Dial("tcp", l.Addr().String())
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	l.hosts[c.LocalAddr().(*net.TCPAddr).Port] = host
	return c
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	port := c.RemoteAddr().(*net.TCPAddr).Port
	host, chosen := l.hosts[port]
	if !chosen {
		return c, nil
	}
	delete(l.hosts, port)
	return &conn{c.(*net.TCPConn), &net.TCPAddr{IP: host.To4(), Port: port}}, nil
}

type conn struct {
	*net.TCPConn
	remote net.Addr
}

func (c *conn) RemoteAddr() net.Addr { return c.remote }
