package descriptors

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/loopback/loopbacktest"
)

// The listener forgets connections that it has replaced, or that have ended.
func TestBounded(t *testing.T) {
	t.Parallel()
	tcp := loopbacktest.Listen(t)
	l := Bounded(tcp, nil, 4, 0, nil)
	defer l.Close()
	crowds := 0
	l.Crowded = func(client netip.Addr) {
		require.Equal(t, "127.0.25.2", client.String())
		crowds++
	}
	accept := func(from byte) net.Conn {
		tcp.DialFrom(net.IPv4(127, 0, 25, from))
		c, err := l.Accept()
		require.NoError(t, err)
		return c
	}
	first := accept(1)
	var last net.Conn
	for range 5 {
		last = accept(2)
	}
	require.Len(t, l.all, 3, "of the second client only its share is left")
	require.Equal(t, 3, crowds)
	require.Equal(t, 1, Bounded(tcp, nil, 4, 1, nil).share)
	_, err := first.Write([]byte("x"))
	require.NoError(t, err, "the first one is not disturbed")
	for i := range byte(9) {
		accept(3 + i)
	}
	require.Len(t, l.all, 4)
	require.Len(t, l.open, 4)
	_, err = last.Write([]byte("x"))
	require.ErrorIs(t, err, net.ErrClosed)
	for c := range l.all {
		require.NoError(t, c.Close())
	}
	require.Empty(t, l.all)
	require.Empty(t, l.open)
}
