package sidecar

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
)

// behindSidecars runs a service behind two proxies, and connects to the first one.
func behindSidecars(t *testing.T, service http.HandlerFunc) net.Conn {
	w := newWorld(t, domain)
	api, web := w.sidecar("api", server(t, service), "http"), w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(api)
	w.run(web)
	return dialTest(t, at)
}

// The service echoes each piece of the body, and the client sends the next one only then.
func TestResponseDuringUpload(t *testing.T) {
	t.Parallel()
	const pieces = "abcdefghijklmnopqrst"
	for framing, piece := range map[string]string{"Transfer-Encoding: chunked": "1\r\n%c\r\n", "Content-Length: 20": "%c"} {
		c := behindSidecars(t, func(w http.ResponseWriter, r *http.Request) {
			control := http.NewResponseController(w)
			control.EnableFullDuplex()
			for control.Flush() == nil {
				if _, err := io.CopyN(w, r.Body, 1); err != nil {
					fmt.Fprint(w, err)
					return
				}
			}
		})
		fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: api\r\n%s\r\n\r\n", framing)
		res, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err, framing)
		echoed := bufio.NewReader(res.Body)
		for _, want := range []byte(pieces) {
			fmt.Fprintf(c, piece, want)
			got, err := echoed.ReadByte()
			require.NoError(t, err, framing)
			require.Equal(t, want, got, framing)
		}
		if strings.HasSuffix(framing, "chunked") {
			io.WriteString(c, "0\r\n\r\n")
		}
		end, err := io.ReadAll(echoed)
		require.NoError(t, err, framing)
		require.Equal(t, "EOF", string(end), framing)
	}
}

// The rest of a body that the service did not wait for is no new request.
func TestEarlyResponseEndsTheConnection(t *testing.T) {
	t.Parallel()
	c := behindSidecars(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // or Go's server waits for the body
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	})
	io.WriteString(c, "POST / HTTP/1.1\r\nHost: api\r\nTransfer-Encoding: chunked\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusRequestEntityTooLarge, res.StatusCode)
	require.True(t, res.Close)
}

// handled is a service that serves HTTP on each connection.
type handled struct{ http.HandlerFunc }

func (handled) connect(l *listener, c *guarded) { l.http(c) }

// The client gets an early response at once, and has headerTimeout to end its upload. The clock is virtual.
func TestStalledUploadEndsAfterAnEarlyResponse(t *testing.T) {
	t.Parallel()
	refusals := map[string]http.HandlerFunc{
		"the proxy": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) },
		"the service": func(w http.ResponseWriter, r *http.Request) {
			f := forwardTo(nil)
			f.targets[0].web.RegisterProtocol("http", earlyRefusal{})
			f.serve(w, r, 0)
		}}
	for refuser, refuse := range refusals {
		for _, framing := range []string{"Content-Length: 9", "Content-Length: 9\r\nExpect: 100-continue", "Transfer-Encoding: chunked"} {
			synctest.Test(t, func(t *testing.T) {
				l := &listener{service: handled{refuse}, requests: make(chan net.Conn), ctx: t.Context(), closing: t.Context()}
				l.limitHeaders(0)
				client, conn := net.Pipe()
				defer client.Close()
				l.http(conn)
				begun := time.Now()
				client.SetDeadline(begun.Add(headerTimeout + time.Second))
				fmt.Fprintf(client, "PUT / HTTP/1.1\r\nHost: api\r\n%s\r\n\r\n", framing)
				from := bufio.NewReader(client)
				res, err := http.ReadResponse(from, nil)
				if err == nil && res.StatusCode == http.StatusContinue {
					res, err = http.ReadResponse(from, nil)
				}
				require.NoError(t, err, "%s, %s", refuser, framing)
				require.Equal(t, http.StatusForbidden, res.StatusCode)
				require.Less(t, time.Since(begun), time.Second)
				_, err = io.ReadAll(from)
				require.NoError(t, err, "%s, %s", refuser, framing)
			})
		}
	}
}

// earlyRefusal is a next hop that responds while the proxy waits for the body.
type earlyRefusal struct{}

func (earlyRefusal) RoundTrip(r *http.Request) (*http.Response, error) {
	go io.Copy(io.Discard, r.Body)
	synctest.Wait()
	return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

// What follows a request with faulty framing is no new request.
func TestFaultyFramingEndsTheConnection(t *testing.T) {
	t.Parallel()
	for head, want := range map[string]int{"1.0\r\nConnection: keep-alive": 400, "1.1\r\nContent-Length: 1": 200} {
		c := behindSidecars(t, func(w http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
		fmt.Fprintf(c, "POST / HTTP/%s\r\nHost: api\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", head)
		res, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err)
		require.Equal(t, want, res.StatusCode)
		require.True(t, res.Close)
	}
}

// An abandoned attempt takes nothing away from the next one, even if it was waiting for the client.
func TestRetryGetsTheWholeBody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		head := strings.Repeat("a", replayed)
		rest, client := io.Pipe()
		body := &kept{from: io.MultiReader(strings.NewReader(head), rest)}
		go io.Copy(io.Discard, body.reader())
		synctest.Wait()
		require.True(t, body.rewind())
		io.WriteString(client, "b")
		go func() {
			io.WriteString(client, "c")
			client.Close()
		}()
		got, err := io.ReadAll(body.reader())
		require.NoError(t, err)
		require.Equal(t, head+"bc", string(got))
		require.False(t, body.rewind())
	})
}

// slowBody delivers a byte after each pause.
type slowBody struct {
	left  int
	pause time.Duration
}

func (b *slowBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	time.Sleep(b.pause)
	b.left--
	return copy(p, "x"), nil
}

// forwardTo leads to a service in memory, which reads a whole request before it responds.
func forwardTo(respond func(net.Conn)) *forward {
	to := new(target)
	to.web = transport("http", func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				io.Copy(io.Discard, r.Body)
				respond(far)
			}
		}()
		return newInstanceConn(near), nil
	})
	to.set(&reach{}, balance.Settings{}, []state.Endpoint{{Address: "service", Port: 80, Healthy: true}})
	return &forward{p: New(nil), protocol: "http", candidates: candidates{targets: []*target{to}}}
}

// hijackable is a response writer with a connection.
type hijackable struct {
	http.ResponseWriter
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), bufio.NewWriter(h.conn)), nil
}

func TestWebSocketOutlivesTheRequestTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := forwardTo(func(far net.Conn) {
			io.WriteString(far, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			time.Sleep(time.Hour)
			io.WriteString(far, "late")
		})
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
		client, conn := net.Pipe()
		go f.serve(hijackable{httptest.NewRecorder(), conn}, r, time.Second)
		got, err := io.ReadAll(client)
		time.Sleep(time.Hour) // until the service has ended
		require.NoError(t, err)
		require.Regexp(t, `(?s)^HTTP/1.1 101 .*late$`, string(got))
	})
}

// The service's time begins with the end of the upload. The clock is virtual.
func TestTimeouts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pause, think, limit, idle time.Duration
		want                      int
	}{
		"a slow upload":                 {time.Minute, requestTimeout - time.Second, 0, 0, http.StatusOK},
		"a slow upload, route timeout":  {time.Minute, time.Second, 2 * time.Second, 0, http.StatusOK},
		"a stalled upload":              {uploadTimeout + time.Second, 0, 0, 0, http.StatusRequestTimeout},
		"a slow service":                {time.Minute, requestTimeout + time.Second, 0, 0, http.StatusGatewayTimeout},
		"a slow service, route timeout": {time.Minute, 3 * time.Second, 2 * time.Second, 0, http.StatusGatewayTimeout},
		"no timeout":                    {0, time.Hour, decide.NoTimeout, 0, http.StatusOK},
		"no idle timeout":               {uploadTimeout + time.Second, 0, 0, decide.NoTimeout, http.StatusOK},
		"never idle for long":           {time.Second, time.Second, 0, 2 * time.Second, http.StatusOK},
		"an idle client":                {3 * time.Second, 0, 0, 2 * time.Second, http.StatusRequestTimeout},
		"an idle service":               {time.Second, 3 * time.Second, 0, 2 * time.Second, http.StatusGatewayTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := forwardTo(func(far net.Conn) {
				time.Sleep(c.think)
				io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			})
			f.timeouts.idle = c.idle
			w := httptest.NewRecorder()
			f.serve(w, httptest.NewRequest(http.MethodPut, "/", &slowBody{18, c.pause}), c.limit)
			require.Equal(t, c.want, w.Code, name)
			time.Sleep(time.Hour) // until the client and the service have ended
		})
	}
}

// A service may refuse an upload and close at once. The write that fails then must not hide its response.
func TestFailedWriteKeepsTheResponse(t *testing.T) {
	t.Parallel()
	c := behindSidecars(t, func(w http.ResponseWriter, r *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(conn, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
		conn.Close()
	})
	io.WriteString(c, "PUT / HTTP/1.1\r\nHost: api\r\nContent-Length: 4194304\r\n\r\n")
	go c.Write(make([]byte, 4<<20))
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusRequestEntityTooLarge, res.StatusCode)
}

// lateRefusal is a next hop whose response to a cut-off upload overtakes the cancellation.
type lateRefusal struct{}

func (lateRefusal) RoundTrip(r *http.Request) (*http.Response, error) {
	io.Copy(io.Discard, r.Body)
	return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

func TestBadBodyIsNotBlamedOnTheService(t *testing.T) {
	t.Parallel()
	f, w := forwardTo(nil), httptest.NewRecorder()
	f.targets[0].web.RegisterProtocol("http", lateRefusal{})
	f.serve(w, httptest.NewRequest(http.MethodPost, "/", iotest.ErrReader(io.ErrUnexpectedEOF)), 0)
	require.Equal(t, http.StatusBadRequest, w.Code)
}
