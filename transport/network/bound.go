package network

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"

	"concord/internal/sys/socketerr"
)

// Bound is a network whose connections leave from one address of the host, as firewalls may demand.
//
// Some destinations, such as another datacenter, may be unreachable from that address. For such a destination, the
// routing table chooses the local address.
type Bound struct {
	Network
	// From is the local address. If it is zero or unspecified, the routing table always chooses the address.
	From netip.Addr
	// Detoured, if not nil, is called when a connection to the address to succeeded only from another local address.
	Detoured func(from netip.Addr, to string)
}

// headStart is how long the bound address is tried alone: until the second SYN had its chance.
const headStart = 1300 * time.Millisecond

// suits tells whether the bound address can lead to another. A host name may have one that does.
func (b Bound) suits(address string) bool {
	from := b.From.Unmap()
	if !from.IsValid() || from.IsUnspecified() {
		return false
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return !from.IsLoopback()
	}
	to := at.Addr().Unmap()
	return to.Is4() == from.Is4() && to.IsLoopback() == from.IsLoopback()
}

// Dial implements Network.
func (b Bound) Dial(ctx context.Context, protocol, address string, o Options) (net.Conn, error) {
	if o.From.IsValid() || !b.suits(address) {
		return b.Network.Dial(ctx, protocol, address, o)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var other net.Conn
	failed, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-ctx.Done():
			return
		case <-failed:
		case <-time.After(headStart):
		}
		if c, err := b.Network.Dial(ctx, protocol, address, o); err == nil {
			other = c
			cancel()
		}
	}()
	bound := o
	bound.From = b.From.Unmap()
	c, err := b.Network.Dial(ctx, protocol, address, bound)
	if err == nil || socketerr.Is(err, syscall.ECONNREFUSED) { // the host was reached
		cancel()
	} else {
		close(failed)
	}
	<-done
	switch {
	case other == nil:
		return c, err
	case err == nil:
		other.Close()
		return c, nil
	}
	if local, _ := netip.ParseAddrPort(other.LocalAddr().String()); local.Addr() != bound.From && b.Detoured != nil {
		b.Detoured(local.Addr(), address)
	}
	return other, nil
}
