package archive

import (
	"math/bits"
	"net/netip"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// numbering makes virtual addresses of the distances in an archive's records. They wait until their range is known.
//
// Concord's archives have the range in a last record. Consul has it only in its configuration. But its records come
// before the instances, and an instance in the mesh is tagged with its service's address.
type numbering struct {
	waiting   []taken
	distances map[string]int64 // of the waiting records, by the names of their services in lower case
	farthest  int64
	plan      catalog.AddressPlan
}

// overflowDistance is more than any range has given out. Such an address is from 240.0.0.0/4, because its range was full.
const overflowDistance = 1 << 24

// postpone takes a record with virtual addresses.
func (n *numbering) postpone(t taken) {
	if n.distances == nil {
		n.distances = map[string]int64{}
	}
	v := t.all[0].(*catalog.VirtualAddresses)
	n.distances[strings.ToLower(v.Service)] = entry.NumberOf(v.Chosen)
	if away := entry.NumberOf(v.Chosen); away < overflowDistance {
		n.farthest = max(n.farthest, away)
	}
	own := Record{t.Type, append([]byte(nil), t.Value...)} // t shares the memory of its parcel
	all, _ := own.take()
	n.waiting = append(n.waiting, taken{Record: own, all: all})
}

// startBy returns the address at the distance 0, if a record shows it.
func (n *numbering) startBy(t taken) (start netip.Addr, shown bool) {
	if len(n.waiting) == 0 {
		return start, false
	}
	var counter lastIP
	if t.Type == kindFreeIP && decode(append([]byte(nil), t.Value...), &counter) == nil && counter.Plan != nil {
		n.plan = *counter.Plan
		return n.plan.RangeIPv4().Addr(), true
	}
	for _, p := range t.all {
		if i, ok := p.(*catalog.Instance); ok && i.PeerName == "" {
			return n.startByTags(i.VirtualTags())
		}
	}
	return start, false
}

func (n *numbering) startByTags(tags map[string]string) (start netip.Addr, shown bool) {
	service := ""
	for name := range tags {
		if _, waits := n.distances[strings.ToLower(name)]; waits {
			service = max(service, name)
		}
	}
	ip, err := netip.ParseAddr(tags[service])
	if err != nil {
		return start, false
	}
	start = entry.Shifted(ip.Unmap(), -n.distances[strings.ToLower(service)])
	if start.Is6() {
		n.plan.InheritedIPv6 = start.String()
	} else if start != n.plan.RangeIPv4().Addr() {
		n.plan.IPv4 = rangeFrom(start, n.farthest)
	}
	return n.plan.RangeIPv4().Addr(), true
}

// usualHostBits is the size that is assumed for a range of which only the start is known.
const usualHostBits = 16

// rangeFrom is a range with a start that reaches some distance. It holds until the leader sets the configured one, so
// that an archive always has the distances from that start. Empty: no range begins there, so the tag is outdated.
func rangeFrom(start netip.Addr, distance int64) string {
	least, most := bits.Len64(uint64(distance)), bits.TrailingZeros32(uint32(entry.NumberOf(start)))
	guess := catalog.VirtualRanges{IPv4: netip.PrefixFrom(start, 32-min(most, max(least, usualHostBits))).String()}
	if most < least || guess.Validate() != nil {
		return ""
	}
	return guess.IPv4
}

// addAddresses restores the waiting records.
func (l *load) addAddresses(start netip.Addr) error {
	n := &l.numbering
	for _, t := range n.waiting {
		v := t.all[0].(*catalog.VirtualAddresses)
		v.Chosen = entry.Shifted(start, entry.NumberOf(v.Chosen))
		for _, p := range t.all {
			if err := l.restore(p, t.Type, t.title); err != nil {
				return err
			}
		}
	}
	plan := n.plan
	if *n = (numbering{}); plan == (catalog.AddressPlan{}) {
		return nil
	}
	return l.restore(&plan, kindFreeIP, func() string { return "the ranges" })
}
