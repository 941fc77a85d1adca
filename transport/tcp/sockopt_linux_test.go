package tcp

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"concord/transport"
)

func TestAckTimeout(t *testing.T) {
	t.Parallel()
	a, _, _ := open(t, Config{AckTimeout: 1234 * time.Millisecond})
	b, got, addr := open(t, Config{AckTimeout: 1234 * time.Millisecond})
	a.Send(transport.Envelope{To: addr, Class: transport.Raft, Payload: []byte("x")})
	got.next(t)
	for _, tr := range []*Transport{a, b} {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		require.Len(t, tr.conns, 1)
		for c := range tr.conns {
			raw, err := c.Conn.(*net.TCPConn).SyscallConn()
			require.NoError(t, err)
			require.NoError(t, raw.Control(func(fd uintptr) {
				ms, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
				require.NoError(t, err)
				require.Equal(t, 1234, ms)
			}))
		}
	}
}

// The kernel's counters are what tells a stalled connection from a working one.
func TestSocketProgress(t *testing.T) {
	t.Parallel()
	a, gotA, _ := open(t, Config{})
	b, got, addr := open(t, Config{})
	var before uint64
	for range 2 {
		a.Send(transport.Envelope{To: addr, Class: transport.RPC, Payload: []byte("x")})
		b.Send(transport.Envelope{Conn: got.next(t).Conn, Class: transport.RPC, Payload: []byte("y")})
		gotA.next(t)
		_, c := a.connected(key{addr: addr, class: transport.RPC})
		segments, unacked := progress(c.Conn)
		require.False(t, unacked, "the response acknowledged the request")
		require.Greater(t, segments, before)
		before = segments
	}
}
