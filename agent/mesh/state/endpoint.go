package state

import (
	"cmp"
	"slices"
	"strings"

	"concord/catalog"
)

// maxWeight is the greatest weight that Envoy takes.
const maxWeight = 128

// EndpointOf describes an instance as proxies see it. With wan, they are in another datacenter. With onlyPassing, they
// use no instance that has a warning.
func EndpointOf(i *catalog.CheckServiceNode, wan, onlyPassing bool) Endpoint {
	n, s := i.Node, i.Service
	if wan {
		n, s = n.WithWANAddress(), s.WithWANAddress()
	}
	proxy := s.Proxy.Config()
	direct := proxy.TransparentProxy.DialedDirectly && len(proxy.LocalServicePorts) < 2 // all would get the default port
	e := Endpoint{Address: cmp.Or(s.Address, n.Address), Port: s.Port, SocketPath: s.SocketPath, Healthy: true,
		Virtual: s.TaggedAddresses["virtual"].Address, DialedDirectly: direct}
	weights := cmp.Or(s.Weights, &catalog.Weights{Passing: 1, Warning: 1})
	e.Weight = weights.Passing
	for _, c := range i.Checks {
		switch c.Status {
		case catalog.HealthPassing:
		case catalog.HealthWarning:
			e.Weight, e.Healthy = weights.Warning, e.Healthy && !onlyPassing
		default:
			e.Healthy = false
		}
	}
	e.Healthy = e.Healthy && e.Weight > 0 // without a weight, it gets no connections
	e.Weight = min(max(e.Weight, 1), maxWeight)
	return e
}

// VirtualAddresses are those at which a transparent proxy catches connections to an upstream with a chain, sorted. The
// chain may lead to other services, whose addresses stay their own.
func (u *Upstream) VirtualAddresses() []string {
	all := slices.Concat(u.Chain.AutoVirtualIPs, u.Chain.ManualVirtualIPs)
	for id, t := range u.Chain.Targets {
		if !strings.EqualFold(t.Service, u.DestinationName) || t.Peer != u.DestinationPeer ||
			t.Peer == "" && t.Datacenter != u.Chain.Datacenter {
			continue
		}
		for _, e := range u.Endpoints[id] {
			if e.Virtual != "" {
				all = append(all, e.Virtual)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
