package catalog

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// VirtualAddress is the name of the tagged address at which a transparent proxy catches connections to a service.
const VirtualAddress = "consul-virtual"

// virtualKinds are the kinds of configuration entries that give a service a virtual address. Clients may use the
// service before it has an instance of its own: a resolver sends them to another one.
var virtualKinds = []string{"service-defaults", "service-resolver", "service-router", "service-splitter"}

// behindGateway begins the name of such an address of a service behind a terminating gateway, whose instances have it.
const behindGateway = VirtualAddress + ":"

// addressedServices are the services that get virtual addresses because of a configuration entry; nil: there is
// none.
func addressedServices(e *ConfigEntry) (names []string) {
	switch {
	case e == nil:
	case slices.Contains(virtualKinds, e.Kind):
		return []string{e.Name}
	case e.Kind == KindTerminatingGateway:
		if g, ok := e.Entry().(*entry.TerminatingGateway); ok {
			for _, s := range g.Services {
				names = append(names, s.Name)
			}
		}
	}
	return names
}

// updateAddresses gives services the virtual addresses that an entry demands, and takes those that only its former
// version did.
func (a *applier) updateAddresses(was, is *ConfigEntry) {
	if a.created != 0 { // Settle does it when services have theirs back
		return
	}
	a.giveAll(addressedServices(is))
	a.freeVirtual(addressedServices(was)...)
	if e := cmp.Or(is, was); e.Kind == KindTerminatingGateway {
		a.updateGatewayAddresses(e.Name)
	}
}

// updateGatewayAddresses gives the instances of a terminating gateway the addresses of the services behind it.
func (a *applier) updateGatewayAddresses(gateway string) {
	a.bare = ""
	for _, i := range a.instances(gateway, nil, nil) {
		if i.service.Kind == KindTerminatingGateway {
			again := *i.service
			a.putService(i.node, &again)
		}
	}
}

// OwnAddresses are the tagged addresses that clients gave a service. The catalog adds virtual ones.
func OwnAddresses(all map[string]ServiceAddress) map[string]ServiceAddress {
	virtual := func(name string, _ ServiceAddress) bool {
		return name == VirtualAddress || strings.HasPrefix(name, behindGateway)
	}
	for name, address := range all {
		if virtual(name, address) {
			all = maps.Clone(all)
			maps.DeleteFunc(all, virtual)
			break
		}
	}
	return all
}

// VirtualTags are the virtual addresses with which the servers have tagged an instance, by their services.
func (s *NodeService) VirtualTags() map[string]string {
	all := map[string]string{}
	for tag, at := range s.TaggedAddresses {
		if name, ok := strings.CutPrefix(tag, behindGateway); ok && s.Kind == KindTerminatingGateway {
			all[name] = at.Address
		} else if tag == VirtualAddress && s.destination() != "" {
			all[s.destination()] = at.Address
		}
	}
	return all
}

// withVirtualAddress tags an instance in the mesh with the virtual address of its service, and a terminating gateway
// with those of the services behind it.
func (a *applier) withVirtualAddress(s *NodeService) {
	given, to := s.TaggedAddresses, s.destination()
	if to == "" && s.Kind != KindTerminatingGateway {
		return
	}
	plan := a.addressPlan()
	tag := func(name, service string, port int) {
		if s.TaggedAddresses == nil {
			s.TaggedAddresses = map[string]ServiceAddress{}
		}
		former := a.formerNumber(given[name])
		if a.created != 0 && former == nil && !a.exists(key(tableVirtual, fold(service))) {
			return // any other address may be one that a later record has: Settle gives it one
		}
		s.TaggedAddresses[name] = ServiceAddress{Address: plan.tagFor(a.giveVirtual(service, former)), Port: port}
	}
	s.TaggedAddresses = maps.Clone(OwnAddresses(given))
	if to != "" {
		tag(VirtualAddress, to, s.Port)
		a.givePortAddresses(s)
	}
	for _, name := range a.servicesBehind(s, given) {
		tag(behindGateway+name, name, 0)
	}
}

// servicesBehind are the services that a terminating gateway has addresses for. One from an archive keeps those that it
// had, because its entry may come later.
func (a *applier) servicesBehind(s *NodeService, given map[string]ServiceAddress) (names []string) {
	switch {
	case s.Kind != KindTerminatingGateway:
	case a.created == 0:
		return addressedServices(a.configEntry(s.Kind, s.Service))
	default:
		for _, tag := range slices.Sorted(maps.Keys(given)) {
			if name, ok := strings.CutPrefix(tag, behindGateway); ok {
				names = append(names, name)
			}
		}
	}
	return names
}

// giveVirtual returns the virtual address of a service. If it has none, it gets the former one, or a free one.
func (a *applier) giveVirtual(service string, former []byte) netip.Addr {
	all, ok := a.get(key(tableVirtual, fold(service)))
	if !ok {
		if all = former; all == nil {
			all = a.freeNumber()
		}
		a.set(key(tableVirtual, fold(service)), all)
		a.set(key(tableVirtualNumbers, string(all)), []byte(fold(service)))
		a.touch(topicMesh(service))
	}
	return netip.AddrFrom4([4]byte(all))
}

// giveAll gives a virtual address to each service that has none.
func (a *applier) giveAll(services []string) {
	a.firstFree = map[uint32]uint32{} // no address is freed meanwhile
	for _, name := range services {
		a.giveVirtual(name, nil)
	}
	a.firstFree = nil
}

// freeVirtual takes the virtual addresses of services, unless they still have an instance or an entry.
func (a *applier) freeVirtual(services ...string) {
	keeps := a.keepsVirtual()
	for _, service := range services {
		if _, ok := a.get(key(tableVirtual, fold(service))); !ok || keeps(service) {
			continue
		}
		a.setAddresses(fold(service), nil)
		a.freePortAddresses(service, nil)
		a.touch(topicMesh(service))
		a.retire(topicMesh(service))
	}
}

// keepsVirtual returns a function that tells whether a service with virtual addresses may keep them. It parses the
// entries of terminating gateways only once, so they must not change while it is used.
func (r *reader) keepsVirtual() func(service string) bool {
	var behind map[string]bool
	return func(service string) bool {
		if r.exists(key(tableMesh, fold(service))) || r.exists(key(tableServices, fold(service))) ||
			slices.ContainsFunc(virtualKinds, func(kind string) bool { return r.configEntry(kind, service) != nil }) {
			return true
		}
		if behind == nil {
			behind = map[string]bool{}
			for _, e := range r.configEntries(KindTerminatingGateway) {
				for _, name := range addressedServices(e) {
					behind[spelling.Fold(name)] = true
				}
			}
		}
		return behind[spelling.Fold(service)]
	}
}

// formerNumber is the virtual address that a record from an archive had; nil if it had none, or if it is taken.
func (a *applier) formerNumber(former ServiceAddress) []byte {
	ip, err := netip.ParseAddr(former.Address)
	if a.created == 0 || err != nil || !ip.Is4() {
		return nil
	}
	number := ip.AsSlice()
	if a.exists(key(tableVirtualNumbers, string(number))) {
		return nil
	}
	return number
}

// virtualAddresses are those that the servers chose for a service, and those that an operator did. Both are nil if it
// has none.
func (r *reader) virtualAddresses(service string) (auto, manual []string) {
	all := r.addressesOf(fold(service))
	if all == nil {
		return nil, nil
	}
	manual = []string{}
	for _, ip := range all[1:] {
		manual = append(manual, ip.String())
	}
	return []string{all[0].String()}, manual
}
