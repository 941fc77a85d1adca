package state

import (
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// Exit is a way through a terminating gateway: to a service, to one of its subsets, or to an address of a destination.
type Exit struct {
	// Names are those that clients ask for in TLS (SNI). Clients of this cluster use the first one.
	Names     []string
	Instances []Endpoint
}

// Exits are the ways to a service outside the mesh.
func (p *Proxy) Exits(s *Outside) (all []Exit) {
	if d := s.Destination(); d != nil {
		for _, at := range d.Addresses {
			all = append(all, Exit{[]string{p.DestinationName(s.Name, at)},
				[]Endpoint{{Address: at, Port: d.Port, Healthy: true, Weight: 1}}})
		}
		return all
	}
	for _, subset := range s.Subsets() {
		all = append(all, Exit{[]string{ServerName(subset, s.Name, p.Datacenter, p.TrustDomain)}, s.Instances(subset)})
	}
	for _, peer := range s.Access.Peers { // peers know no subsets
		all[0].Names = append(all[0].Names, catalog.PeerServerName(s.Name, peer, p.TrustDomain))
	}
	return all
}

// Destination is where a service of a terminating gateway is; nil: it has instances.
func (s *Served) Destination() *entry.Destination {
	if s.Defaults == nil {
		return nil
	}
	return s.Defaults.Destination
}

// DestinationName is the name by which terminating gateways know one address of a destination.
func (p *Proxy) DestinationName(service, address string) string {
	return "destination." + strings.NewReplacer(".", "-", ":", "-").Replace(address) + "." +
		ServerName("", service, p.Datacenter, p.TrustDomain)
}
