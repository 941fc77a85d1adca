package envoy

import (
	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
)

// listenLocally returns a listener for the service itself: at the address that was given, or at the usual ones.
func (b *builder) listenLocally(name, given string, port int) *listener.Listener {
	hosts := b.Registration.LocalHosts(given)
	l := b.listen(name, hosts[0], port, core.TrafficDirection_OUTBOUND)
	for _, host := range hosts[1:] {
		l.AdditionalAddresses = append(l.AdditionalAddresses, &listener.AdditionalAddress{Address: address(host, port)})
	}
	return l
}

// serviceCluster leads to a port of the service itself.
func (b *builder) serviceCluster(name string, port int, protocol string) *cluster.Cluster {
	hosts := b.Registration.ServiceHosts()
	c := b.fixedCluster(name, address(hosts[0], port), protocol)
	e := c.LoadAssignment.Endpoints[0].LbEndpoints[0].GetEndpoint()
	for _, host := range hosts[1:] {
		e.AdditionalAddresses = append(e.AdditionalAddresses,
			&endpoint.Endpoint_AdditionalAddress{Address: address(host, port)})
	}
	return c
}

// families are those of the addresses that Envoy looks up for a name: with IPv6 all, and else the usual ones.
func (b *builder) families(usual cluster.Cluster_DnsLookupFamily) cluster.Cluster_DnsLookupFamily {
	if b.Registration.IPv6 {
		return cluster.Cluster_ALL
	}
	return usual
}

// tryEachAddress has a cluster try the addresses of its host's name in turn, in both families, as Go's dialer does. A
// server at localhost may listen on only one of them. STRICT_DNS would share the requests among all.
func tryEachAddress(c *cluster.Cluster) {
	c.ClusterDiscoveryType = &cluster.Cluster_Type{Type: cluster.Cluster_LOGICAL_DNS}
	c.DnsLookupFamily = cluster.Cluster_ALL
}
