package follow

import (
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// offer is an instance in the mesh, with the named ports that its sidecar serves.
type offer struct {
	state.Endpoint
	ports   catalog.Ports
	gateway bool // it is a terminating gateway, which leads only to the default port
}

func (b *builder) readOffers(datacenter, service string) *source {
	return b.read(datacenter, &catalog.HealthServiceQuery{Service: service, Mesh: true})
}

// offers are the instances of a service in a datacenter; nil: nobody knows them yet.
func (b *builder) offers(datacenter, service string) []offer {
	from := b.readOffers(datacenter, service)
	if _, _, err := from.now(); isAnswer(err) {
		return []offer{}
	}
	return derive(from, "ports", func(list []*catalog.CheckServiceNode) []offer {
		all := make([]offer, len(list))
		for n, i := range list {
			all[n] = offer{state.EndpointOf(i, datacenter != "", false), i.Service.Proxy.Config().LocalServicePorts,
				i.Service.Kind == catalog.KindTerminatingGateway}
		}
		return all
	})
}

// serving are the instances that have a port, and how many of them have it as their default.
func serving(all []offer, port string) (list []state.Endpoint, asDefault int) {
	list = []state.Endpoint{}
	for _, o := range all {
		p, has := o.ports.Find(port)
		if has {
			list = append(list, o.Endpoint)
		}
		if p.Default {
			asDefault++
		}
	}
	return list, asDefault
}

// portUpstream leads to a named port. A transparent proxy catches connections to it at some virtual addresses.
func (b *builder) portUpstream(p *state.Proxy, u catalog.Upstream, virtual ...string) *state.Upstream {
	datacenter := u.Datacenter
	if datacenter == p.Datacenter {
		datacenter = ""
	}
	b.shaping(b.readOffers(datacenter, u.DestinationName)) // the default port has other clusters
	all := b.offers(datacenter, u.DestinationName)
	list, asDefault := serving(all, u.DestinationPort)
	if asDefault > 0 && asDefault == len(all) {
		return caughtAt(b.upstream(p, u), virtual)
	}
	up := &state.Upstream{Upstream: u, Port: strings.ToLower(u.DestinationPort), Endpoints: map[string][]state.Endpoint{}}
	q := b.chainQuery(&u)
	chain, err := entry.Compile(unrouted{b}, u.DestinationName, entry.ChainOptions{Datacenter: q.Datacenter,
		TrustDomain: p.TrustDomain, Protocol: q.Protocol, ConnectTimeout: q.ConnectTimeout, MeshGateway: q.MeshGateway})
	if err != nil {
		return up
	}
	up.Chain = chain
	for id, t := range chain.Targets { // there is one
		t.Name = "port~" + up.Port + "~" + t.Name
		switch mode := t.MeshGateway.Mode; {
		case all == nil:
		case datacenter == "" || mode != "local" && mode != "remote":
			up.Endpoints[id] = list
		case len(list) == len(all):
			up.Endpoints[id] = b.endpoints(p, t, mode)
		default: // a gateway chooses any instance, and one without named ports would serve its default port
			up.Endpoints[id] = []state.Endpoint{}
		}
	}
	return caughtAt(up, virtual)
}

// unrouted are the entries without those that lead elsewhere: other services and subsets need not have the port.
type unrouted struct{ entry.Entries }

func (u unrouted) Entry(kind, name string) entry.Entry {
	if kind != "service-defaults" && kind != "proxy-defaults" {
		return nil
	}
	return u.Entries.Entry(kind, name)
}

func (unrouted) All(string) []entry.Entry { return nil }
func (unrouted) Users(string) []string    { return nil }

// caughtAt gives a new upstream these virtual addresses, in place of all that the service as a whole has.
func caughtAt(u *state.Upstream, virtual []string) *state.Upstream {
	if u.Chain == nil {
		return u
	}
	chain := *u.Chain
	chain.AutoVirtualIPs, chain.ManualVirtualIPs, u.Chain = virtual, nil, &chain
	for id, list := range u.Endpoints {
		list = slices.Clone(list)
		for i := range list {
			list[i].Virtual, list[i].DialedDirectly = "", false
		}
		u.Endpoints[id] = list
	}
	return u
}

// reachablePorts adds the named ports of the services that a transparent proxy may call.
func (b *builder) reachablePorts(p *state.Proxy) {
	for _, u := range p.Upstreams {
		if u.Chain == nil || u.Key(p.Datacenter) != catalog.LocalUpstream(u.DestinationName) {
			continue
		}
		all := b.offers("", u.DestinationName)
		if slices.ContainsFunc(all, func(o offer) bool { return o.gateway }) {
			all = slices.Concat(all, b.terminated(u.DestinationName))
		} else if len(u.Chain.PortVirtualIPs) == 0 {
			continue
		}
		u.OtherPorts = otherPorts(all)
		for _, port := range slices.Sorted(maps.Keys(u.Chain.PortVirtualIPs)) {
			caught := func(other *state.Upstream) bool {
				return other.Chain != nil && slices.Contains(other.Chain.AutoVirtualIPs, u.Chain.PortVirtualIPs[port])
			}
			if slices.ContainsFunc(p.PortUpstreams, caught) { // two upstreams lead to the service
				continue
			}
			to := catalog.Upstream{DestinationName: u.DestinationName, DestinationPort: port, Config: u.Config,
				MeshGateway: u.MeshGateway, CentrallyConfigured: true}
			virtual := []string{u.Chain.PortVirtualIPs[port]}
			if p.Registration.IPv6 {
				virtual = append(virtual, u.Chain.InIPv6(virtual[0]))
			}
			p.PortUpstreams = append(p.PortUpstreams, b.portUpstream(p, to, virtual...))
		}
	}
}

// terminated are the named ports of a service behind a terminating gateway.
func (b *builder) terminated(service string) []offer {
	from := b.shaping(b.read("", &catalog.HealthServiceQuery{Service: service}))
	return derive(from, "own ports", func(list []*catalog.CheckServiceNode) (all []offer) {
		for _, i := range list {
			all = append(all, offer{ports: i.Service.Ports})
		}
		return all
	})
}

// otherPorts are the numbers of the named ports, apart from those that a default port has.
func otherPorts(all []offer) (numbers []int) {
	usual := map[int]bool{}
	for _, o := range all {
		usual[o.ports.Default()] = true
		for _, p := range o.ports {
			numbers = append(numbers, p.Port)
		}
	}
	slices.Sort(numbers)
	return slices.DeleteFunc(slices.Compact(numbers), func(n int) bool { return usual[n] })
}
