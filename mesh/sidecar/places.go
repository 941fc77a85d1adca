package sidecar

import (
	"net"
	"slices"
)

// uncovered leaves out the addresses whose connections arrive at another one, such as 0.0.0.0 with the same port. The
// system would let only one of the two listen. In Go, a listener for all addresses has those of both families.
func uncovered(all []address) []address {
	everywhere := map[string]address{} // by port
	for _, at := range slices.Backward(all) {
		if host, port, err := net.SplitHostPort(at.at); err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
			everywhere[port] = at
		}
	}
	return slices.DeleteFunc(all, func(at address) bool {
		_, port, _ := net.SplitHostPort(at.at)
		wide, covered := everywhere[port]
		return covered && wide != at
	})
}
