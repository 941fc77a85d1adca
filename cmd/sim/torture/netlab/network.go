// Package netlab builds a network for real processes, and breaks it. Each host is a Linux network namespace with a TUN
// device. A router in this process carries the packets between them, so both ends run the kernel's TCP. The router
// delays, limits, drops and counts packets, and forgets connections as a NAT does.
//
// It needs root and /dev/net/tun, but no tools. No host has a route to the machine's own network, and nothing outlives
// the process.
package netlab

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Network is a router and its hosts. It is safe for concurrent use.
type Network struct {
	closed chan struct{}

	mu          sync.Mutex
	hosts       []*Host
	rules       []func(Packet) bool
	paths       map[[2]*Host]*path
	connections map[[2]netip.AddrPort][2]*Host // of TCP; packets of any other connection are dropped
}

// New returns a network without hosts.
func New() *Network {
	return &Network{closed: make(chan struct{}), paths: map[[2]*Host]*path{},
		connections: map[[2]netip.AddrPort][2]*Host{}}
}

// Available returns an error that says what this machine or user lacks to build networks.
func Available() error {
	n := New()
	defer n.Close()
	_, err := n.AddHost(Address(1))
	return err
}

// AddHost adds a host with one of the addresses that Address returns.
func (n *Network) AddHost(address netip.Addr) (*Host, error) {
	h := &Host{network: n, jobs: make(chan func())}
	ready := make(chan error)
	go h.serve(ready)
	if err := <-ready; err != nil {
		return nil, err
	}
	n.mu.Lock()
	n.hosts = append(n.hosts, h)
	n.mu.Unlock()
	go n.forward(h)
	return h, h.SetAddresses(address)
}

// Close removes all hosts.
func (n *Network) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.closed)
	for _, h := range n.hosts {
		h.tun.Close()
	}
}

// Drop silently drops the packets that match, until Heal. The rule must not call the network.
func (n *Network) Drop(matches func(Packet) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = append(n.rules, matches)
}

// Heal removes the rules of Drop.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = nil
}

// Forget drops all further packets of a host's present TCP connections, as a NAT does that has lost its table. New
// connections work. Heal does not bring the old ones back.
func (n *Network) Forget(h *Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.connections, func(_ [2]netip.AddrPort, ends [2]*Host) bool { return ends[0] == h || ends[1] == h })
}

// forward routes what a host sends, until the network closes.
func (n *Network) forward(from *Host) {
	buffer := make([]byte, 1<<16)
	for {
		size, err := from.tun.Read(buffer)
		if err != nil {
			return
		}
		if to := n.route(from, buffer[:size]); to != nil {
			to.tun.Write(buffer[:size]) // an error loses the packet
		}
	}
}

// route drops or queues a packet, or returns the host that gets it at once.
func (n *Network) route(from *Host, data []byte) *Host {
	p, ok := parse(data)
	if !ok {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	p.From, p.To = from, n.owner(p.Destination.Addr())
	if p.To == nil || !n.passes(p) {
		return nil
	}
	now := time.Now()
	wait, ok := p.To.limit.admit(now, len(data))
	if !ok {
		return nil
	}
	way := n.path(from, p.To)
	way.bytes += len(data)
	if wait += from.delay + p.To.delay; wait == 0 && p.To.limit.bytesPerSecond == 0 {
		return p.To
	}
	select {
	case way.inFlight <- delayed{slices.Clone(data), now.Add(wait)}:
	default:
	}
	return nil
}

func (n *Network) owner(address netip.Addr) *Host {
	for _, h := range n.hosts {
		if slices.Contains(h.addresses, address) {
			return h
		}
	}
	return nil
}

// passes applies the rules and tracks connections.
func (n *Network) passes(p Packet) bool {
	if slices.ContainsFunc(n.rules, func(matches func(Packet) bool) bool { return matches(p) }) {
		return false
	}
	if p.syn {
		n.connections[p.connection()] = [2]*Host{p.From, p.To}
	}
	_, known := n.connections[p.connection()]
	return known || !p.TCP
}

func (n *Network) path(from, to *Host) *path {
	p := n.paths[[2]*Host{from, to}]
	if p == nil {
		p = &path{inFlight: make(chan delayed, maxInFlight)}
		n.paths[[2]*Host{from, to}] = p
		go p.deliver(to)
	}
	return p
}
