package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/internal/hangup"
)

// queuedUpload is a client whose body waits for memory.
type queuedUpload struct {
	client  net.Conn
	own     *conn
	addr    string
	limits  *admission.Limits
	servers *slowServers
}

func queueUpload(t *testing.T, cfg Config, size int) (u queuedUpload) {
	u.limits, u.servers = admission.New(admission.Config{RequestTimeout: time.Hour}), &slowServers{fake: &fake{}}
	u.limits.Bodies.SetLimit(0)
	cfg.Limits = u.limits
	s, addr := listen(t, cfg, u.servers, nil)
	c := client(t, addr, fmt.Sprintf("PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", size))
	go func() { _, _ = c.Write(make([]byte, size)) }()
	u.awaitQueue(t, 1)
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	u.client, u.own, u.addr = c, anyOf(s.conns.active), addr
	return u
}

func (u queuedUpload) awaitQueue(t *testing.T, length int) {
	require.Eventually(t, func() bool { return u.limits.Bodies.Waiting() == length }, time.Minute, time.Millisecond)
}

// hangUp returns when the FIN has arrived.
func (u queuedUpload) hangUp(t *testing.T) {
	require.NoError(t, closeWrite(u.client))
	require.Eventually(t, func() bool { return hangup.Of(u.own.Conn) }, time.Minute, time.Millisecond)
}

func TestAClientWhoseBodyFillsTheSocketLeavesTheQueueWhenItCloses(t *testing.T) {
	t.Parallel()
	u := queueUpload(t, Config{}, 500_000)
	require.NoError(t, u.client.Close())
	u.awaitQueue(t, 0)
}

func TestAProbedClientGetsItsWholeResponse(t *testing.T) {
	t.Parallel()
	u := queueUpload(t, Config{}, 500_000)
	for range len(statusLine) + 1 {
		require.False(t, u.own.Gone(time.Hour))
	}
	u.limits.Bodies.SetLimit(1)
	require.Equal(t, http.StatusOK, status1(t, u.client))
}

func TestAWriteWhoseClientLeftTheQueueIsDropped(t *testing.T) {
	t.Parallel()
	u := queueUpload(t, Config{}, 20_000)
	u.hangUp(t)
	u.limits.Bodies.SetLimit(1)
	require.Equal(t, http.StatusInternalServerError, status1(t, u.client))
	require.Zero(t, u.servers.writes.Load())
}

func TestAnAbandonedConnectionMakesWayAtEachLimit(t *testing.T) {
	t.Parallel()
	for _, cfg := range []Config{{MaxConnsPerClient: 1}, {MaxConnsPerClient: 1, ExemptWaiting: true}, {MaxConns: 1}} {
		u := queueUpload(t, cfg, 20_000)
		u.hangUp(t)
		require.Equal(t, http.StatusOK, status1(t, client(t, u.addr, whole)))
	}
}
