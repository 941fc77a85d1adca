package archive

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// Consul has a record for the virtual address of each service. Only transparent proxies use such addresses. Consul
// before 1.11 has none, and ends if it finds an unknown record. So the records are only there if a proxy is
// transparent, if an operator chose an address, or if a config entry or the family of the addresses needs a later Consul
// anyway. After a restore of an archive without them, services keep the addresses that they have in the cluster.

// kindsBeforeAddresses are the kinds of config entries that Consul 1.10 knows.
var kindsBeforeAddresses = []string{proxyDefaults, "service-defaults", "service-router", "service-splitter",
	"service-resolver", "service-intentions", "ingress-gateway", "terminating-gateway", "mesh"}

// transparent is the mode of such a proxy.
const transparent = "transparent"

// virtualIP is a virtual address, as its distance from the start of the cluster's range. For an address outside that
// range, the distance wraps around. Before concord.8, the distance was always that from 240.0.0.0.
type virtualIP struct {
	Service struct {
		ServiceName struct{ Name string }
		Peer        string
	}
	IP        string // 16 bytes
	ManualIPs []string
	PortIPs   map[string]string `archive:"rare"` // of its named ports. Consul ignores them.
	catalog.RaftIndex
}

// lastIP is the greatest virtual address that was given.
type lastIP struct {
	IP        string
	IsCounter bool
	Plan      *catalog.AddressPlan `archive:"rare"` // unless it is the usual one. Others ignore it.
}

// addresses are the virtual addresses of services.
type addresses struct {
	all   []*catalog.VirtualAddresses
	ipv6  map[string][]netip.Addr      // the manual ones, by service
	ports map[string]map[string]string // by service and port
	// named has names of services as people write them, by the same in lower case, with the indexes of what has the name.
	named map[string]*virtualIP
	plan  catalog.AddressPlan
	used  bool
}

func (a *addresses) name(service string, at catalog.RaftIndex) {
	if a.named == nil {
		a.named = map[string]*virtualIP{}
	}
	v := &virtualIP{RaftIndex: at}
	v.Service.ServiceName.Name = service
	a.named[strings.ToLower(service)] = v
}

// note remembers what an instance says about virtual addresses.
func (a *addresses) note(i *catalog.Instance) {
	proxy := i.Proxy.Config()
	a.used = a.used || proxy.Mode == transparent
	if i.Kind == catalog.KindProxy || i.Connect.Native {
		a.name(cmp.Or(proxy.DestinationServiceName, i.Service), i.RaftIndex)
	}
}

// noteEntry does the same for a configuration entry.
func (a *addresses) noteEntry(e *catalog.ConfigEntry) {
	a.used = a.used || !slices.Contains(kindsBeforeAddresses, e.Kind)
	switch e := e.Entry().(type) {
	case *entry.ProxyDefaults:
		a.used = a.used || e.Mode == transparent
	case *entry.ServiceDefaults:
		a.used = a.used || e.Mode == transparent
	}
	if a.named[strings.ToLower(e.Name)] == nil {
		a.name(e.Name, e.RaftIndex)
	}
}

func (a *addresses) add(v *catalog.VirtualAddresses) {
	if v.Port != "" {
		if a.ports == nil {
			a.ports = map[string]map[string]string{}
		}
		if a.ports[v.Service] == nil {
			a.ports[v.Service] = map[string]string{}
		}
		a.ports[v.Service][v.Port] = v.Chosen.String()
		return
	}
	a.used = a.used || len(v.Manual) > 0
	if v.Chosen.IsValid() {
		a.all = append(a.all, v)
		return
	}
	if a.ipv6 == nil {
		a.ipv6 = map[string][]netip.Addr{}
	}
	a.ipv6[v.Service] = v.Manual
}

// emit gives out the records.
func (a *addresses) emit(emit func(kind byte, v any) error) error {
	if !a.used && a.plan.InheritedIPv6 == "" || len(a.all) == 0 {
		return nil
	}
	within, last := a.plan.RangeIPv4(), netip.IPv4Unspecified()
	for _, of := range a.all {
		v := a.named[of.Service]
		if v == nil { // a terminating gateway leads to the service, or it was in the mesh once
			v = &virtualIP{}
			v.Service.ServiceName.Name = of.Service
		}
		away := entry.Shifted(of.Chosen, -entry.NumberOf(within.Addr()))
		v.IP = mapped(away)
		v.PortIPs = a.ports[of.Service]
		for _, ip := range slices.Concat(of.Manual, a.ipv6[of.Service]) {
			v.ManualIPs = append(v.ManualIPs, ip.String())
		}
		if err := emit(kindVirtualIP, v); err != nil {
			return err
		}
		if within.Contains(of.Chosen) && last.Less(away) {
			last = away
		}
	}
	// Without these, a service that registers before Consul's leader has set them would get no address.
	for _, key := range []string{"virtual-ips", "virtual-ips-term-gateway"} {
		if err := emit(kindMetadata, &metadata{key, "true"}); err != nil {
			return err
		}
	}
	counter := &lastIP{IP: mapped(last), IsCounter: true}
	if a.plan.RaftIndex = (catalog.RaftIndex{}); a.plan != (catalog.AddressPlan{}) {
		counter.Plan = &a.plan
	}
	return emit(kindFreeIP, counter)
}

// mapped is an address in the form of IPv6.
func mapped(ip netip.Addr) string {
	all := ip.As16()
	return string(all[:])
}

var errVirtualIP = errors.New("not the virtual addresses of a service")

// takeVirtualIP leaves the distance in Chosen of the first result. A numbering makes an address of it.
func takeVirtualIP(value []byte) ([]catalog.Portable, error) {
	var v virtualIP
	if err := decode(value, &v); err != nil || v.Service.Peer != "" { // Concord gives none to services of peers
		return nil, err
	}
	away, ok := netip.AddrFromSlice([]byte(v.IP))
	if away = away.Unmap(); !ok || !away.Is4() {
		return nil, errVirtualIP
	}
	of := &catalog.VirtualAddresses{Service: v.Service.ServiceName.Name, Chosen: away}
	for _, text := range v.ManualIPs {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			return nil, errVirtualIP
		}
		of.Manual = append(of.Manual, ip.Unmap().WithZone(""))
	}
	all := []catalog.Portable{of}
	for _, port := range slices.Sorted(maps.Keys(v.PortIPs)) {
		ip, err := netip.ParseAddr(v.PortIPs[port])
		if err != nil || !ip.Is4() || port == "" {
			return nil, errVirtualIP
		}
		all = append(all, &catalog.VirtualAddresses{Service: of.Service, Port: port, Chosen: ip})
	}
	return all, nil
}
