package httpapi

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// A client that shuts down its sending half gets its response. The read of one that has gone ends.
func TestHalfClosedClientsStillWait(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		for _, parkFrom := range []int{0, 100} {
			l := newLot(t, Config{}, secure, func(s *Server) { s.cohorts.from = parkFrom })
			a := l.ask(getting(watchKey + "&raw"))
			require.NoError(t, closeWrite(a.Conn))
			read := <-l.reads
			_, err := a.r.Peek(3) // the server has noticed
			require.NoError(t, err)
			require.NoError(t, read.ctx.Err())
			read.reply <- keyWith("new")
			require.Equal(t, "new", a.body())

			a = l.ask(getting(watchKey))
			read = <-l.reads
			require.NoError(t, a.Close())
			<-read.ctx.Done()
			l.settled()
		}
	}
}

// What follows a request with faulty framing is no new request, and a body that cannot be read is not stored as empty.
func TestFaultyFramingEndsTheConnection(t *testing.T) {
	t.Parallel()
	const rest = "\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
	for _, secure := range []bool{false, true} {
		l := newLot(t, Config{}, secure)
		for head, want := range map[string]int{"PUT /v1/kv/a HTTP/1.0\r\nConnection: keep-alive": http.StatusBadRequest,
			"GET /robots.txt HTTP/1.1\r\nContent-Length: 1": http.StatusOK} {
			a := l.ask("GET /robots.txt HTTP/1.1" + rest)
			resp, _ := a.response()
			require.False(t, resp.Close, "chunks alone are no fault")
			a.send(head + rest + getting("/robots.txt"))
			resp, _ = a.response()
			require.Equal(t, want, resp.StatusCode)
			more, _ := io.ReadAll(a.r) // the end may be a reset
			require.Empty(t, more)
		}
	}
}
