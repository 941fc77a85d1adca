package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/loopback/loopbacktest"
)

// listen serves on a port of loopback.
func listen(t *testing.T, cfg Config, b endpoint.Backend, change func(*Server)) (s *Server, addr string) {
	t.Helper()
	return serveOn(t, loopbacktest.Listen(t), cfg, b, change)
}

func serveOn(t *testing.T, l net.Listener, cfg Config, b endpoint.Backend, change func(*Server)) (s *Server, addr string) {
	s = New(cfg, b, hclog.NewNullLogger())
	if change != nil {
		change(s)
	}
	go func() { _ = s.Serve(l, nil) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Close(ctx)
	})
	return s, l.Addr().String()
}

// client sends the beginning of a request, or a whole one.
func client(t *testing.T, addr, text string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = io.WriteString(c, text)
	require.NoError(t, err)
	return c
}

func status1(t *testing.T, c net.Conn) int {
	t.Helper()
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	return resp.StatusCode
}

const (
	stalled = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nx"
	whole   = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"
	waiting = "GET /v1/kv/a?index=9 HTTP/1.1\r\nHost: x\r\n\r\n"
)

// age makes all connections older, once there are so many.
func (s *Server) age(t *testing.T, n int, by time.Duration) {
	t.Helper()
	require.Eventually(t, func() bool {
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		mine := s.conns.byHost["127.0.0.1"].conns
		if len(mine) != n {
			return false
		}
		for c := range mine {
			if c.lateSince.Load() == 0 {
				continue // it waits for the server
			}
			c.lateSince.Add(-int64(by))
		}
		return true
	}, 10*time.Second, time.Millisecond)
}

// rests waits until the server knows that all its clients are idle. They have their answers a moment before.
func (s *Server) rests(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool {
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		for c := range s.conns.byHost["127.0.0.1"].conns {
			if !c.idle.Load() {
				return false
			}
		}
		return true
	}, 10*time.Second, time.Millisecond)
}

// An attacker fills the connections of an address with silence, or with requests that never end. Other clients of that
// address still get in. A client that waits for an answer keeps its connection.
func TestSilentClientsMakeRoom(t *testing.T) {
	t.Parallel()
	f := &lockFake{asked: make(chan struct{}, 10), release: make(chan struct{})}
	s, addr := listen(t, Config{MaxConnsPerClient: 3}, f, nil)
	patient := client(t, addr, waiting)
	<-f.asked
	client(t, addr, stalled)
	client(t, addr, "")
	s.age(t, 3, 0)
	refused := client(t, addr, "")
	resp, err := http.ReadResponse(bufio.NewReader(refused), nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusTooManyRequests, resp.StatusCode, "nobody was silent for long")
	require.NotEmpty(t, resp.Header.Get("Date"))
	require.Equal(t, "1", resp.Header.Get("Retry-After"))
	for range 2 {
		s.age(t, 3, 2*grace)
		c := client(t, addr, waiting)
		<-f.asked
		defer func() { require.Equal(t, 404, status1(t, c)) }()
	}
	s.age(t, 3, 2*grace)
	require.Equal(t, http.StatusTooManyRequests, status1(t, client(t, addr, "")), "all others wait for answers")
	close(f.release)
	require.Equal(t, 404, status1(t, patient))
}

// lockFake answers reads when the test allows it.
type lockFake struct {
	endpoint.Agent
	asked, release chan struct{}
}

func (f *lockFake) As(string) endpoint.Agent { return f }

func (f *lockFake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	f.asked <- struct{}{}
	select {
	case <-f.release:
		return answer((*catalog.DirEntry)(nil))
	case <-ctx.Done():
		return &wire.Response{Code: wire.Unknown, Err: "gone"}
	}
}

func impatient(s *Server) {
	s.conns.clientTimeout = 1500 * time.Millisecond // a busy machine needs some to begin with a request
	s.conns.header = s.conns.clientTimeout
}

// A client must send its body, and read its answer. Only a client that waits for a change may be silent.
func TestClientsHaveToGoOn(t *testing.T) {
	t.Parallel()
	f := &lockFake{asked: make(chan struct{}, 10), release: make(chan struct{})}
	_, addr := listen(t, Config{}, f, impatient)
	patient := client(t, addr, waiting)
	withBody := client(t, addr, strings.Replace(waiting, "\r\n\r\n", "\r\nContent-Length: 2\r\n\r\n{}", 1))
	<-f.asked
	<-f.asked
	var slow []net.Conn
	for _, text := range []string{stalled, "PUT /v1/nowhere HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nx",
		"GET /v1/kv", strings.Replace(stalled, "\r\n\r\nx", "\r\nExpect: 100-continue\r\n\r\n", 1)} {
		slow = append(slow, client(t, addr, text))
	}
	for _, c := range slow {
		_, err := io.Copy(io.Discard, c)
		require.NoError(t, err, "the connection ends")
	}
	close(f.release)
	require.Equal(t, 404, status1(t, patient), "it was waiting longer than they")
	require.Equal(t, 404, status1(t, withBody), "what a read says beside its URL changes nothing")
}

func bigList(n, size int) *wire.Response {
	var list []*catalog.DirEntry
	for i := range n {
		list = append(list, &catalog.DirEntry{Key: fmt.Sprint("k", i), Value: make([]byte, size)})
	}
	return answer(list)
}

// A client that asks for a large list and does not read it is disconnected, and its memory is free again.
func TestAnswersHaveToBeRead(t *testing.T) {
	t.Parallel()
	s, addr := listen(t, Config{}, &fake{resp: bigList(64, 1<<20)}, impatient)
	c := client(t, addr, "GET /v1/kv/?recurse HTTP/1.1\r\nHost: x\r\n\r\n")
	held := s.limits.Responses.Used
	_, err := c.Read(make([]byte, 1))
	require.NoError(t, err)
	require.GreaterOrEqual(t, held(), 64<<20)
	require.Eventually(t, func() bool { return held() == 0 }, 30*time.Second, time.Millisecond)
	n, _ := io.Copy(io.Discard, c)
	require.Less(t, n, int64(64<<20))
}

// A list that alone takes more than the room for all is sent to its end.
func TestLongestLists(t *testing.T) {
	t.Parallel()
	list := make([]*catalog.Node, 1100)
	for i := range list {
		list[i] = &catalog.Node{Node: fmt.Sprint("n", i), Meta: map[string]string{"a": strings.Repeat("x", 10<<10)}}
	}
	_, addr := listen(t, Config{}, &fake{resp: answer(list)}, func(s *Server) { s.limits.Responses.SetLimit(1 << 20) })
	resp, err := http.Get("http://" + addr + "/v1/catalog/nodes")
	require.NoError(t, err)
	defer resp.Body.Close()
	var got []*catalog.Node
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&got))
	require.Len(t, got, len(list))
}

// Answers of a kilobyte and more are compressed for clients that ask for it, and caches learn of it.
func TestCompression(t *testing.T) {
	t.Parallel()
	_, addr := listen(t, Config{}, &fake{resp: bigList(3, 100<<10)}, nil)
	get := func(path, accept string) *http.Response {
		r, err := http.NewRequest("GET", "http://"+addr+path, nil)
		require.NoError(t, err)
		r.Header.Set("Accept-Encoding", accept)
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		t.Cleanup(func() { _ = resp.Body.Close() })
		require.Equal(t, "Accept-Encoding", resp.Header.Get("Vary"))
		return resp
	}
	small := get("/v1/status/leader", "gzip")
	require.Empty(t, small.Header.Get("Content-Encoding"))
	large := get("/v1/kv/?recurse", "gzip")
	require.Equal(t, "gzip", large.Header.Get("Content-Encoding"))
	packed, err := io.ReadAll(large.Body)
	require.NoError(t, err)
	require.Less(t, len(packed), 100<<10)
	plain, err := io.ReadAll(get("/v1/kv/?recurse", "identity").Body)
	require.NoError(t, err)
	require.Greater(t, len(plain), 400<<10)
	bare, err := http.ReadResponse(bufio.NewReader(client(t, addr, "GET /v1/kv/?recurse HTTP/1.1\r\nHost: x\r\n\r\n")), nil)
	require.NoError(t, err)
	require.Equal(t, "Accept-Encoding", bare.Header.Get("Vary"), "a cache must not give this one to others")
	r, err := http.Get("http://" + addr + "/v1/kv/?recurse") // net/http asks for gzip, and unpacks it
	require.NoError(t, err)
	defer r.Body.Close()
	unpacked, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	require.True(t, r.Uncompressed)
	require.Equal(t, plain, unpacked)
}

func TestAllowedMethods(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"POST", "OPTIONS"} {
		w := request1(t, &fake{}, method, "/v1/kv/a", "")
		require.Equal(t, []string{"OPTIONS,GET,PUT,DELETE"}, w.Header()["Allow"], "one line, as in Consul")
		require.Equal(t, method == "OPTIONS", w.Code == 200)
	}
	require.Equal(t, "method POST not allowed", strings.TrimSpace(request1(t, &fake{}, "POST", "/v1/status/leader", "").Body.String()))
}

// A sender can be late only while the server reads. The server's own work in between, such as writing a snapshot to a
// slow disk, does not count. A byte now and then is too little.
func TestWhatASenderOwes(t *testing.T) {
	t.Parallel()
	_, ours := net.Pipe()
	now := clock()
	for _, c := range []struct{ due, left, want time.Duration }{
		{now - time.Hour, now - time.Hour, now},
		{now - time.Minute, now, now - time.Minute},
	} {
		b := &body{ReadCloser: io.NopCloser(strings.NewReader("abc")), c: &conn{Conn: ours, of: &conns{clientTimeout: time.Hour}}, due: c.due, left: c.left}
		n, err := b.Read(make([]byte, 10))
		require.NoError(t, err)
		require.Equal(t, 3, n)
		require.InDelta(t, c.want.Seconds(), b.due.Seconds(), 30)
	}
}

// A client hears that its body is too large before it has sent it.
func TestTooLargeIsSaidAtOnce(t *testing.T) {
	t.Parallel()
	_, addr := listen(t, Config{}, &fake{}, nil)
	for _, more := range []string{"", "Expect: 100-continue\r\n"} {
		c := client(t, addr, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n"+more+"Content-Length: 5000000000\r\n\r\n")
		require.Equal(t, http.StatusRequestEntityTooLarge, status1(t, c))
	}
}

// An agent reads 1 MiB of a registration or an update and no more, whether the client says how long it is or not.
func TestBodiesForTheAgentAreBounded(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"PUT /v1/agent/check/register", "PUT /v1/agent/check/update/a",
		"PUT /v1/agent/service/register", "POST /v1/agent/connect/authorize"} {
		method, path, _ := strings.Cut(target, " ")
		for size, want := range map[int]int{1 << 20: http.StatusBadRequest, 1<<20 + 1: http.StatusRequestEntityTooLarge} {
			for _, length := range []int64{int64(size), -1} {
				r, w := newRequest(method, path)
				r.Body, r.ContentLength = io.NopCloser(strings.NewReader(strings.Repeat(" ", size))), length
				New(Config{Config: endpoint.Config{Connect: true}}, &fake{}, hclog.NewNullLogger()).ServeHTTP(w, r)
				require.Equal(t, want, w.Code, "%s: %s", target, w.Body)
			}
		}
	}
}

// A client may be slow for a time only, however steadily it goes on. That concerns one body, and one part of an answer.
// A stream of many parts never ends for it.
func TestSlowClientsEnd(t *testing.T) {
	t.Parallel()
	theirs, pipe := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, theirs) }()
	c := &conn{Conn: pipe, of: &conns{clientTimeout: time.Hour, read: 1, write: 1}}
	for range 3 {
		_, err := c.Write(make([]byte, pieceSize))
		require.NoError(t, err)
	}
	n, err := c.Write(make([]byte, 3*pieceSize))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Equal(t, pieceSize, n)
	_, err = pipe.Write(nil)
	require.ErrorIs(t, err, io.ErrClosedPipe)

	for limit, want := range map[time.Duration]error{0: nil, time.Hour: nil, 1: os.ErrDeadlineExceeded} {
		_, pipe := net.Pipe()
		b := &body{ReadCloser: io.NopCloser(strings.NewReader("abc")), c: &conn{Conn: pipe, of: c.of}, limit: limit}
		_, err := b.Read(make([]byte, 3))
		require.ErrorIs(t, err, want)
	}
}

// Clients at many addresses cannot shut the others out either. At the bound for all, the most silent one is closed.
func TestSilentClientsOfManyAddresses(t *testing.T) {
	t.Parallel()
	f := &lockFake{asked: make(chan struct{}, 10), release: make(chan struct{})}
	l := loopbacktest.Listen(t)
	s, addr := serveOn(t, l, Config{MaxConns: 3, MaxConnsPerClient: 2}, f,
		func(s *Server) { s.conns.stalls.burst = 20 * time.Millisecond })
	patient := client(t, addr, waiting)
	<-f.asked
	open := func() int {
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		return len(s.conns.active) + len(s.conns.waiting)
	}
	for i := range 50 {
		l.DialFrom(net.IPv4(127, 0, 23, byte(i+1)))
	}
	require.LessOrEqual(t, open(), 3)
	late := client(t, addr, waiting)
	<-f.asked
	require.LessOrEqual(t, open(), 3)
	close(f.release)
	require.Equal(t, 404, status1(t, patient), "who waits for an answer stays")
	require.Equal(t, 404, status1(t, late))
}

// A client that had an answer before, and may ask again, stays as long as there are others that never asked.
func TestIdleClientsStayForLonger(t *testing.T) {
	t.Parallel()
	s, addr := listen(t, Config{MaxConns: 2}, &fake{resp: answer((*catalog.DirEntry)(nil))}, nil)
	const ask = "GET /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n"
	idle := client(t, addr, ask)
	require.Equal(t, 404, status1(t, idle))
	s.rests(t)
	silent := client(t, addr, "")
	for range 3 {
		s.age(t, 2, 2*grace)
		next := client(t, addr, "")
		_, err := io.Copy(io.Discard, silent)
		require.NoError(t, err, "it makes room")
		silent = next
	}
	_, err := io.WriteString(idle, ask)
	require.NoError(t, err)
	require.Equal(t, 404, status1(t, idle))
}

// watchedWriter calls a function before each write.
type watchedWriter struct {
	http.ResponseWriter
	before func()
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.before()
	return w.ResponseWriter.Write(p)
}

// The result of a prepared query is a list of its own, which needs room beside the one that was read.
func TestRoomForResultsOfQueries(t *testing.T) {
	t.Parallel()
	instances := make([]*catalog.CheckServiceNode, admission.LargeResponse/admission.EntrySize+1)
	for i := range instances {
		instances[i] = &catalog.CheckServiceNode{Node: &catalog.Node{}, Service: &catalog.NodeService{}}
	}
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		if _, ok := req.Read.Query.(*catalog.FindQuery); ok {
			return answer([]*catalog.PreparedQuery{{Name: "web", Service: catalog.ServiceQuery{Service: "web"}}})
		}
		return answer(instances)
	}}
	room := func(path string) int {
		s, w := New(Config{Config: inDC1}, f, hclog.NewNullLogger()), httptest.NewRecorder()
		peak := 0
		s.ServeHTTP(watchedWriter{w, func() { peak = max(peak, s.limits.Responses.Used()) }}, httptest.NewRequest("GET", path, nil))
		require.Equal(t, http.StatusOK, w.Code)
		return peak
	}
	require.Equal(t, room("/v1/health/service/web")+len(instances)*admission.EntrySize, room("/v1/query/web/execute"))
}
