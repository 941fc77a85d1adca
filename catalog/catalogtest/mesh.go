package catalogtest

import (
	"strings"

	"concord/catalog"
	"concord/catalog/internal/some"
)

// meshNames are those of services and of gateways alike.
var meshNames = []string{"web", "Web", "db", "gw"}

// mesh draws a command about the instances in the mesh, or about their virtual addresses.
func (g *Generator) mesh() catalog.Command {
	old := existing(g, &catalog.InstancesQuery{},
		catalog.ServiceNode{Node: pick(g, some.Nodes...), ServiceID: pick(g, meshNames...), ServiceName: "gw"})
	r := &catalog.Register{Node: old.Node, Address: "10.0.0.1", SkipNodeUpdate: true}
	id := pick(g, old.ServiceID, strings.ToUpper(old.ServiceID))
	switch g.intn(12) {
	case 0:
		addresses := []string{"10.7.0.1", "10.7.0.2", "240.0.0.2"}
		if g.Format == 0 || g.Format >= catalog.SinceBorders {
			addresses[0] = "fd07::1"
		}
		return &catalog.AssignAddresses{Service: pick(g, meshNames...), Addresses: addresses[g.intn(2) : 1+g.intn(3)]}
	case 1:
		ranges := catalog.VirtualRanges{IPv4: g.orNone("240.1.0.0/30", "240.2.0.0/16"), IPv6: g.orNone("fd12::/96")}
		return &catalog.SetVirtualRanges{Ranges: ranges}
	case 2:
		return &catalog.Deregister{Node: old.Node, ServiceID: id}
	case 3:
		r.Node, r.ID, r.SkipNodeUpdate = strings.ToUpper(old.Node), strings.ToUpper(pick(g, some.NodeIDs...)), false
	case 4, 5:
		r.Check = g.check()
		r.Check.CheckID, r.Check.ServiceID = pick(g, "c1", "C1"), pick(g, id, id, "")
	case 6:
		op := catalog.TxnOp{Verb: catalog.TxnSet, ServiceNode: old.Node, Service: g.meshService(id, old.ServiceName)}
		return &catalog.TxnWrite{Ops: []catalog.TxnOp{op}}
	default:
		r.Service = g.meshService(id, pick(g, old.ServiceName, pick(g, meshNames...)))
	}
	return r
}

// meshService draws an instance. A gateway mostly has the name of an entry, and a proxy has what entries add to.
func (g *Generator) meshService(id, name string) *catalog.NodeService {
	s := g.service()
	if s.ID, s.Service = id, name; g.oneIn(2) {
		s.Kind, s.Mesh = pick(g, gatewayKinds...), catalog.Mesh{}
	}
	if s.Kind == catalog.KindProxy {
		c := catalog.ProxyConfig{DestinationServiceName: pick(g, meshNames...), Mode: g.orNone("transparent"),
			Upstreams:         []catalog.Upstream{{DestinationName: pick(g, meshNames...), LocalBindPort: 1}},
			LocalServicePorts: pick(g, nil, catalog.Ports{{Name: pick(g, "http", "HTTP", "admin"), Port: 80, Default: true}})}
		s.Proxy = c.Proxy()
	} else if s.Kind != "" {
		s.Service = existing(g, &catalog.ConfigEntriesQuery{Kind: s.Kind}, catalog.ConfigEntry{Name: name}).Name
	}
	return s
}
