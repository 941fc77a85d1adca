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

// Has tells whether an interface that is up has an address. It is cheaper than Addrs on a host with many containers, because
// each read of one interface's addresses costs as much as a read of all addresses.
func Has(addr netip.Addr) (bool, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return false, fmt.Errorf("the host's addresses cannot be read: %w", err)
	}
	found := count(all, addr)
	if found == 0 {
		return false, nil
	}
	list, err := net.Interfaces()
	if err != nil {
		return false, fmt.Errorf("the host's interfaces cannot be read: %w", err)
	}
	for _, i := range slices.DeleteFunc(list, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }) {
		addrs, _ := i.Addrs() // an interface that has just been removed has none
		found -= count(addrs, addr)
	}
	return found > 0, nil
}

func count(all []net.Addr, addr netip.Addr) (n int) {
	for _, a := range all {
		if network, ok := a.(*net.IPNet); ok && network.IP.Equal(addr.AsSlice()) {
			n++
		}
	}
	return n
}
