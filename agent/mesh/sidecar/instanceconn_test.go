package sidecar

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"

	"github.com/stretchr/testify/require"
)

// A service sends a second response behind its first. The next request takes the connection before the transport has
// seen that surplus. It is retried if that is safe, and never gets the surplus.
func TestSurplusReachesNoOtherRequest(t *testing.T) {
	t.Parallel()
	for _, method := range []string{http.MethodGet, http.MethodDelete} {
		idle, taken := make(chan struct{}), make(chan struct{}, surplusRetries+1)
		serve := func(c net.Conn) {
			defer c.Close()
			response := func(text string) string {
				return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(text), text)
			}
			for in := bufio.NewReader(c); ; {
				r, err := http.ReadRequest(in)
				if err != nil {
					return
				}
				if r.URL.Path == "/first" {
					io.WriteString(c, response("")+response("surplus"))
					continue
				}
				taken <- struct{}{}
				io.WriteString(c, response("own"))
			}
		}
		to := &target{web: transport("http", func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go serve(far)
			return newInstanceConn(near), nil
		})}
		defer to.web.CloseIdleConnections()

		// This hook stops the transport between the release of the connection and its next read.
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{PutIdleConn: func(error) {
			close(idle)
			<-taken
		}})
		first, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://service/first", nil)
		require.NoError(t, err)
		go to.roundTrip(first)
		<-idle

		next, err := http.NewRequestWithContext(t.Context(), method, "http://service/next", nil)
		require.NoError(t, err)
		res, err := to.roundTrip(next)
		if method != http.MethodGet {
			require.ErrorIs(t, err, errSurplus)
			continue
		}
		require.NoError(t, err)
		body, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.Equal(t, "own", string(body))
	}
}
