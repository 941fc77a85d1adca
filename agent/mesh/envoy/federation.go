package envoy

import (
	"maps"
	"slices"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
)

// forServers lets the servers of other datacenters get to each of this one, at a place of a mesh gateway.
func (b *builder) forServers(place string) (chains []*listener.FilterChain) {
	for _, name := range slices.Sorted(maps.Keys(b.MeshGateway.Exposed)) {
		chains = append(chains, forNames([]string{name}, b.pipe("mesh_gateway_local_server."+place+"."+b.Datacenter, name)))
	}
	return chains
}

// serverClusters adds the clusters that these chains lead to.
func (b *builder) serverClusters() {
	for _, name := range slices.Sorted(maps.Keys(b.MeshGateway.Exposed)) {
		b.reach(b.passage(name, usualTimeout), b.MeshGateway.Exposed[name])
	}
}
