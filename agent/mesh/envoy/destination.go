package envoy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// A destination is a service outside the mesh that has no instances, but addresses in its entry. Transparent proxies
// send connections to these addresses through a terminating gateway, which tells them apart by SNI.

// destinations catch the connections to addresses outside the mesh.
func (b *builder) destinations() (chains []*listener.FilterChain) {
	hosts := map[int][]*route.VirtualHost{} // those that speak HTTP, by port
	for _, u := range b.Upstreams {
		if u.Destination == nil || u.Chain == nil {
			continue
		}
		t := u.Chain.Targets[startTarget(u.Chain)]
		if t == nil {
			continue
		}
		s, done := b.upstreamSettings(u), b.buildForUpstream(u)
		for _, at := range u.Destination.Addresses {
			name := b.DestinationName(u.DestinationName, at)
			c := b.discovered(name, cmp.Or(time.Duration(t.ConnectTimeout), usualTimeout))
			c.CircuitBreakers, c.OutlierDetection = limits(s.Limits), passiveHealth(s.PassiveHealthCheck)
			c.CommonLbConfig = noPanic()
			c.TransportSocket = b.outbound(name, b.identity(b.Datacenter, u.DestinationName))
			b.reach(c, u.Endpoints[t.ID])
			if entry.SpeaksHTTP(u.Chain.Protocol) {
				host := everything("", name, toCluster(name)).VirtualHosts[0]
				host.Domains = []string{at}
				hosts[u.Destination.Port] = append(hosts[u.Destination.Port], host)
				continue
			}
			only := forNames([]string{at}, b.pipe("upstream."+name, name))
			if isIP(at) {
				only = forAddresses([]string{at}, only.Filters[0])
			}
			only.FilterChainMatch.DestinationPort = wrapperspb.UInt32(uint32(u.Destination.Port))
			chains = append(chains, only)
		}
		done()
	}
	for _, port := range slices.Sorted(maps.Keys(hosts)) {
		name := "destination." + strconv.Itoa(port) + "." + b.sni("", "~http")
		b.add(b.routesOf(name, hosts[port]...))
		only := chain(b.requests(&httpOptions{protocol: "http", prefix: "upstream." + name, named: name,
			tracing: b.tracing()}))
		only.FilterChainMatch = &listener.FilterChainMatch{DestinationPort: wrapperspb.UInt32(uint32(port))}
		chains = append(chains, only)
	}
	return chains
}

// atDestinationPorts repeats the filter chains of the mesh for each port that those of destinations have. Envoy chooses
// by the port first and does not go back, so a destination would hide the whole mesh at its port.
func (b *builder) atDestinationPorts(mesh, outside []*listener.FilterChain) (chains []*listener.FilterChain) {
	ports := map[uint32]bool{}
	for _, c := range outside {
		ports[c.FilterChainMatch.DestinationPort.GetValue()] = true
	}
	for _, port := range slices.Sorted(maps.Keys(ports)) {
		named := b.destinationIPs(int(port))
		for _, c := range mesh {
			ranges := slices.DeleteFunc(slices.Clone(c.FilterChainMatch.PrefixRanges), func(r *core.CidrRange) bool {
				ip, _ := netip.ParseAddr(r.AddressPrefix)
				return named[ip]
			})
			if len(ranges) > 0 {
				again := chain(slices.Clone(c.Filters)...)
				again.FilterChainMatch = &listener.FilterChainMatch{DestinationPort: wrapperspb.UInt32(port),
					PrefixRanges: ranges}
				chains = append(chains, again)
			}
		}
	}
	return chains
}

// destinationIPs are those that destinations name with a port. They keep that port, even if an instance of the mesh is
// on the same host. Envoy would refuse a listener with two chains for both.
func (b *builder) destinationIPs(port int) map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, u := range b.Upstreams {
		if u.Destination == nil || u.Destination.Port != port {
			continue
		}
		for _, at := range u.Destination.Addresses {
			if ip, err := netip.ParseAddr(at); err == nil {
				all[ip] = true
			}
		}
	}
	return all
}

// startTarget is the first target of a chain.
func startTarget(c *entry.Chain) string {
	if n := c.Nodes[c.StartNode]; n != nil && n.Resolver != nil {
		return n.Resolver.Target
	}
	return ""
}

// leave adds a cluster that connects to an address outside the mesh.
func (b *builder) leave(s *state.Outside, at string) {
	c := b.fixedCluster(b.DestinationName(s.Name, at), address(at, s.Destination().Port), s.Protocol)
	c.OutlierDetection, c.CommonLbConfig = &cluster.OutlierDetection{}, noPanic()
	if !isIP(at) {
		c.ClusterDiscoveryType = &cluster.Cluster_Type{Type: cluster.Cluster_LOGICAL_DNS}
		//lint:ignore SA1019 Envoy before 1.35 does not know the field that replaces it
		c.DnsRefreshRate = durationpb.New(10 * time.Second)
	}
	c.TransportSocket = b.linkTLS(s)
	b.keepAlive(c)
	b.add(c)
}
