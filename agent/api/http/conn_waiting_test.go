package httpapi

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/descriptors"
)

// Blocking queries borrow what other listeners do not use, but leave room for requests that do not block.
func TestWaitingClientsLeaveRoom(t *testing.T) {
	t.Parallel()
	const size, most = 64, 64 - 64/reserved
	f := &lockFake{asked: make(chan struct{}, 2*size), release: make(chan struct{})}
	pool := descriptors.NewPool(size)
	other := pool.Part(size/2, nil)
	s, addr := listen(t, Config{MaxConns: 8, Descriptors: pool}, f, func(s *Server) { s.cohorts.gathering = 0 })
	var patient []net.Conn
	for range most {
		patient = append(patient, client(t, addr, waiting))
		<-f.asked
	}
	var refused []net.Conn
	for _, path := range []string{"/v1/kv/a?index=9", "/v1/agent/members?hash=1", "/v1/stream?read=a:/v1/kv/a"} {
		refused = append(refused, client(t, addr, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n"))
	}
	for _, c := range refused {
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err)
		text, _ := io.ReadAll(resp.Body)
		require.Equal(t, errManyWaiting.Text, string(text))
		require.Equal(t, http.StatusTooManyRequests, resp.StatusCode)
		require.Equal(t, "1", resp.Header.Get("Retry-After"))
		require.True(t, resp.Close)
	}
	served := func() {
		for range 2 * size / reserved { // each stays open, until a later one needs its place
			require.Equal(t, http.StatusOK, status1(t, client(t, addr, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")))
		}
	}
	served()
	for range size / 2 {
		other.Take()
		other.Settle()
	}
	s.conns.mu.Lock()
	require.LessOrEqual(t, len(s.conns.active)+len(s.conns.waiting), size/2, "the lender gets its share back")
	s.conns.mu.Unlock()
	served()
	close(f.release)
	answered := 0
	for _, c := range patient {
		if _, err := http.ReadResponse(bufio.NewReader(c), nil); err == nil {
			answered++
		}
	}
	require.Equal(t, most/2, answered)
}

// A client whose connection is refused reads why, also if it is still sending a body.
func TestRefusalIsNoReset(t *testing.T) {
	t.Parallel()
	f := &lockFake{asked: make(chan struct{}, 1), release: make(chan struct{})}
	defer close(f.release)
	_, addr := listen(t, Config{MaxConnsPerClient: 1}, f, nil)
	client(t, addr, waiting)
	<-f.asked
	for range 20 {
		resp, err := http.Post("http://"+addr+"/v1/txn", "", strings.NewReader(strings.Repeat("x", 20<<10)))
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, tooManyOfClient, string(text))
	}
}

// burst sends requests on new connections before the server accepts any, and returns the connections.
func burst(t *testing.T, s *Server, requests []string) (conns []net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	for _, text := range requests {
		conns = append(conns, client(t, l.Addr().String(), text))
	}
	go func() { _ = s.Serve(l, nil) }()
	return conns
}

// unhurried lets the listeners stall for as long as a busy machine needs.
func unhurried(s *Server) {
	s.conns.stalls.burst, s.conns.evictAfter, s.cohorts.gathering = time.Minute, time.Minute, 0
}

// A burst of blocking queries over the limit costs no other client its connection, whether that is idle or new.
func TestABurstAtTheLimitClosesNobody(t *testing.T) {
	t.Parallel()
	const size, most, quick = 128, 128 - 128/reserved, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	f := &lockFake{asked: make(chan struct{}, size), release: make(chan struct{})}
	defer close(f.release)
	s, addr := listen(t, Config{MaxConns: 8, Descriptors: descriptors.NewPool(size)}, f, unhurried)
	for range most {
		client(t, addr, waiting)
		<-f.asked
	}
	idle := client(t, addr, quick)
	require.Equal(t, http.StatusOK, status1(t, idle))
	var requests []string
	for range 20 {
		requests = append(requests, waiting, waiting, waiting, waiting, "GET / HTTP/1.0\r\n\r\n")
	}
	for i, c := range burst(t, s, requests) {
		want := http.StatusOK
		if requests[i] == waiting {
			want = http.StatusTooManyRequests
		}
		require.Equal(t, want, status1(t, c), "request %d", i)
	}
	_, err := io.WriteString(idle, quick)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status1(t, idle))
}

func TestEachOfManyRefusalsArrives(t *testing.T) {
	t.Parallel()
	f := &lockFake{asked: make(chan struct{}, 1), release: make(chan struct{})}
	defer close(f.release)
	s, addr := listen(t, Config{MaxConns: 2 * reserved, MaxConnsPerClient: 1}, f, unhurried)
	client(t, addr, waiting)
	<-f.asked
	for _, c := range burst(t, s, slices.Repeat([]string{waiting}, 100)) {
		text, err := io.ReadAll(c)
		require.NoError(t, err, "it was reset")
		require.Contains(t, string(text), tooManyOfClient)
	}
}

// Strangers cannot keep the listeners from accepting for more than half of the time.
func TestStallsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cs := &conns{stalls: stalls{burst: longestStall}}
		began := time.Now()
		for cs.stall() {
		}
		require.InDelta(t, 2*longestStall, time.Since(began), float64(10*stallStep))
		time.Sleep(10 * stallStep)
		require.True(t, cs.stall())
	})
}
