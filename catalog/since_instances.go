package catalog

import (
	"slices"
	"strings"

	"concord/catalog/entry"
)

// gatewayKind is the kind of the gateways in a list; empty: it has only the service's own instances.
func (q *HealthServiceQuery) gatewayKind() string {
	switch {
	case q.Ingress:
		return KindIngressGateway
	case q.Mesh:
		return KindTerminatingGateway
	}
	return ""
}

// listsDirectly tells whether an instance belongs to a list for another reason than the entry of a gateway.
func (q *HealthServiceQuery) listsDirectly(s *NodeService) bool {
	if q.gatewayKind() == "" {
		return fold(s.Service) == fold(q.Service)
	}
	return !q.Ingress && q.Service != "" && fold(s.destination()) == fold(q.Service)
}

// placeOf sorts instances as their list does. In the mesh, gateways come last, in the order of their names.
func (q *HealthServiceQuery) placeOf(i *CheckServiceNode) string {
	gateway := ""
	if i.Service.Kind == q.gatewayKind() && !q.listsDirectly(i.Service) {
		gateway = i.Service.Service
	}
	return fold(gateway) + fold(i.Node.Node) + fold(i.Service.ID)
}

// changedInstances returns the arguments of changesOf. The topics are those of the list outside the mesh.
func (f *changeFinder) changedInstances(q *HealthServiceQuery, topics ...Topic) ([]*CheckServiceNode, map[Removed]bool) {
	touched, gateways := f.touchedGateways(q)
	if q.Mesh {
		topics = []Topic{topicMesh(q.Service)}
	}
	if !q.Ingress {
		touched = append(touched, f.touched(topics...)...)
	}
	defaults := []Topic{topicEntry("proxy-defaults", "global"), {Kind: TopicConfigEntries, Name: "service-defaults"}}
	// Only a look at every proxy would tell whether it has the service of an entry as an upstream.
	if f.unknown = f.unknown || q.Merged && f.changed(defaults...); f.unknown {
		return nil, nil
	}
	list, places, names := []*CheckServiceNode{}, map[place]bool{}, map[Removed]bool{}
	for _, n := range touched {
		if places[place{fold(n.node), fold(n.serviceID)}] = true; n.checkID == "" && n.service != "" {
			names[Removed{Node: n.node, ServiceID: n.serviceID, Service: n.service}] = true
		}
	}
	var node *Node
	var nodeChecks []*HealthCheck
	for _, at := range sortedPlaces(places) {
		if node == nil || fold(node.Node) != at.node {
			node, nodeChecks = f.node(at.node), f.checks(key(tableChecks, noService, at.node))
		}
		s, _ := f.service(at.node, at.id)
		if s == nil || node == nil || !q.listsDirectly(s) && (s.Kind != q.gatewayKind() || !gateways[fold(s.Service)]) {
			continue
		}
		own := f.checks(key(tableChecks, fold(s.Service), at.node, at.id))
		i := &CheckServiceNode{Node: node, Service: s, Checks: append(slices.Clone(nodeChecks), own...)}
		names[nameOf(i)] = true
		if hasTags(s.Tags, q.Tags) && HasMeta(node.Meta, q.NodeMeta) && (!q.PassingOnly || allPassing(i.Checks)) {
			list = append(list, i)
		}
	}
	if len(gateways) > 0 {
		slices.SortFunc(list, func(a, b *CheckServiceNode) int { return strings.Compare(q.placeOf(a), q.placeOf(b)) })
	}
	return q.merge(f.reader, list), names
}

func (f *changeFinder) changedServiceNodes(q *ServiceNodesQuery) *Changes {
	health := &HealthServiceQuery{Service: q.Service, Tags: q.Tags, NodeMeta: q.NodeMeta, Mesh: q.Mesh, Merged: q.Merged}
	instances, names := f.changedInstances(health, topicService(q.Service))
	list := []*ServiceNode{}
	for _, i := range instances {
		list = append(list, newServiceNode(i.Node, i.Service))
	}
	return changesOf(list, names)
}

// touchedGateways returns the touched instances of a list's gateways. It also tells which of those gateways lead to
// the service now, by their folded names.
func (f *changeFinder) touchedGateways(q *HealthServiceQuery) (touched []elementName, leads map[string]bool) {
	kind := q.gatewayKind()
	if kind == "" || q.Service == "" {
		return nil, nil
	}
	if f.changed(Topic{Kind: TopicConfigEntries, Name: kind}) { // nothing tells which gateways led there before
		f.unknown = true
		return nil, nil
	}
	fit := []Topic{topicService(q.Service), topicEntry("service-defaults", q.Service)} // what a wildcard depends on
	if q.Ingress {
		fit = append(fit, topicMesh(q.Service), topicEntry("proxy-defaults", "global"))
	}
	entries, leads := f.configEntries(kind), map[string]bool{}
	refitted := len(entries) > 0 && f.changed(fit...)
	for _, e := range entries {
		// A native gateway that leads to itself is in its list twice, which changes cannot express.
		f.unknown = f.unknown || !q.Ingress && fold(e.Name) == fold(q.Service)
		all := refitted && hasWildcard(e.Entry())
		if !all && !f.changed(healthTopics(e.Name)...) {
			continue
		}
		if leads[fold(e.Name)] = len(f.servicesOfGateway(e, q.Service)) > 0; all || leads[fold(e.Name)] {
			touched = append(touched, f.touched(healthTopics(e.Name)...)...)
		}
		if all {
			for _, i := range f.instances(e.Name, nil, nil) {
				touched = append(touched, instanceName(i.node, i.service))
			}
		}
	}
	return touched, leads
}

// hasWildcard tells whether a gateway leads to all services that it can serve.
func hasWildcard(e entry.Entry) bool {
	switch e := e.(type) {
	case *entry.TerminatingGateway:
		return slices.ContainsFunc(e.Services, func(s entry.LinkedService) bool { return s.Name == anyService })
	case *entry.IngressGateway:
		for _, l := range e.Listeners {
			for _, s := range l.Services {
				if s.Name == anyService {
					return true
				}
			}
		}
	}
	return false
}
