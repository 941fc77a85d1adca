package socketerr

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsOfRealSockets(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	_, err = net.Listen("tcp", l.Addr().String())
	require.True(t, Is(err, syscall.EADDRINUSE), err)
	require.False(t, Is(err, syscall.ECONNREFUSED))

	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	_, err = net.Dial("tcp", client.LocalAddr().String()) // this port is ours, and nothing listens at it
	require.True(t, Is(err, syscall.ECONNREFUSED), err)

	server, err := l.Accept()
	require.NoError(t, err)
	require.NoError(t, server.(*net.TCPConn).SetLinger(0))
	require.NoError(t, server.Close())
	_, err = client.Read(make([]byte, 1))
	require.True(t, Is(err, syscall.ECONNRESET), err)
}
