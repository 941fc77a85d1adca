package httpapi

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
)

// secure serves HTTPS with a certificate for example.com, and returns a client that trusts it.
func secure(t *testing.T, cfg Config, b endpoint.Backend) (*Server, string, *http.Client) {
	t.Helper()
	model := httptest.NewUnstartedServer(nil)
	model.StartTLS()
	defer model.Close()
	s := New(cfg, b, hclog.NewNullLogger())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l, &tls.Config{Certificates: model.TLS.Certificates}) }()
	t.Cleanup(func() {
		_ = s.Close(t.Context()) // which has ended
		require.NoError(t, <-served)
	})
	trusting := model.Client().Transport.(*http.Transport).Clone()
	t.Cleanup(trusting.CloseIdleConnections)
	return s, l.Addr().String(), &http.Client{Transport: trusting}
}

// A client that does not finish its handshake, or makes no request after it, loses its connection soon. One that made a
// request keeps it.
func TestHandshakesEnd(t *testing.T) {
	t.Parallel()
	s, addr, c := secure(t, Config{HandshakeTimeout: time.Second}, nil) // The good handshakes must fit, too.
	get := func() {
		resp, err := c.Get("https://" + addr + "/robots.txt")
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, robots, string(text))
		require.NoError(t, resp.Body.Close())
	}
	get()
	silent := []net.Conn{client(t, addr, ""), client(t, addr, "\x16\x03\x01")}
	shaken, err := tls.Dial("tcp", addr, c.Transport.(*http.Transport).TLSClientConfig)
	require.NoError(t, err)
	for _, end := range append(silent, shaken) {
		require.NoError(t, end.SetDeadline(time.Now().Add(20*time.Second)))
		_, err := end.Read(make([]byte, 1))
		require.Error(t, err)
		require.False(t, strings.Contains(err.Error(), "timeout"), "the server waits")
		end.Close() // it fails to send its alert if the server has reset the connection
	}
	get()
	require.Eventually(t, func() bool { // net/http notices a moment later that a connection has ended
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		return len(s.conns.byHost["127.0.0.1"].conns) == 1 // of the client that made both requests
	}, 20*time.Second, time.Millisecond)
}
