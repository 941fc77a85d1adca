package memnet

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"concord/transport/network"
)

// Host is a machine. It has its own loopback addresses and ports.
type Host struct {
	n         *Network
	addrs     []netip.Addr
	listeners map[netip.AddrPort]*listener
	sockets   map[netip.AddrPort]*udpSocket
	conns     map[*conn]bool
	lastPort  uint16
	received  int
}

var _ network.Network = (*Host)(nil)

// Host adds a machine with addresses. Connections leave from the first one of their family, unless they name another.
func (n *Network) Host(addrs ...netip.Addr) *Host {
	h := &Host{n: n, listeners: map[netip.AddrPort]*listener{}, sockets: map[netip.AddrPort]*udpSocket{},
		conns: map[*conn]bool{}}
	h.SetAddrs(addrs...)
	return h
}

// SetAddrs replaces the host's addresses. A host that had one of the new ones loses it.
func (h *Host) SetAddrs(addrs ...netip.Addr) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	for _, a := range h.addrs {
		delete(h.n.hosts, a)
	}
	for _, a := range addrs {
		if old := h.n.hosts[a]; old != nil {
			old.addrs = slices.DeleteFunc(old.addrs, func(b netip.Addr) bool { return a == b })
		}
		h.n.hosts[a] = h
	}
	h.addrs = slices.Clone(addrs)
}

// HasAddress tells whether the host has an address (network.Interfaces).
func (h *Host) HasAddress(addr netip.Addr) (bool, error) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	return slices.Contains(h.addrs, addr), nil
}

// Received is how many bytes have arrived from other hosts, with their headers.
func (h *Host) Received() int {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	return h.received
}

// Listeners are the TCP addresses on which the host listens, in no order.
func (h *Host) Listeners() []netip.AddrPort {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	return slices.Collect(maps.Keys(h.listeners))
}

// ResetConnections aborts the host's connections to other hosts, and tells the peers if they can be reached.
func (h *Host) ResetConnections() {
	h.eachRemote(func(c *conn) {
		c.sendReset()
		c.abort(syscall.ECONNRESET)
	})
}

// DropConnections silently drops all further packets of the host's connections to other hosts, as a NAT does that has
// lost its table. New connections work.
func (h *Host) DropConnections() { h.eachRemote(func(c *conn) { c.dropped = true }) }

// ForgetConnections ends the host's connections to other hosts without a packet, as a loss of power does. The peers
// are left with half-open connections.
func (h *Host) ForgetConnections() { h.eachRemote(func(c *conn) { c.abort(syscall.ECONNABORTED) }) }

func (h *Host) eachRemote(f func(*conn)) {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	for c := range h.conns {
		if h.route(c.remote.Addr()) != h {
			f(c)
		}
	}
}

// SetName makes a host name resolve to addresses; none: it does not exist.
func (n *Network) SetName(name string, addrs ...netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[canonical(name)] = slices.Clone(addrs)
}

// SetSRV gives a name its SRV records.
func (n *Network) SetSRV(name string, records ...*net.SRV) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.srv[canonical(name)] = slices.Clone(records)
}

func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// LookupIP resolves the names given to SetName, and localhost.
func (h *Host) LookupIP(_ context.Context, name string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{ip.Unmap()}, nil
	}
	if canonical(name) == "localhost" {
		return []netip.Addr{localhost}, nil
	}
	return lookup(h.n, h.n.names, name)
}

// LookupSRV returns the records given to SetSRV.
func (h *Host) LookupSRV(_ context.Context, name string) ([]*net.SRV, error) {
	return lookup(h.n, h.n.srv, name)
}

func lookup[T any](n *Network, records map[string][]T, name string) ([]T, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if found := records[canonical(name)]; len(found) > 0 {
		return slices.Clone(found), nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}

// resolve returns the addresses of a "host:port". An empty host is the unspecified address.
func (h *Host) resolve(address string) (out []netip.AddrPort, err error) {
	name, text, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil, &net.AddrError{Err: "invalid port", Addr: text}
	}
	if name == "" {
		name = "::"
	}
	ips, err := h.LookupIP(context.Background(), name)
	for _, ip := range ips {
		out = append(out, netip.AddrPortFrom(ip, uint16(port)))
	}
	return out, err
}

// Dial tries the addresses of a name one after the other.
func (h *Host) Dial(ctx context.Context, protocol, address string, o network.Options) (net.Conn, error) {
	all, err := h.resolve(address)
	if err == nil && protocol != "tcp" && protocol != "udp" {
		err = net.UnknownNetworkError(protocol)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: protocol, Err: err}
	}
	var first error
	for _, to := range all {
		c, err := h.dial(ctx, protocol, to, o)
		if err == nil {
			return c, nil
		}
		if first == nil {
			first = &net.OpError{Op: "dial", Net: protocol, Addr: net.TCPAddrFromAddrPort(to), Err: err}
		}
	}
	return nil, first
}

func (h *Host) dial(ctx context.Context, protocol string, to netip.AddrPort, o network.Options) (net.Conn, error) {
	if to.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(localhost, to.Port())
	}
	if o.Allow != nil {
		if err := o.Allow(to.Addr()); err != nil {
			return nil, err
		}
	}
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	from, err := h.source(o.From, to.Addr())
	if err != nil {
		return nil, err
	}
	local := netip.AddrPortFrom(from, h.nextPort())
	if protocol == "udp" {
		return h.openUDP(local, to), nil
	}
	return h.connect(ctx, local, to, o)
}

// source is the address that a packet leaves from, if its socket is bound to an address.
func (h *Host) source(bound, to netip.Addr) (netip.Addr, error) {
	bound = bound.Unmap()
	switch {
	case !bound.IsValid() || bound.IsUnspecified():
	case h.route(bound) != h:
		return bound, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case bound.Is4() != to.Is4():
		return bound, errors.New("no suitable address found")
	case bound.IsLoopback() && h.route(to) != h:
		return bound, os.NewSyscallError("connect", syscall.EINVAL)
	default:
		return bound, nil
	}
	if h.route(to) == h {
		return to, nil
	}
	if i := slices.IndexFunc(h.addrs, func(a netip.Addr) bool { return a.Is4() == to.Is4() }); i >= 0 {
		return h.addrs[i], nil
	}
	return bound, os.NewSyscallError("connect", syscall.ENETUNREACH)
}

// nextPort returns an ephemeral port at which nothing listens.
func (h *Host) nextPort() uint16 {
	const first, count = 32768, 28232
	for {
		h.lastPort = (h.lastPort + 1) % count
		at := netip.AddrPortFrom(netip.IPv6Unspecified(), first+h.lastPort)
		if !taken(h.listeners, at) && !taken(h.sockets, at) {
			return at.Port()
		}
	}
}

// bind checks that a socket can be opened at an address, and chooses the port if it is 0.
func bind[T any](h *Host, open map[netip.AddrPort]*T, at netip.AddrPort) (netip.AddrPort, error) {
	if at.Port() == 0 {
		at = netip.AddrPortFrom(at.Addr(), h.nextPort())
	}
	switch {
	case !at.Addr().IsUnspecified() && h.route(at.Addr()) != h:
		return at, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case taken(open, at):
		return at, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	return at, nil
}

func taken[T any](open map[netip.AddrPort]*T, at netip.AddrPort) bool {
	for o := range open {
		if o.Port() == at.Port() && (o == at || o.Addr().IsUnspecified() || at.Addr().IsUnspecified()) {
			return true
		}
	}
	return false
}

// boundTo returns the socket that gets packets for an address; nil: there is none.
func boundTo[T any](open map[netip.AddrPort]*T, to netip.AddrPort) *T {
	for _, ip := range []netip.Addr{to.Addr(), netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if s := open[netip.AddrPortFrom(ip, to.Port())]; s != nil {
			return s
		}
	}
	return nil
}
