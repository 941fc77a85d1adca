//go:build system && linux

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"concord/agent/test/testcluster"
	"concord/internal/sys/sleep"
)

// callPace is the pause between two calls of a caller. Forbidden calls are half as frequent.
const callPace = 250 * time.Millisecond

// ping is what TCP services and WebSockets echo. A proxy that takes it for HTTP refuses it.
const ping = "\x00ping\n"

// meshPath is a way through the mesh.
type meshPath struct {
	name     string
	address  string // where calls enter
	stranger string // the same for a caller whom an intention denies; empty: the service speaks HTTP, and /secret is denied
}

// call makes a call over a new connection.
func (p meshPath) call() error {
	if p.stranger == "" {
		return fetch(p.address + "/")
	}
	return pingOnce(p.address)
}

// trespass makes a call that must be refused.
func (p meshPath) trespass() error {
	if p.stranger == "" {
		return fetch(p.address + "/secret")
	}
	return pingOnce(p.stranger)
}

// open opens a long connection. To an HTTP service that is a WebSocket, because proxies may close idle connections.
func (p meshPath) open() (*echoConn, error) {
	c, err := dialEcho(p.address)
	if err != nil {
		return nil, err
	}
	if p.stranger == "" {
		err = c.upgrade()
	}
	if err == nil {
		err = c.ping()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func fetch(url string) error {
	status, text, err := get("http://"+url, nil)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%d %s", status, text)
	}
	return err
}

func pingOnce(address string) error {
	c, err := dialEcho(address)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.ping()
}

// echoConn is a connection to a service that echoes.
type echoConn struct {
	net.Conn
	in *bufio.Reader
}

func dialEcho(address string) (*echoConn, error) {
	c, err := net.DialTimeout("tcp", address, testcluster.Patience)
	if err != nil {
		return nil, err
	}
	return &echoConn{c, bufio.NewReader(c)}, nil
}

func (c *echoConn) send(text string) error {
	c.SetDeadline(time.Now().Add(testcluster.Patience))
	_, err := io.WriteString(c, text)
	return err
}

func (c *echoConn) ping() error {
	if err := c.send(ping); err != nil {
		return err
	}
	line, err := c.in.ReadString('\n')
	if err == nil && line != ping {
		err = fmt.Errorf("the echo is %q", line)
	}
	return err
}

const webSocket = "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n"

func (c *echoConn) upgrade() error {
	if err := c.send("GET / HTTP/1.1\r\nHost: api\r\n" + webSocket); err != nil {
		return err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err == nil && res.StatusCode != http.StatusSwitchingProtocols {
		err = fmt.Errorf("the upgrade gets %s", res.Status)
	}
	return err
}

// httpService responds to all requests with 200, and echoes on WebSockets. It returns its port.
func httpService(t *testing.T) int {
	return serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			return
		}
		if c, in, err := http.NewResponseController(w).Hijack(); err == nil {
			defer c.Close()
			io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\n"+webSocket)
			io.Copy(c, in.Reader)
		}
	})
}

// authzService is a server for ext-authz, which denies /secret. It returns its port.
func authzService(t *testing.T) int {
	return serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/secret" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
}

func serveHTTP(t *testing.T, serve http.HandlerFunc) int {
	s := httptest.NewServer(serve)
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// callKind tells the three callers of a path apart.
type callKind int

const (
	newCall   callKind = iota // over a new connection; it may open the long one
	longCall                  // over the long connection
	trespass                  // it must be refused
	callKinds                 // their number
)

// meshCallers call over all paths until they are stopped. A call counts for the event during which it ends.
type meshCallers struct {
	stop func()

	mu    sync.Mutex
	row   *meshRow
	begun []time.Time // the last call that each caller has ended
}

func startCallers(paths []meshPath, first *meshRow) *meshCallers {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	c := &meshCallers{row: first, begun: make([]time.Time, len(paths)*int(callKinds)), stop: func() { cancel(); all.Wait() }}
	for i, p := range paths {
		id := i * int(callKinds)
		all.Go(func() { c.repeat(ctx, id, callPace, func() { c.count(p, newCall, p.call()) }) })
		all.Go(func() { c.repeat(ctx, id+1, 2*callPace, func() { c.count(p, trespass, p.trespass()) }) })
		all.Go(func() { c.hold(ctx, id+2, p) })
	}
	return c
}

// repeat makes the calls of one caller. The callers take turns, so that they do not all want the processor at once.
func (c *meshCallers) repeat(ctx context.Context, id int, pace time.Duration, call func()) {
	for pause := pace * time.Duration(id) / time.Duration(len(c.begun)); sleep.For(ctx, pause); pause = pace {
		begun := time.Now()
		call()
		c.mu.Lock()
		c.begun[id] = begun
		c.mu.Unlock()
	}
}

// hold keeps a connection for as long as it can, and then opens the next one.
func (c *meshCallers) hold(ctx context.Context, id int, p meshPath) {
	var conn *echoConn
	c.repeat(ctx, id, callPace, func() {
		var err error
		if conn != nil {
			err = conn.ping()
			if c.count(p, longCall, err); err == nil {
				return
			}
			conn.Close()
		}
		conn, err = p.open()
		c.count(p, newCall, err)
	})
	if conn != nil {
		conn.Close()
	}
}

func (c *meshCallers) count(p meshPath, kind callKind, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.row.count(p.name, kind, err)
}

// countIn makes the calls count in another row.
func (c *meshCallers) countIn(row *meshRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.row = row
}

// cell returns the present counts of a path.
func (c *meshCallers) cell(path string) meshCell {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.row.cells[path]
}

// flush lets calls go on for a time, and then until each caller has begun and ended another one.
func (c *meshCallers) flush(after time.Duration) {
	end := time.Now().Add(after)
	lags := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.ContainsFunc(c.begun, end.After)
	}
	for lags() { // each call has a deadline
		time.Sleep(callPace / 5)
	}
}
