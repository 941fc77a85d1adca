package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// VirtualRanges say where the servers choose virtual addresses. They are in the state, because each server has to
// choose the same. An empty one is the usual one.
type VirtualRanges struct{ IPv4, IPv6 string }

func (v *VirtualRanges) Fields(c *field.Coder) {
	c.String(&v.IPv4)
	c.String(&v.IPv6)
}

var (
	virtualRangesKey = key(tableConfig, "virtual-ranges")
	usualRange       = netip.MustParsePrefix("240.0.0.0/4")
	// unroutable are ranges whose connections never get to a transparent proxy.
	unroutable = []string{"0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/4", "::/64", "fe80::/10", "ff00::/8"}
)

// Validate tells what is wrong with the ranges, by the keys of an agent's configuration.
func (v *VirtualRanges) Validate() error {
	return errors.Join(checkRange("v4", v.IPv4, 32, 30, "240.10.0.0/16"), checkRange("v6", v.IPv6, 128, 126, "fd12::/96"))
}

func checkRange(family, text string, size, maxBits int, example string) error {
	if text == "" {
		return nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().BitLen() != size || p != p.Masked() || p.Bits() > maxBits {
		return fmt.Errorf("connect.virtual_ip_cidr_%s: %q must be a network with a prefix of at most %d bits, such as %s",
			family, text, maxBits, example)
	}
	for _, other := range unroutable {
		if p.Overlaps(netip.MustParsePrefix(other)) {
			return fmt.Errorf("connect.virtual_ip_cidr_%s: no connection to %s gets to a proxy: choose a network such as %s",
				family, other, example)
		}
	}
	return nil
}

// freeNumber is the least address of the range that no service has. If the range is full, it is one of the usual range.
func (a *applier) freeNumber() []byte {
	within := a.addressPlan().RangeIPv4()
	free := a.freeAfter(within.Addr())
	if !within.Contains(free) {
		free = a.freeAfter(usualRange.Addr())
	}
	return free.AsSlice()
}

// freeAfter is the least address above another one that no service has.
func (a *applier) freeAfter(ip netip.Addr) netip.Addr {
	after := binary.BigEndian.Uint32(ip.AsSlice())
	free := max(after+1, a.firstFree[after])
	lo := binary.BigEndian.AppendUint32([]byte{tableVirtualNumbers}, free)
	a.scanRange(lo, []byte{tableVirtualNumbers + 1}, func(k, _ []byte) bool {
		if len(k) != 5 || binary.BigEndian.Uint32(k[1:]) != free {
			return false
		}
		free++
		return true
	})
	if a.firstFree != nil {
		a.firstFree[after] = free
	}
	return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, free)))
}

// SetVirtualRanges replaces the ranges. Services whose address is outside the new one get another, while there is room:
// if possible, the one that ends with the same bits.
type SetVirtualRanges struct{ Ranges VirtualRanges }

func (m *SetVirtualRanges) Fields(c *field.Coder) {
	c.Record(&m.Ranges)
	needsSince(c, sinceDistances, m.Ranges.smallIPv6())
}

func (m *SetVirtualRanges) validate() error { return m.Ranges.Validate() }
func (*SetVirtualRanges) prepare() error    { return nil }

func (*SetVirtualRanges) home() Home { return HomeHere }

func (*SetVirtualRanges) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Operator, acl.Write, "")
}

func (m *SetVirtualRanges) apply(a *applier) Result {
	was := a.addressPlan()
	if was.VirtualRanges == m.Ranges {
		return Result{OK: true}
	}
	plan := was.with(m.Ranges)
	plan.RaftIndex = a.now()
	a.setRecord(virtualRangesKey, plan)
	a.touch(Topic{Kind: TopicAutopilot})
	within, all := plan.RangeIPv4(), a.addressed()
	for _, service := range all {
		name, _, _ := cut(service) // a port may follow
		a.touch(topicMesh(unesc(name)))
	}
	if a.format >= sinceDistances {
		a.moveInto(within, all, func(ip netip.Addr) netip.Addr {
			return entry.Shifted(within.Addr(), entry.NumberOf(ip)%(1<<(32-within.Bits())))
		})
	}
	last := within.Addr()
	a.moveInto(within, all, func(netip.Addr) netip.Addr {
		free := a.freeAfter(last)
		if within.Contains(free) {
			last = free
		}
		return free
	})
	a.tagAgain()
	return Result{OK: true}
}

// moveInto gives each service outside a range the address that choose returns for its present one, if that is a free
// one of the range.
func (a *applier) moveInto(within netip.Prefix, services []string, choose func(netip.Addr) netip.Addr) {
	for _, service := range services {
		all, _ := a.get(key(tableVirtual, service))
		all = slices.Clone(all)
		from := netip.AddrFrom4([4]byte(all))
		if within.Contains(from) {
			continue
		}
		to := choose(from)
		if !within.Contains(to) || to == within.Addr() || a.exists(key(tableVirtualNumbers, string(to.AsSlice()))) {
			continue
		}
		a.delete(key(tableVirtualNumbers, string(all[:4])))
		copy(all, to.AsSlice())
		a.set(key(tableVirtual, service), all)
		a.set(key(tableVirtualNumbers, string(all[:4])), []byte(service))
	}
}

// addressed are all that have virtual addresses, as keys name them.
func (r *reader) addressed() (services []string) {
	r.scan(key(tableVirtual), func(k, _ []byte) bool {
		services = append(services, string(k[1:]))
		return true
	})
	return services
}

// tagAgain gives instances the virtual addresses that their services have now.
func (a *applier) tagAgain() {
	names := map[string]bool{}
	for _, primary := range a.values([]byte{tableMesh}) {
		if s := find[NodeService](&a.reader, primary); s != nil {
			names[s.Service] = true
		}
	}
	for _, e := range a.configEntries(KindTerminatingGateway) {
		names[e.Name] = true
	}
	a.bare = ""
	for _, name := range slices.Sorted(maps.Keys(names)) {
		for _, i := range a.instances(name, nil, nil) {
			again := *i.service
			a.putService(i.node, &again)
		}
	}
}

// VirtualRangesQuery reads the ranges: []string, with the one for IPv4 first.
type VirtualRangesQuery struct{}

func (*VirtualRangesQuery) Fields(*field.Coder) {}

// topics: the ranges share theirs with the other settings of the servers.
func (*VirtualRangesQuery) topics() []Topic { return []Topic{{Kind: TopicAutopilot}} }
func (*VirtualRangesQuery) effort() Effort  { return Light }

func (*VirtualRangesQuery) redact(s *redactor, v any) any {
	return s.demand(v, acl.Operator, acl.Read, "")
}

func (q *VirtualRangesQuery) run(r *reader) Answer {
	v := r.addressPlan()
	return r.answer(q, []string{v.IPv4, v.IPv6})
}
