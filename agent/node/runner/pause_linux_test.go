package runner

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/hangup"
)

// On a busy machine an HTTP server may need seconds to notice that a client has gone. The system knows it at once.
func TestTheSystemKnowsWhoLeft(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	conn, err := l.Accept()
	require.NoError(t, err)
	defer conn.Close()
	var p pauses
	p.woke.Store(int64(time.Second))
	ctx := hangup.Watch(t.Context(), conn)
	_, err = client.Write([]byte("unread"))
	require.NoError(t, err)
	require.False(t, p.gone(ctx, 5*time.Second))
	require.NoError(t, client.Close())
	require.Eventually(t, func() bool { return p.gone(ctx, 5*time.Second) }, time.Minute, time.Millisecond)
}
