package httpapi

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBlockingQueriesAreExemptFromTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	const limit, most = 3, 3 * waitingFactor
	f := &lockFake{asked: make(chan struct{}, most), release: make(chan struct{})}
	s, addr, program := secure(t, Config{MaxConnsPerClient: limit, ExemptWaiting: true}, f)
	program.Transport.(*http.Transport).MaxIdleConnsPerHost = 2 * most
	get := func(path string) int {
		resp, err := program.Get("https://" + addr + path)
		if !assert.NoError(t, err) {
			return 0
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		return resp.StatusCode
	}
	statuses := make(chan int, most)
	for range 2 { // all wake, and ask again
		for i := range most {
			go func() { statuses <- get("/v1/kv/" + strconv.Itoa(i) + "?index=9") }()
		}
		for range most {
			select {
			case <-f.asked:
			case status := <-statuses:
				t.Fatalf("a query ended with %d", status)
			}
		}
		require.Equal(t, http.StatusOK, get("/"))
		require.Equal(t, http.StatusTooManyRequests, get("/v1/kv/more?index=9"))
		for range most {
			f.release <- struct{}{}
			require.Equal(t, http.StatusNotFound, <-statuses)
		}
		s.rests(t)
	}
}

func TestOtherRequestsStillCountTowardsTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	const read = "GET /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n"
	f := &lockFake{asked: make(chan struct{}, 3), release: make(chan struct{})}
	s, addr := listen(t, Config{MaxConnsPerClient: 1, ExemptWaiting: true}, f, nil)
	idle := client(t, addr, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	require.Equal(t, http.StatusOK, status1(t, idle))
	s.rests(t)
	s.age(t, 1, time.Minute)
	var served []net.Conn
	for _, text := range []string{read, waiting} {
		served = append(served, client(t, addr, text))
		<-f.asked
	}
	_, err := io.Copy(io.Discard, idle)
	require.NoError(t, err, "it has made way")
	require.Equal(t, http.StatusTooManyRequests, status1(t, client(t, addr, read)))
	close(f.release)
	for _, c := range served {
		require.Equal(t, http.StatusNotFound, status1(t, c))
	}
}

func TestABurstOfHandshakesGetsMoreTime(t *testing.T) {
	t.Parallel()
	s, addr, _ := secure(t, Config{MaxConnsPerClient: 1, ExemptWaiting: true, HandshakeTimeout: time.Hour}, &fake{})
	slow, silent := client(t, addr, ""), client(t, addr, "")
	s.age(t, 2, 2*time.Hour)
	s.conns.endSilent()
	require.NoError(t, tls.Client(slow, &tls.Config{InsecureSkipVerify: true}).Handshake())
	s.age(t, 2, 2*time.Hour)
	s.conns.endSilent()
	_, err := io.Copy(io.Discard, silent)
	require.NoError(t, err)
}
