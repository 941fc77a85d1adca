package rpc

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"

	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/catalog"
	"concord/catalog/filter"
)

// Agents make the pages of their web UI from these. They sum up instances by themselves.
func init() {
	serves(map[string]method{
		"Internal.NodeDump":        lists("GET /v1/internal/ui/nodes", "Dump"),
		"Internal.NodeInfo":        with(nodeInfo),
		"Internal.CatalogOverview": plain("GET /v1/internal/ui/catalog-overview"),
		"Internal.ServiceDump":     with(serviceDump),
		"Internal.ServiceTopology": with(serviceTopology),
	})
}

func nodeInfo(c *call, l *lookup) (any, error) {
	v, err := l.ask(c, "GET /v1/internal/ui/node/{node}")
	if v == nil {
		return c.indexed("Dump", nil, err)
	}
	return c.indexed("Dump", []any{v}, nil)
}

type dumpArgs struct {
	ServiceKind, PeerName     string
	UseServiceKind, NodesOnly bool
}

// serviceDump lists all instances. Proxies use it, too, to follow the mesh gateways.
func serviceDump(c *call, d *dumpArgs) (any, error) {
	var f *filter.Filter
	var err error
	if c.options.Filter != "" {
		if f, err = filter.Compile(c.options.Filter, reflect.TypeFor[*catalog.CheckServiceNode]()); err != nil {
			return nil, fmt.Errorf("Failed to create boolean expression evaluator: %w", err)
		}
	}
	if d.UseServiceKind && d.ServiceKind == catalog.KindMeshGateway && d.PeerName == "" {
		v, err := c.Read(&catalog.MeshGatewaysQuery{}) // it does not wake at each change of another service
		if err != nil {
			return nil, err
		}
		return c.indexed("Nodes", f.Apply(v), nil)
	}
	var reply struct {
		Nodes, ImportedNodes []*catalog.CheckServiceNode
		Gateways             []*catalog.GatewayService
	}
	peers := []string{d.PeerName}
	if d.PeerName == "" && !d.NodesOnly {
		others, err := c.Peers()
		if err != nil {
			return nil, err
		}
		peers = append(peers, others...)
	}
	if err := c.Combine(dumpParts(peers)...); err != nil {
		return nil, err
	}
	for _, peer := range peers {
		all, err := c.Instances(peer)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(f.Apply(all).([]*catalog.CheckServiceNode), func(i *catalog.CheckServiceNode) bool {
			return d.UseServiceKind && i.Service.Kind != d.ServiceKind
		})
		if peer == "" {
			reply.Nodes = all
		} else {
			reply.ImportedNodes = append(reply.ImportedNodes, all...)
		}
	}
	if !d.NodesOnly {
		reply.Gateways, err = behindGateways(c, reply.Nodes)
	}
	return codec.Record{reply, c.Meta()}, err
}

// dumpParts are what a list of all instances depends on. The peer "" is this cluster.
func dumpParts(peers []string) []catalog.Query {
	parts := []catalog.Query{&catalog.ConfigEntriesQuery{Kind: catalog.KindIngressGateway},
		&catalog.ConfigEntriesQuery{Kind: catalog.KindTerminatingGateway}}
	for _, peer := range peers {
		var part catalog.Query = &catalog.OverviewQuery{}
		if peer != "" {
			part = &catalog.PeerQuery{Peer: peer, Query: part}
		}
		parts = append(parts, part)
	}
	return parts
}

// behindGateways lists the services that the gateways among some instances lead to.
func behindGateways(c *call, instances []*catalog.CheckServiceNode) (all []*catalog.GatewayService, err error) {
	seen := map[string]bool{}
	for _, i := range instances {
		s := i.Service
		if seen[s.Service] || s.Kind != catalog.KindIngressGateway && s.Kind != catalog.KindTerminatingGateway {
			continue
		}
		seen[s.Service] = true
		v, err := c.Read(&catalog.GatewayServicesQuery{Gateway: s.Service})
		if err != nil {
			return nil, err
		}
		all = append(all, v.([]*catalog.GatewayService)...)
	}
	return all, nil
}

// neighbour is a service that another one calls, or that calls it.
type neighbour struct {
	Name, Source string
	Intention    map[string]any
}

// side adds the upstreams or downstreams of a service to a topology: their instances and proxies, what intentions
// decide, and how it is known that they are neighbours.
func side(to map[string]any, name string, neighbours []neighbour, all []*catalog.CheckServiceNode) {
	decisions, sources := map[string]any{}, map[string]string{}
	for _, n := range neighbours {
		decisions[n.Name], sources[n.Name] = n.Intention, n.Source
	}
	to[name+"Decisions"], to[name+"Sources"] = decisions, sources
	to[name+"s"] = slices.DeleteFunc(slices.Clone(all), func(i *catalog.CheckServiceNode) bool {
		return decisions[i.Service.Service] == nil && decisions[i.Service.Proxy.Config().DestinationServiceName] == nil
	})
}

func serviceTopology(c *call, t *struct{ ServiceName, ServiceKind string }) (any, error) {
	var shown struct {
		Protocol                         string
		TransparentProxy, FilteredByACLs bool
		Upstreams, Downstreams           []neighbour
	}
	v, err := c.Endpoint("GET /v1/internal/ui/service-topology/{service}", t.ServiceName,
		url.Values{"kind": {t.ServiceKind}}, nil)
	if err == nil {
		err = reshape(v, &shown)
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, n := range slices.Concat(shown.Upstreams, shown.Downstreams) {
		names = append(names, n.Name)
	}
	all, err := c.InstancesOf(names)
	topology := map[string]any{"MetricsProtocol": shown.Protocol, "TransparentProxy": shown.TransparentProxy}
	side(topology, "Upstream", shown.Upstreams, all)
	side(topology, "Downstream", shown.Downstreams, all)
	return codec.Record{codec.Field{Name: "ServiceTopology", Value: topology},
		codec.Field{Name: "FilteredByACLs", Value: shown.FilteredByACLs}, c.Meta()}, err
}
