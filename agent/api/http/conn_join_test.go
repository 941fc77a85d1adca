package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// writeCounter counts the writes to all of its connections.
type writeCounter struct {
	net.Listener
	writes atomic.Int64
}

func (l *writeCounter) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, l}, err
}

type countedConn struct {
	net.Conn
	of *writeCounter
}

func (c countedConn) Write(p []byte) (int, error) {
	c.of.writes.Add(1)
	return c.Conn.Write(p)
}

// The sizes include each one at which a response just fills the buffer of net/http. A write that is kept back there
// without a successor would leave the client waiting.
func TestResponseTakesOneWrite(t *testing.T) {
	t.Parallel()
	value := make([]byte, 2*pieceSize)
	rand.NewChaCha8([32]byte{}).Read(value) // compression leaves it as long
	s := New(Config{}, &fake{respond: func(req *wire.Request) *wire.Response {
		size, _ := strconv.Atoi(req.Read.Query.(*catalog.KVGetQuery).Key)
		return &wire.Response{Answer: &catalog.Answer{Value: &catalog.DirEntry{Value: value[:size]}}}
	}}, hclog.NewNullLogger())
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l := &writeCounter{Listener: inner}
	go func() { _ = s.Serve(l, nil) }()
	defer s.Close(context.Background())

	sizes := []int{1, 8 << 10, 30 << 10, pieceSize, pieceSize + 1, len(value)}
	for size := 3500; size < 4200; size++ {
		sizes = append(sizes, size)
	}
	for _, plain := range []bool{true, false} {
		c := &http.Client{Transport: &http.Transport{DisableCompression: plain}, Timeout: time.Minute}
		defer c.CloseIdleConnections()
		for _, size := range sizes {
			url, before := fmt.Sprintf("http://%s/v1/kv/%d?raw", l.Addr(), size), l.writes.Load()
			resp, err := c.Get(url)
			require.NoError(t, err, size)
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err, size)
			require.True(t, bytes.Equal(value[:size], body), size)
			if plain && size > 4096 && size < pieceSize {
				require.Equal(t, int64(1), l.writes.Load()-before, size)
			}
			resp, err = c.Head(url)
			require.NoError(t, err, size)
			require.Equal(t, http.StatusOK, resp.StatusCode)
		}
	}
}
