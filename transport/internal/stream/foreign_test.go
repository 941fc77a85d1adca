package stream

import (
	"io"
	"math"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport"
)

// Another protocol gets its connections whole, and they count toward the bounds.
func TestForeignProtocol(t *testing.T) {
	t.Parallel()
	tr, err := New(Config{Listen: "127.0.0.1:0", MaxConnsPerIP: 1, HelloTimeout: time.Minute,
		Foreign: func(c net.Conn, first byte) bool {
			if first == 4 {
				io.Copy(c, c)
			}
			return first == 4
		}})
	require.NoError(t, err)
	defer tr.Close()
	tr.Start(nil)
	echo := func(text string) string {
		c, err := net.Dial("tcp", tr.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		c.Write([]byte(text))
		got := make([]byte, len(text))
		n, _ := io.ReadFull(c, got)
		return string(got[:n])
	}
	require.Empty(t, echo("\x05hello"))
	require.Equal(t, uint64(1), tr.Stats().Malformed)
	require.Equal(t, "\x04hello", echo("\x04hello"))
	require.Empty(t, echo("\x04again"), "the first one is in use")
}

// Nobody asks another protocol for a new connection, so its use of an old one does not show that a handshake fails.
func TestForeignProtocolIsNoHoldout(t *testing.T) {
	t.Parallel()
	served := make(chan struct{})
	server, got, addr := open(t, Config{Foreign: func(c net.Conn, _ byte) bool {
		close(served)
		io.Copy(io.Discard, c)
		return true
	}})
	holdouts := func() []netip.Addr { // as if each connection were still in use long after a renewal
		server.Renew()
		for _, c := range server.olderThan(math.MaxInt64) {
			c.heard.Store(server.now() + int64(time.Hour))
		}
		return server.Holdouts()
	}
	c, err := net.Dial("tcp", string(addr))
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Write([]byte{4})
	require.NoError(t, err)
	<-served
	require.Empty(t, holdouts())

	client, _, _ := open(t, Config{})
	client.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
	got.next(t)
	require.Len(t, holdouts(), 1)
}
