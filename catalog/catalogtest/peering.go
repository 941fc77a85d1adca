package catalogtest

import (
	"concord/catalog"
	"concord/catalog/internal/some"
)

var peers = []string{"east", "west"}

// peering draws a command about a peering, or about what the other cluster shows.
func (g *Generator) peering() catalog.Command {
	name, id := pick(g, peers...), pick(g, some.ACLIDs...)
	p := existing(g, &catalog.PeeringsQuery{Name: name}, catalog.Peering{Name: name, ID: id})
	choice := g.intn(10)
	if (p.ModifyIndex == 0 || p.State == catalog.PeeringTerminated) && g.mostly(true) {
		choice = 0 // the others need a peering
	}
	switch choice {
	case 0:
		p.ID, p.ModifyIndex = pick(g, p.ID, p.ID, id), g.expected(p.ModifyIndex)
		p.State = pick(g, catalog.PeeringActive, catalog.PeeringActive, catalog.PeeringPending, catalog.PeeringTerminated)
		return &catalog.WritePeering{Peering: p}
	case 1:
		return &catalog.DeletePeering{Name: name}
	case 2, 3, 4:
		return &catalog.WriteTrust{PeeringID: p.ID, Trust: catalog.Trust{Peer: name, NameThere: g.orNone("here"),
			Domain: pick(g, name, "far.consul", "FAR.consul"), Roots: []string{pick(g, "one", "two")}}}
	}
	imported := catalog.Imported{Peer: name, Service: pick(g, meshNames[:3]...), Routing: g.orNone("{}")}
	for range g.intn(3) {
		s := &catalog.NodeService{ID: pick(g, meshNames...), Service: imported.Service, Tags: pick(g, tags...)}
		if to := (catalog.ProxyConfig{DestinationServiceName: s.Service}); g.oneIn(2) {
			s.Kind, s.Service, s.Proxy = catalog.KindProxy, s.Service+catalog.ProxySuffix, to.Proxy()
		}
		imported.Instances = append(imported.Instances, &catalog.CheckServiceNode{Service: s,
			Node:   &catalog.Node{ID: pick(g, some.NodeIDs...), Node: pick(g, some.Nodes...), Address: "10.9.0.1"},
			Checks: []*catalog.HealthCheck{{CheckID: "c1", Status: pick(g, states...), ServiceID: g.orNone(s.ID)}}})
	}
	return &catalog.WriteImported{PeeringID: p.ID, Imported: imported}
}
