// Package memory is a network inside one process, for tests. It opens no socket and sets no timer, so it also works in
// the virtual time of testing/synctest, if it is made inside the bubble.
//
// Any string is an address. Envelopes arrive at once and in order, unless [Network.Isolate] has cut an address off, or
// the receiver is so slow that its queue is full. The network has no delays and no random faults: use sim/lab for
// delays and faults.
//
// Envelope.Conn is always 0. A stream envelope to an address without an endpoint causes a Refused event, and a stream
// envelope that is dropped for another reason causes an Unreachable event.
package memory

import (
	"bytes"
	"fmt"
	"sync"

	"concord/transport"
)

// These bound what waits for the handler of one endpoint.
const (
	queueLen   = 1 << 14
	queueBytes = 4 * transport.MaxStream
)

// Network connects its endpoints. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex // also for the state of all endpoints
	endpoints map[transport.Addr]*endpoint
	isolated  map[transport.Addr]int
}

// New returns a network without endpoints.
func New() *Network {
	return &Network{endpoints: map[transport.Addr]*endpoint{}, isolated: map[transport.Addr]int{}}
}

// Endpoint returns a new endpoint at an address. The address is free again after Close, so a test can restart a node.
// It panics if the address is empty or in use, which is a mistake in the test.
func (n *Network) Endpoint(addr transport.Addr) transport.Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	if addr == "" {
		panic("memory: the address is empty: give each endpoint a name")
	}
	if n.endpoints[addr] != nil {
		panic(fmt.Sprintf("memory: the address %q is in use: close its endpoint first, or choose another address", addr))
	}
	e := &endpoint{net: n, addr: addr, more: sync.NewCond(&n.mu)}
	n.endpoints[addr] = e
	return e
}

// Isolate drops all that is sent between an address and all other addresses, until heal is called. The isolation
// outlasts a restart of the endpoint. An address that was isolated twice must be healed twice. Calling one heal again
// does nothing.
func (n *Network) Isolate(addr transport.Addr) (heal func()) {
	add := func(d int) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.isolated[addr] += d
	}
	add(1)
	return sync.OnceFunc(func() { add(-1) })
}

type endpoint struct {
	net     *Network
	addr    transport.Addr
	running sync.WaitGroup

	more   *sync.Cond
	queue  []arrival
	bytes  int
	closed bool
}

// arrival is a call of the handler, with the size of the payload that it holds.
type arrival struct {
	call func(transport.Handler)
	size int
}

func (e *endpoint) Address() transport.Addr { return e.addr }

func (e *endpoint) Start(h transport.Handler) {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	if e.closed {
		return
	}
	e.running.Go(func() {
		for call := e.next(); call != nil; call = e.next() {
			call(h)
		}
	})
}

// next waits for an arrival. It returns nil after Close.
func (e *endpoint) next() func(transport.Handler) {
	e.net.mu.Lock()
	defer e.net.mu.Unlock()
	for len(e.queue) == 0 && !e.closed {
		e.more.Wait()
	}
	if e.closed {
		return nil
	}
	a := e.queue[0]
	e.queue[0] = arrival{}
	e.queue, e.bytes = e.queue[1:], e.bytes-a.size
	return a.call
}

// push tells whether there was room. The network's lock is held.
func (e *endpoint) push(size int, call func(transport.Handler)) bool {
	if len(e.queue) >= queueLen || e.bytes+size > queueBytes {
		return false
	}
	e.queue, e.bytes = append(e.queue, arrival{call, size}), e.bytes+size
	e.more.Signal()
	return true
}

func (e *endpoint) Send(out transport.Envelope) {
	size := len(out.Payload)
	if size > transport.MaxStream || out.Class.Datagram() && size > transport.MaxDatagram {
		return // as on sockets
	}
	in := transport.Envelope{From: e.addr, To: out.To, Class: out.Class, Payload: bytes.Clone(out.Payload)}
	n := e.net
	n.mu.Lock()
	defer n.mu.Unlock()
	failure := transport.Unreachable
	switch to := n.endpoints[out.To]; {
	case e.closed:
		return
	case to != e && n.isolated[e.addr]+n.isolated[out.To] > 0:
	case to == nil:
		failure = transport.Refused
	case to.push(size, func(h transport.Handler) { h.Deliver(in) }):
		return
	}
	if !out.Class.Datagram() {
		event := transport.Event{Type: failure, Class: in.Class, Peer: in.To, Unsent: [][]byte{in.Payload}}
		e.push(size, func(h transport.Handler) { h.PeerEvent(event) })
	}
}

func (e *endpoint) Close() error {
	e.net.mu.Lock()
	if !e.closed {
		e.closed, e.queue = true, nil
		delete(e.net.endpoints, e.addr)
		e.more.Signal()
	}
	e.net.mu.Unlock()
	e.running.Wait()
	return nil
}
