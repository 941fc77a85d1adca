package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"concord/internal/sys/interfaces"
)

// shared are the address ranges of carriers and clouds that are private, too (RFC 6598).
var shared = netip.MustParsePrefix("100.64.0.0/10")

// ownAddress finds the machine's one address for others.
func ownAddress(v6 bool) (netip.Addr, error) {
	active, rest, err := interfaces.Addrs()
	if err != nil {
		return netip.Addr{}, err
	}
	return forOthers(active, rest, v6)
}

// forOthers finds the one best address. As in Consul, that is a private one of IPv4 or a public one of IPv6, on an
// active interface. Other interfaces count after those, since one that is down at boot may be up a moment later.
// Loopback counts only on a host without a network: one that waits for its address must not start with it.
func forOthers(active, rest []net.Addr, v6 bool) (netip.Addr, error) {
	preferred := func(ip netip.Addr) bool { return ip.IsGlobalUnicast() && (ip.IsPrivate() || shared.Contains(ip)) != v6 }
	for _, choice := range []struct {
		among []net.Addr
		fits  func(netip.Addr) bool
	}{
		{active, preferred}, {rest, preferred},
		{active, netip.Addr.IsGlobalUnicast}, {rest, netip.Addr.IsGlobalUnicast},
		{active, func(ip netip.Addr) bool { return !v6 && ip.IsLinkLocalUnicast() }},
		{rest, func(ip netip.Addr) bool { return !v6 && ip.IsLoopback() && len(active) == 0 }},
	} {
		var found []netip.Addr
		for _, a := range choice.among {
			p, err := netip.ParsePrefix(a.String())
			if ip := p.Addr().Unmap(); err == nil && ip.Is6() == v6 && choice.fits(ip) {
				found = append(found, ip)
			}
		}
		if len(found) > 1 {
			return netip.Addr{}, fmt.Errorf("the host has several addresses (%v)", found)
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}
	return netip.Addr{}, errors.New("the host has no routable address")
}
