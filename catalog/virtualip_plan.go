package catalog

import (
	"bytes"
	"net/netip"

	"concord/catalog/entry"
	"concord/internal/field"
)

// AddressPlan says how the servers number virtual addresses. A row has an address in IPv4, from which its twin in IPv6
// follows.
type AddressPlan struct {
	VirtualRanges
	// InheritedIPv6 is set if the addresses came from a Consul that used IPv6. It is the twin of the first address of the
	// range for IPv4.
	InheritedIPv6 string
	RaftIndex
}

func (p *AddressPlan) Fields(c *field.Coder) {
	p.VirtualRanges.Fields(c)
	p.indexes(c)
	c.Since(sinceDistances)
	c.String(&p.InheritedIPv6)
	needsSince(c, sinceDistances, p.smallIPv6())
}

func (p *AddressPlan) restore(a *applier) (refusal string) {
	if err := p.Validate(); err != nil {
		return err.Error()
	}
	a.setRecord(virtualRangesKey, p)
	return ""
}

// ExportPlan returns the plan in a row of the state; nil if the row has something else.
func ExportPlan(k, value []byte) (*AddressPlan, error) {
	if !bytes.Equal(k, virtualRangesKey) {
		return nil, nil
	}
	return decode[AddressPlan](value)
}

func (r *reader) addressPlan() *AddressPlan {
	if p := find[AddressPlan](r, virtualRangesKey); p != nil {
		return p
	}
	return new(AddressPlan)
}

// RangeIPv4 is the range in which the servers choose.
func (v *VirtualRanges) RangeIPv4() netip.Prefix {
	if p, err := netip.ParsePrefix(v.IPv4); err == nil && p.Addr().Is4() {
		return p
	}
	return usualRange
}

// rangeIPv6 is not valid if there is none.
func (v *VirtualRanges) rangeIPv6() netip.Prefix {
	p, _ := netip.ParsePrefix(v.IPv6)
	return p
}

// smallIPv6 tells whether the range for IPv6 has no room for the 32 bits of an address.
func (v *VirtualRanges) smallIPv6() bool { return v.rangeIPv6().Bits() > 96 }

// consulsGap lies between the start of Consul's range for IPv6 and its addresses: it adds each distance in the form
// ::ffff:a.b.c.d.
const consulsGap = 0xffff << 32

// with is the plan for other ranges. The inherited twins stay, unless the range for IPv6 is not the one that gave them.
func (p *AddressPlan) with(ranges VirtualRanges) *AddressPlan {
	next := &AddressPlan{VirtualRanges: ranges}
	if ranges.IPv6 == "" || entry.Shifted(ranges.rangeIPv6().Addr(), consulsGap).String() == p.InheritedIPv6 {
		next.InheritedIPv6 = p.InheritedIPv6
	}
	return next
}

// addTwins tells a chain how its addresses are in IPv6.
func (p *AddressPlan) addTwins(c *entry.Chain) {
	first, _ := netip.ParseAddr(p.InheritedIPv6)
	c.VirtualRangeIPv6, c.VirtualInIPv6 = p.IPv6, first.Is6()
	if !first.Is6() && p.smallIPv6() {
		first = p.rangeIPv6().Addr()
	}
	if first.Is6() {
		c.VirtualOriginIPv6 = entry.Shifted(first, -entry.NumberOf(p.RangeIPv4().Addr())).String()
	}
}

func (p *AddressPlan) twinOf(ip netip.Addr) netip.Addr {
	var c entry.Chain
	p.addTwins(&c)
	twin, _ := netip.ParseAddr(c.InIPv6(ip.String()))
	return twin
}

// mayBeTwin tells whether an address in IPv6 is the twin of one that the servers may choose.
func (p *AddressPlan) mayBeTwin(twin netip.Addr) bool {
	end := func(ip netip.Addr) netip.Addr { all := ip.As16(); return netip.AddrFrom4([4]byte(all[12:])) }
	ip := entry.Shifted(end(twin), -entry.NumberOf(end(p.twinOf(netip.IPv4Unspecified()))))
	return p.twinOf(ip) == twin && (p.RangeIPv4().Contains(ip) || usualRange.Contains(ip))
}

// tagFor is an address in the tags of instances. They keep the family that they had in Consul, because after a rollback
// only these tags tell a second migration which addresses Consul gives out.
func (p *AddressPlan) tagFor(ip netip.Addr) string {
	if p.InheritedIPv6 != "" {
		ip = p.twinOf(ip)
	}
	return ip.String()
}
