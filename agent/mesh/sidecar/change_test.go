package sidecar

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// While certificates and roots change, no connection fails.
func TestRotation(t *testing.T) {
	t.Parallel()
	w, next := newWorld(t, domain), newWorld(t, domain)
	api := w.sidecar("api", echo(t), "tcp")
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "tcp")
	_, at := calls(w, web, "tcp", "api", api)
	caller := w.run(web)
	standing := dialTest(t, at)
	speak := func(what string) {
		for _, c := range []net.Conn{standing, dialTest(t, at)} {
			got, err := says(c, what)
			require.NoError(t, err, what)
			require.Equal(t, what, got)
		}
	}
	speak("before")
	with := func(s *state.Proxy, from *world, roots ...*catalog.Root) *state.Proxy {
		changed := *s
		changed.Roots, changed.Leaf = roots, from.leaf(s.Leaf.Service)
		return &changed
	}
	require.NoError(t, callee.Set(with(api, w, w.root, next.root)))
	speak("the callee trusts both roots")
	require.NoError(t, caller.Set(with(web, next, w.root, next.root)))
	speak("the caller has a certificate of the next root")
	require.NoError(t, callee.Set(with(api, next, next.root)))
	speak("the callee trusts only the next root")
	require.Error(t, callee.Set(&state.Proxy{}), "a state without certificates changes nothing")
	speak("still")
}

func TestDrain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	inside, leave := make(chan struct{}), make(chan struct{})
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		close(inside)
		<-leave
		io.WriteString(w, "done")
	}), "http")
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	caller := w.run(web)
	answer := make(chan string, 1)
	go func() {
		_, text, _ := get(t, "http://"+at)
		answer <- text
	}()
	<-inside
	stopped := make(chan struct{}, 2)
	for _, p := range []*Proxy{callee, caller} {
		go func() {
			p.Stop(20 * time.Second)
			stopped <- struct{}{}
		}()
	}
	require.Eventually(t, func() bool {
		c, err := net.Dial("tcp", at)
		if err == nil {
			c.Close()
		}
		return err != nil
	}, 10*time.Second, time.Millisecond, "a proxy that ends accepts nothing more")
	close(leave)
	require.Equal(t, "done", <-answer, "but the request that was on its way is answered")
	<-stopped
	<-stopped
}

// An instance that accepts connections and then says nothing costs clients a moment, and only at first.
func TestSilentInstance(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	var tried atomic.Int32
	go func() {
		for {
			c, err := silent.Accept()
			if err != nil {
				return
			}
			defer c.Close()
			tried.Add(1)
		}
	}()
	api := w.sidecar("api", echo(t), "tcp")
	w.run(api)
	dead := *api
	dead.Registration.Port = silent.Addr().(*net.TCPAddr).Port
	web := w.sidecar("web", echo(t), "tcp")
	u, at := calls(w, web, "tcp", "api", &dead, api)
	for _, target := range u.Chain.Targets {
		target.ConnectTimeout = entry.Span(time.Hour) // A client that has to wait for this gets no answer.
	}
	w.run(web)
	const clients = 20
	for range clients {
		_, err := says(dialTest(t, at), "hello")
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { return tried.Load() > 0 }, 20*time.Second, time.Millisecond)
	// Its pause doubles from a second, so this many attempts would take more than a minute.
	require.Less(t, int(tried.Load()), clients/2-1, "it does not get its half of the clients")
}

func TestSockets(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Host) }), "http")
	api.Registration.SocketPath = filepath.Join(t.TempDir(), "api.sock")
	w.run(api)
	web := w.sidecar("web", echo(t), "http")
	u, at := calls(w, web, "http", "api")
	for id := range u.Endpoints {
		u.Endpoints[id] = []state.Endpoint{{SocketPath: api.Registration.SocketPath, Healthy: true}}
	}
	w.run(web)
	_, text, _ := get(t, "http://"+at)
	require.Equal(t, at, text, "the name of the host stays")
}

// The limits of an upstream bound its requests.
func TestLimits(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	var inside atomic.Int64
	leave := make(chan struct{})
	api := w.sidecar("api", server(t, func(http.ResponseWriter, *http.Request) {
		inside.Add(1)
		<-leave
	}), "http")
	w.run(api)
	web := w.sidecar("web", echo(t), "http")
	u, at := calls(w, web, "http", "api", api)
	u.Config["limits"] = map[string]any{"max_concurrent_requests": 2}
	w.run(web)
	codes := make(chan int, 3)
	for range 2 {
		go func() {
			code, _, _ := get(t, "http://"+at)
			codes <- code
		}()
	}
	require.Eventually(t, func() bool { return inside.Load() == 2 }, 10*time.Second, time.Millisecond)
	code, text, _ := get(t, "http://"+at)
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, text, "limit is reached")
	close(leave)
	require.Equal(t, "200 200", fmt.Sprint(<-codes, " ", <-codes))
}

// Whatever a stranger sends, the proxy closes the connection, and goes on.
func FuzzFirstBytes(f *testing.F) {
	w := newWorld(f, domain)
	api := w.sidecar("api", echo(f), "http")
	api.Registration.Config.Config["handshake_timeout_ms"] = 200
	p := w.run(api)
	at := fmt.Sprintf("127.0.0.1:%d", api.Registration.Port)
	for _, s := range []string{"", "GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\x16",
		"\x16\x03\x01\xff\xff\x01",
		"\x16\x03\x01\x00\x05\x01\x00\x00\x01\x03", "\x15\x03\x03\x00\x02\x01\x00"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, first []byte) {
		c := dialTest(t, at)
		c.Write(first)
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c) // ends only because the proxy closes the connection
		p.mu.Lock()
		defer p.mu.Unlock()
		require.Len(t, p.listeners, 1)
	})
}
