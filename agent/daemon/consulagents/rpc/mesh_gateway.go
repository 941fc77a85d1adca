package rpc

import (
	"errors"
	"slices"
	"strings"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
	"concord/catalog/acl"
)

func init() {
	serves(map[string]method{
		"Catalog.GatewayServices": watches("Services", func(c *call, l *lookup) (any, error) {
			return c.Endpoint("GET /v1/catalog/gateway-services/{gateway}", l.ServiceName, nil, nil)
		}),
		"Internal.ServiceGateways":         watches("Nodes", gatewaysOf),
		"Internal.GatewayServiceDump":      with(gatewayDump),
		"Internal.GatewayIntentions":       with(gatewayIntentions),
		"Internal.ExportedPeeredServices":  alwaysStale(watches("Services", exportedByPeer)),
		"Internal.ExportedServicesForPeer": watches("Services", exportedTo),

		"FederationState.ListMeshGateways": federated("GET /v1/internal/federation-states/mesh-gateways", "DatacenterNodes"),
		"FederationState.List":             federated("GET /v1/internal/federation-states", "States"),
		"FederationState.Get":              with(federationState),
	})
}

// gatewaysOf lists the gateways of a kind that lead to a service.
func gatewaysOf(c *call, r *struct{ ServiceName, ServiceKind string }) (any, error) {
	if r.ServiceName == "" {
		return nil, errors.New("Must provide a service name")
	}
	ingress := r.ServiceKind == catalog.KindIngressGateway
	list, err := readList[*catalog.CheckServiceNode](c,
		&catalog.HealthServiceQuery{Service: r.ServiceName, Ingress: ingress, Mesh: !ingress, Strict: true})
	other := func(i *catalog.CheckServiceNode) bool { return i.Service.Kind != r.ServiceKind }
	return slices.DeleteFunc(slices.Clone(list), other), err
}

// gatewayDump lists the instances that a gateway leads to, for the web UI. A service without any is there, too.
func gatewayDump(c *call, l *lookup) (any, error) {
	type way struct {
		catalog.CheckServiceNode
		GatewayService *catalog.GatewayService
	}
	if err := c.CombineGateway(l.ServiceName); err != nil {
		return nil, err
	}
	links, err := readList[*catalog.GatewayService](c, &catalog.GatewayServicesQuery{Gateway: l.ServiceName})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, link := range links {
		names = append(names, link.Service.Name)
	}
	all, err := c.InstancesOf(names)
	var dump []way
	for _, link := range links {
		before := len(dump)
		for _, i := range all {
			if strings.EqualFold(i.Service.Service, link.Service.Name) {
				dump = append(dump, way{*i, link})
			}
		}
		if len(dump) == before {
			dump = append(dump, way{GatewayService: link})
		}
	}
	return c.indexed("Dump", dump, err)
}

func gatewayIntentions(c *call, r *matchRequest) (any, error) {
	if len(r.Match.Entries) != 1 {
		return nil, errors.New("Expected 1 gateway name")
	}
	v, err := c.Endpoint("GET /v1/internal/ui/gateway-intentions/{gateway}", r.Match.Entries[0].Name, nil, nil)
	return c.indexed("Intentions", v, err)
}

// exportedByPeer tells a mesh gateway which services other clusters may use.
func exportedByPeer(c *call, _ *lookup) (any, error) {
	list, err := c.exports()
	all := map[string][]catalog.ServiceName{}
	for _, e := range list {
		for _, peer := range e.Peers {
			all[peer] = append(all[peer], catalog.ServiceName{Name: e.Service})
		}
	}
	return all, err
}

// exports are all of them with mesh:read. Without it they are those of the services that the caller may read, as in
// Consul: the tokens of older mesh gateways have no rule for the mesh.
func (c *call) exports() ([]*catalog.Exported, error) {
	rights, err := c.Rights()
	if err != nil {
		return nil, err
	}
	if rights.Allows(acl.Mesh, acl.Read, "") || c.Datacenter() != c.config().Datacenter {
		return readList[*catalog.Exported](c, &catalog.ExportedQuery{})
	}
	c.Pin()
	// This read waits for the same changes, and needs no permission. The next one sees at least as much.
	if _, err := c.Read(&catalog.ExportedQuery{Peer: "any"}); err != nil {
		return nil, err
	}
	all, err := readUnfiltered[*catalog.Exported](c, &catalog.ExportedQuery{})
	hidden := func(e *catalog.Exported) bool { return !rights.Allows(acl.Service, acl.Read, e.Service) }
	return slices.DeleteFunc(slices.Clone(all), hidden), err
}

func exportedTo(c *call, l *lookup) (any, error) {
	if l.PeerName == "" {
		return nil, errors.New("must provide PeerName")
	}
	list, err := readList[*catalog.Exported](c, &catalog.ExportedQuery{Peer: l.PeerName})
	names := make([]catalog.ServiceName, len(list))
	for i, e := range list {
		names[i].Name = e.Service
	}
	return names, err
}

// federated is a method about the mesh gateways of all datacenters. Each has indexes of its own, so it waits for those
// of this one. Proxies follow the others with Internal.ServiceDump.
func federated(route, field string) method {
	return with(func(c *call, _ *lookup) (any, error) {
		if _, err := c.Read(&catalog.MeshGatewaysQuery{}); err != nil {
			return nil, err
		}
		meta := c.Meta()
		c.again(0, 0)
		v, err := c.Endpoint(route, "", nil, nil)
		return codec.Record{codec.Field{Name: field, Value: v}, meta}, err
	})
}

// federationState is that of the datacenter which other methods would be sent to.
func federationState(c *call, _ *struct{}) (any, error) {
	v, err := c.Endpoint("GET /v1/internal/federation-state/{datacenter}", c.Datacenter(), nil, nil)
	if v == nil {
		return c.Meta(), err
	}
	return v, err
}
