package httpapi

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// sending returns a connection that sends a number of bytes to a client that reads none of them.
func sending(t *testing.T, size int, prepare func(clientFD int)) *conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	raw, err := client(t, l.Addr().String(), "").(syscall.Conn).SyscallConn()
	require.NoError(t, err)
	c, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	require.NoError(t, raw.Control(func(fd uintptr) { prepare(int(fd)) }))
	go func() { _, _ = c.Write(make([]byte, size)) }()
	return &conn{Conn: c}
}

func TestAClientThatDoesNotReadIsToldFromALinkThatDoesNotDeliver(t *testing.T) {
	t.Parallel()
	idle := sending(t, 32<<20, func(int) {})
	// Packets on the loopback interface are so large that a few would fill the window.
	lossy := sending(t, 1000, func(fd int) {
		// The client drops each packet, because none has this TTL. A socket filter would need a privilege.
		require.NoError(t, unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MINTTL, 255))
	})
	require.Eventually(t, func() bool { return !lossy.Throttles() }, time.Minute, 100*time.Millisecond)
	require.Eventually(t, idle.Throttles, time.Minute, 100*time.Millisecond)
}
