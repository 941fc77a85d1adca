// Package loopback tells at which addresses a machine reaches itself.
package loopback

import (
	"net"
	"slices"
	"strings"
)

// The addresses of both families.
const (
	IPv4 = "127.0.0.1"
	IPv6 = "::1"
)

// LacksIPv4 tells that this machine has no such address.
func LacksIPv4() bool {
	all, err := net.InterfaceAddrs()
	return err == nil && !slices.ContainsFunc(all, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.IsLoopback() && n.IP.To4() != nil
	})
}

// Usual leads to a program that listens at all addresses of this machine.
func Usual() string {
	if LacksIPv4() {
		return IPv6
	}
	return IPv4
}

// Network is what to listen at an address with, for "tcp" or "udp". On a machine without 127.0.0.1, Go believes that no
// socket can serve both families, and takes "::" for 0.0.0.0.
func Network(network, address string) string {
	if strings.HasPrefix(address, "[::]:") && LacksIPv4() {
		return network + "6"
	}
	return network
}
