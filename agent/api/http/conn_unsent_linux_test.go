package httpapi

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"concord/internal/sys/unsent"
)

func unsentLimitOf(t *testing.T, c *conn) (limit int) {
	raw, err := c.Conn.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) {
		limit, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
	}))
	require.NoError(t, err)
	return limit
}

// The agent sees that a client does not read although the socket's buffer has room. The client gets that room before it
// would lose its connection.
func TestTheSocketHidesNoProgressUntilItsClientIsLate(t *testing.T) {
	t.Parallel()
	const request = "GET /v1/kv/?recurse HTTP/1.1\r\nHost: x\r\n\r\n"
	s, addr := listen(t, Config{}, &fake{resp: bigList(64, 256<<10)}, nil)
	paused := client(t, addr, request)
	responses := bufio.NewReader(paused)
	response, err := http.ReadResponse(responses, nil)
	require.NoError(t, err)
	s.conns.mu.Lock()
	own := anyOf(s.conns.active)
	s.conns.mu.Unlock()
	require.Equal(t, unsent.Responses, unsentLimitOf(t, own))

	// The server's own watch must not look at the client while the test makes it late.
	watcher := &conns{byHost: map[string]address{"": {conns: map[*conn]struct{}{own: {}}}}}
	require.Eventually(t, func() bool {
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		if own.lateFor() > 100*time.Millisecond {
			own.allowed.Store(0)
			watcher.endSilent()
			own.allowed.Store(int64(clientTimeout))
		}
		return own.buffer.whole.Load()
	}, time.Minute, time.Millisecond)
	require.Equal(t, unsent.SystemDefault, unsentLimitOf(t, own))
	_, err = io.Copy(io.Discard, response.Body)
	require.NoError(t, err)

	_, err = io.WriteString(paused, request)
	require.NoError(t, err)
	_, err = http.ReadResponse(responses, nil)
	require.NoError(t, err)
	require.Equal(t, unsent.Responses, unsentLimitOf(t, own))
}
