// Package interfaces lists the addresses of the host's network interfaces.
package interfaces

import (
	"fmt"
	"net"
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
