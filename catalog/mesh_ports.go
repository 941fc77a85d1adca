package catalog

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"concord/internal/field"
)

// namesPorts tells whether a proxy serves or calls named ports.
func (p Proxy) namesPorts() bool {
	if !strings.Contains(string(p), `"LocalServicePorts"`) && !strings.Contains(string(p), `"DestinationPort"`) {
		return false
	}
	c := p.Config()
	return len(c.LocalServicePorts) > 0 ||
		slices.ContainsFunc(c.Upstreams, func(u Upstream) bool { return u.DestinationPort != "" })
}

// markPorts keeps a proxy with named ports from servers that do not know them. They would lead its callers to the
// default port. The field says nothing that the proxy does not say, so readers drop it.
func (p Proxy) markPorts(c *field.Coder) {
	named := !c.Reading() && p.namesPorts()
	c.Since(sincePorts)
	c.Bool(&named)
}

const portNameRule = "in the mesh, the name of a port has up to 63 letters, digits, dashes and underscores"

// fitsMesh tells whether DNS, TLS and Envoy can all carry the name of a port.
func fitsMesh(name string) bool {
	return len(name) <= maxPortName && !strings.ContainsFunc(name, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_')
	})
}

// ports notes what is wrong with the named ports that a sidecar serves and calls.
func (f *faults) ports(c *ProxyConfig) {
	for _, u := range c.Upstreams {
		f.add(!fitsMesh(u.DestinationPort), "upstream %q: %s", u.DestinationName, portNameRule)
		f.add(u.DestinationPort != "" && (u.DestinationPeer != "" || u.DestinationType == "prepared_query"),
			"upstream %q: peers and prepared queries lead to the default port only: leave DestinationPort out",
			u.DestinationName)
	}
	if len(c.LocalServicePorts) == 0 {
		return
	}
	if err := c.LocalServicePorts.Validate(c.LocalServicePort); err != nil {
		f.add(true, "Proxy.LocalServicePorts: %v", err)
		return
	}
	for _, p := range c.LocalServicePorts {
		f.add(!fitsMesh(p.Name), "port %q: %s", p.Name, portNameRule)
	}
	f.add(c.LocalServiceSocketPath != "", "a proxy has LocalServicePorts or a LocalServiceSocketPath, not both")
	f.add(c.Config["envoy_public_listener_json"] != nil,
		"envoy_public_listener_json cannot serve named ports: leave it out, or give the service one Port")
}

// Each named port in the mesh has a virtual address. Its row comes behind that of the service, with the name of the
// port as a second part of the key. It stays as long as that of the service, so an address that a client remembers does
// not lead to another port after a restart.

// portAddresses are the virtual addresses of a service's ports, by their names in lower case; nil: there are none.
func (r *reader) portAddresses(service string) (all map[string]string) {
	prefix := key(tableVirtual, fold(service))
	r.scan(prefix, func(k, number []byte) bool {
		if len(k) > len(prefix) && len(number) == 4 {
			if all == nil {
				all = map[string]string{}
			}
			all[unesc(string(k[len(prefix):]))] = netip.AddrFrom4([4]byte(number)).String()
		}
		return true
	})
	return all
}

// givePortAddresses gives virtual addresses to the ports that a sidecar serves.
func (a *applier) givePortAddresses(s *NodeService) {
	if s.Kind != KindProxy || a.created != 0 || !s.Proxy.namesPorts() { // after a restore, Settle does it
		return
	}
	c := s.Proxy.Config()
	added := false
	for _, p := range c.LocalServicePorts {
		if own := fold(c.DestinationServiceName) + fold(p.Name); !a.exists(key(tableVirtual, own)) {
			number := a.freeNumber()
			a.set(key(tableVirtual, own), number)
			a.set(key(tableVirtualNumbers, string(number)), []byte(own))
			added = true
		}
	}
	if !added || len(a.portAddresses(c.DestinationServiceName)) <= MaxPorts {
		return
	}
	inUse := c.LocalServicePorts // the names of ports change too often to keep them all
	for _, i := range a.meshInstances(c.DestinationServiceName, nil, nil) {
		inUse = append(inUse, i.service.Proxy.Config().LocalServicePorts...)
	}
	a.freePortAddresses(c.DestinationServiceName, inUse)
}

// freePortAddresses takes the virtual addresses of a service's ports, apart from some.
func (a *applier) freePortAddresses(service string, kept Ports) {
	all := a.portAddresses(service)
	for _, p := range kept {
		delete(all, strings.ToLower(p.Name))
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		a.delete(key(tableVirtualNumbers, string(netip.MustParseAddr(all[name]).AsSlice())))
		a.delete(key(tableVirtual, fold(service), fold(name)))
	}
}
