package sidecar

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
)

var (
	errFull = errors.New("the upstream's connection limit is reached")
	errBusy = errors.New("the upstream's request limit is reached")
)

// overflows tells whether a limit of the upstream has refused a connection or request.
func overflows(err error) bool {
	return errors.Is(err, errFull) || errors.Is(err, errBusy) || errors.Is(err, errQueueFull)
}

// dial connects a TCP client to an instance. As with Envoy, it does not wait if the target has all its connections.
func (t *target) dial(ctx context.Context, address string) (net.Conn, error) {
	most := t.now.Load().limits.Connections
	if int(t.open.Add(1)) > most && most > 0 {
		t.open.Add(-1)
		return nil, errFull
	}
	left := sync.OnceFunc(func() { t.open.Add(-1) })
	c, err := t.connect(ctx, address, left)
	if err != nil {
		left()
	}
	return c, err
}

// dialForRequests connects the transport to an instance. The queue has bounded the connections that are in use, so
// idle ones make room. As with Envoy, each instance may have one beyond the limit: otherwise a round robin over more
// instances than connections would need a handshake for each request.
func (t *target) dialForRequests(ctx context.Context, address string) (net.Conn, error) {
	most := t.now.Load().limits.Connections
	if there, all := t.pooled.count(address); most > 0 && all >= most && there > 0 {
		t.web.CloseIdleConnections()
	}
	var established atomic.Bool // A cancelled handshake closes the connection on a goroutine of its own.
	c, err := t.connect(ctx, address, func() {
		if established.Load() {
			t.pooled.add(address, -1)
		}
	})
	if err == nil {
		t.pooled.add(address, 1)
		established.Store(true)
	}
	return c, err
}

// admit waits until a request may go to an instance, and returns the request to send. The caller has to call done
// once, when the response has ended. A request that waits does not count as a concurrent one, as with Envoy.
func (t *target) admit(r *http.Request, address string, waits func()) (_ *http.Request, done func(), _ error) {
	leave, shares := func() {}, !t.web.Protocols.HTTP1()
	if there, _ := t.pooled.count(address); !shares || there == 0 {
		if err := t.queue.enter(r.Context(), waits); err != nil {
			return nil, nil, err
		}
		leave = sync.OnceFunc(t.queue.leave)
		if shares { // With HTTP/2, the turn ends as soon as there is a connection, which the next request shares.
			r = r.WithContext(httptrace.WithClientTrace(r.Context(),
				&httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { leave() }}))
		}
	}
	done = func() {
		t.busy.Add(-1)
		leave()
	}
	if most := t.now.Load().limits.Requests; int(t.busy.Add(1)) > most && most > 0 {
		done()
		return nil, nil, errBusy
	}
	return r, done, nil
}

// census counts the established connections of a transport.
type census struct {
	mu        sync.Mutex
	byAddress map[string]int
	all       int
}

func (c *census) add(address string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAddress == nil {
		c.byAddress = map[string]int{}
	}
	c.all += n
	if c.byAddress[address] += n; c.byAddress[address] == 0 {
		delete(c.byAddress, address)
	}
}

func (c *census) count(address string) (there, all int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byAddress[address], c.all
}
