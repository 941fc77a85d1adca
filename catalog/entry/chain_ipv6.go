package entry

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"net/netip"
)

// UsualRangeIPv6 has the virtual addresses in IPv6 if the servers name no other range. It is a private one (RFC 4193).
const UsualRangeIPv6 = "fd63:6f6e:636f::/96"

// InIPv6 is the twin of a virtual address that the servers chose: its 32 bits, added to an origin in IPv6. So it needs
// no record of its own.
func (c *Chain) InIPv6(virtual string) string {
	ip, err := netip.ParseAddr(virtual)
	origin, _ := netip.ParseAddr(c.VirtualOriginIPv6)
	if !origin.IsValid() {
		within, _ := netip.ParsePrefix(cmp.Or(c.VirtualRangeIPv6, UsualRangeIPv6))
		origin = within.Addr()
	}
	if err != nil || !origin.IsValid() || !ip.Is4() {
		return virtual
	}
	return Shifted(origin, NumberOf(ip)).String()
}

// NumberOf is an address of IPv4 as a number.
func NumberOf(ip netip.Addr) int64 { return int64(binary.BigEndian.Uint32(ip.AsSlice())) }

// Shifted adds a number to an address. The result wraps around within the address's family.
func Shifted(ip netip.Addr, by int64) netip.Addr {
	all := ip.As16()
	low, carry := bits.Add64(binary.BigEndian.Uint64(all[8:]), uint64(by), 0)
	binary.BigEndian.PutUint64(all[8:], low)
	if ip.Is4() {
		return netip.AddrFrom4([4]byte(all[12:]))
	}
	binary.BigEndian.PutUint64(all[:8], binary.BigEndian.Uint64(all[:8])+uint64(by>>63)+carry)
	return netip.AddrFrom16(all)
}
