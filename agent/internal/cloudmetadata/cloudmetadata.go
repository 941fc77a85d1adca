// Package cloudmetadata knows the metadata services of clouds. They give the credentials of a machine to every program
// on it. So clients must not be able to make an agent ask them.
package cloudmetadata

import (
	"fmt"
	"net/netip"
	"slices"
)

var services = []netip.Prefix{
	netip.MustParsePrefix("169.254.0.0/16"),         // most clouds
	netip.MustParsePrefix("100.100.100.200/32"),     // Alibaba
	netip.MustParsePrefix("100.80.80.80/32"),        // UCloud
	netip.MustParsePrefix("100.96.0.96/32"),         // Volcano Engine, BytePlus
	netip.MustParsePrefix("168.63.129.16/32"),       // Azure
	netip.MustParsePrefix("192.0.0.192/32"),         // Oracle
	netip.MustParsePrefix("fd00:100::100:200/128"),  // Alibaba
	netip.MustParsePrefix("fd00:42::42/128"),        // Scaleway
	netip.MustParsePrefix("fd00:a9fe:a9fe::1/128"),  // Akamai
	netip.MustParsePrefix("fd00:c1::a9fe:a9fe/128"), // Oracle
	netip.MustParsePrefix("fd00:ec2::/32"),          // Amazon
	netip.MustParsePrefix("fd20:ce::254/128"),       // Google
	netip.MustParsePrefix("fe80::a9fe:a9fe/128"),    // OpenStack
}

// translated are networks whose addresses end with an IPv4 address. A network with NAT64 leads to that one.
var translated = []netip.Prefix{
	netip.MustParsePrefix("::/96"),
	netip.MustParsePrefix("::ffff:0:0:0/96"),
	netip.MustParsePrefix("64:ff9b::/96"),
	netip.MustParsePrefix("64:ff9b:1::/48"),
}

// Is tells whether an address may be that of a metadata service, in whatever form it is written.
func Is(address netip.Addr) bool {
	address = address.Unmap().WithZone("")
	if within(translated, address) {
		all := address.As16()
		address = netip.AddrFrom4([4]byte(all[12:]))
	}
	return within(services, address)
}

func within(list []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(address) })
}

// Refuse is for network.Options.Allow, which sees the address after the name was resolved.
func Refuse(to netip.Addr) error {
	if Is(to) {
		return fmt.Errorf("%s may be a cloud metadata service, so agents do not connect to it", to)
	}
	return nil
}
