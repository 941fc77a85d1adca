// Package interfaces lists the addresses of the host's network interfaces.
package interfaces

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Addrs returns the addresses of the interfaces that are up and lead to other hosts, and those of the rest: the
// loopback interface, and all that are down.
func Addrs() (active, rest []net.Addr, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, nil, fmt.Errorf("the host's interfaces cannot be read: %w", err)
	}
	for _, i := range all {
		addrs, err := i.Addrs()
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("the addresses of the interface %s cannot be read: %w", i.Name, err)
		case i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp:
			active = append(active, addrs...)
		default:
			rest = append(rest, addrs...)
		}
	}
	return active, rest, nil
}

// Has tells whether an interface has an address. An interface that is down counts too, because Linux still accepts packets for
// its address on the other interfaces.
func Has(addr netip.Addr) (bool, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return false, fmt.Errorf("the host's addresses cannot be read: %w", err)
	}
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(addr.AsSlice())
	}), nil
}
