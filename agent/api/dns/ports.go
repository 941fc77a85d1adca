package dnsapi

import (
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// portLabel stands behind the name of a port: "PORT.port.[TAG.]SERVICE.service".
const portLabel = "port"

// atPort answers with the instances that have the port in a name, and tells whether it did. If no instance has that
// port, the labels may still be a tag with dots.
func (q *query) atPort(labels []string, query catalog.HealthServiceQuery) bool {
	if len(labels) < 3 || labels[1] != portLabel {
		return false
	}
	instances, ok := q.serving(labels[2:], &query)
	instances = slices.DeleteFunc(instances, func(i *catalog.CheckServiceNode) bool {
		_, has := i.Service.Ports.Find(labels[0])
		return !has
	})
	if len(instances) > 0 {
		q.port = labels[0]
		q.show(instances, q.cfg.serviceTTL(query.Service))
	}
	return !ok || len(instances) > 0
}

// abovePorts tells whether the labels before a service's name are "port" or "port.TAG", for an instance with ports.
func abovePorts(labels string, s *catalog.NodeService) bool {
	first, tag, _ := strings.Cut(labels, ".")
	return first == portLabel && len(s.Ports) > 0 &&
		(tag == "" || slices.ContainsFunc(s.Tags, func(t string) bool { return strings.EqualFold(t, tag) }))
}

// portOf is the port of an instance in an SRV record: the one in the name, or else the default one.
func (q *query) portOf(s *catalog.NodeService) int {
	if q.abroad() {
		s = s.WithWANAddress()
	}
	if named, ok := s.Ports.Find(q.port); ok {
		return named.Port
	}
	return s.Port
}

// virtualAddress is that of a service, or of the port in the labels before its name. An unknown port has none: the
// address of the service would lead its callers to the default port.
func virtualAddress(chain *entry.Chain, port []string) (ip string, known bool) {
	if len(port) == 0 {
		return chain.AutoVirtualIPs[0], true
	}
	ip, known = chain.PortVirtualIPs[strings.Join(port, ".")]
	return ip, known
}
