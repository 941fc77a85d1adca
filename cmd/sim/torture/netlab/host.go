package netlab

import (
	"context"
	"net"
	"net/netip"
	"os"
	"time"
)

// Host is a network namespace with a loopback device and one link, which leads to the router. The namespace has no
// name: it vanishes with its last thread, process and socket.
type Host struct {
	network *Network
	tun     *os.File
	jobs    chan func()

	// The network's mutex guards these.
	addresses []netip.Addr
	delay     time.Duration
	limit     bucket
}

// Do runs f inside the host. Sockets that f opens and processes that it starts belong to the host; those of other
// goroutines do not. A process with a Pdeathsig gets it when the network closes. Calls run one after the other.
func (h *Host) Do(f func() error) error {
	done := make(chan error, 1)
	select {
	case h.jobs <- func() { done <- f() }:
		return <-done
	case <-h.network.closed:
		return net.ErrClosed
	}
}

// Dial connects from the host to an IP address and port.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, err // a name would be resolved and dialled by other goroutines, outside the host
	}
	err = h.Do(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Address returns the nth address of the subnet that all hosts share.
func Address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(n)}) }

// SetAddresses replaces the host's addresses. Connections that choose no source leave from the first.
func (h *Host) SetAddresses(addresses ...netip.Addr) error {
	h.network.mu.Lock()
	old := len(h.addresses)
	h.addresses = addresses
	h.network.mu.Unlock()
	return h.Do(func() error { return replaceAddresses(old, addresses) })
}

// SetDelay delays both directions of the host's link, so its round trips take twice that much longer.
func (h *Host) SetDelay(d time.Duration) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.delay = d
}

// SetBandwidth limits what the host receives, in Mbit/s. Zero means no limit.
func (h *Host) SetBandwidth(mbit float64) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.limit = bucket{bytesPerSecond: mbit * 1e6 / 8}
}

// ReceivedFrom counts the bytes that were routed to the host from others, with their IP headers.
func (h *Host) ReceivedFrom(others ...*Host) (bytes int) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	for _, from := range others {
		if p := h.network.paths[[2]*Host{from, h}]; p != nil {
			bytes += p.bytes
		}
	}
	return bytes
}
