package local

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"concord/catalog"
)

// record returns the service as the catalog should have it.
func (d *ServiceDefinition) record() catalog.NodeService {
	return catalog.NodeService{
		Kind: d.Kind, ID: d.ID, Service: d.Name, Tags: append([]string{}, d.Tags...), Address: d.Address,
		TaggedAddresses: d.taggedAddresses(), Meta: d.Meta, Port: d.Port, Ports: d.Ports,
		Weights: d.Weights, EnableTagOverride: d.EnableTagOverride, SocketPath: d.SocketPath, Locality: d.Locality,
		Mesh: catalog.Mesh{Proxy: d.Proxy, Connect: catalog.Connect{Native: d.Native}},
	}
}

// taggedAddresses are the given ones, and the service's own address for its family in both networks.
func (d *ServiceDefinition) taggedAddresses() map[string]catalog.ServiceAddress {
	ip, err := netip.ParseAddr(d.Address)
	if err != nil {
		return maps.Clone(d.TaggedAddresses)
	}
	family := "ipv6"
	if ip.Unmap().Is4() {
		family = "ipv4"
	}
	own := catalog.ServiceAddress{Address: d.Address, Port: d.Port}
	all := map[string]catalog.ServiceAddress{"lan_" + family: own, "wan_" + family: own}
	maps.Copy(all, d.TaggedAddresses)
	return all
}

// record returns the check as the catalog should have it; svc is its service, if any. The definition stays here,
// because everyone can read the catalog, and a URL, a header or a body may have a secret.
func (d *CheckDefinition) record(node string, svc *catalog.NodeService, bundled bool) catalog.HealthCheck {
	r := catalog.HealthCheck{Node: node, CheckID: d.ID, Name: d.Name, Status: d.Status, Notes: d.Notes, Type: d.Kind(),
		ServiceTags: []string{}}
	if svc != nil {
		r.ServiceID, r.ServiceName, r.ServiceTags = svc.ID, svc.Service, svc.Tags
	}
	// If a check was registered on its own, Consul writes an absent time as "0s", otherwise as nothing.
	alone := !bundled && r.Type != KindMaintenance
	if d.Interval != 0 || alone {
		r.Interval = d.Interval.String()
	}
	if d.Timeout != 0 || alone {
		r.Timeout = d.Timeout.String()
	}
	return r
}

// sameService tells whether two records are equal, apart from their indexes.
func sameService(a, b *catalog.NodeService) bool {
	return a.Kind == b.Kind && a.ID == b.ID && a.Service == b.Service && a.Address == b.Address &&
		a.Port == b.Port && a.EnableTagOverride == b.EnableTagOverride && a.SocketPath == b.SocketPath &&
		slices.Equal(a.Tags, b.Tags) && maps.Equal(a.Meta, b.Meta) && slices.Equal(a.Ports, b.Ports) &&
		maps.Equal(catalog.OwnAddresses(a.TaggedAddresses), catalog.OwnAddresses(b.TaggedAddresses)) && weights(a) == weights(b) &&
		reflect.DeepEqual(a.Locality, b.Locality) && a.Mesh == b.Mesh
}

func weights(s *catalog.NodeService) catalog.Weights {
	if s.Weights == nil || *s.Weights == (catalog.Weights{}) {
		return catalog.Weights{Passing: 1, Warning: 1}
	}
	return *s.Weights
}

// sameCheck tells whether two records are equal, apart from their indexes. It ignores the tags of a check's service,
// which are the service's own.
func sameCheck(a, b *catalog.HealthCheck) bool {
	return a.Output == b.Output && sameButOutput(a, b)
}

func sameButOutput(a, b *catalog.HealthCheck) bool {
	return a.Node == b.Node && a.Status == b.Status && sameButResult(a, b)
}

func sameButResult(a, b *catalog.HealthCheck) bool {
	return a.CheckID == b.CheckID && a.Name == b.Name && a.Notes == b.Notes &&
		a.ServiceID == b.ServiceID && a.ServiceName == b.ServiceName && a.Type == b.Type &&
		a.Interval == b.Interval && a.Timeout == b.Timeout && a.ExposedPort == b.ExposedPort &&
		reflect.DeepEqual(a.Definition, b.Definition)
}

// sameNode tells whether the catalog's record of the node agrees with this agent.
func (c *Config) sameNode(n *catalog.Node) bool {
	return n.ID == c.NodeID && n.Node == c.Node && n.Address == c.Address && n.Datacenter == c.Datacenter &&
		maps.Equal(n.TaggedAddresses, c.TaggedAddresses) && maps.Equal(n.Meta, c.Meta)
}
