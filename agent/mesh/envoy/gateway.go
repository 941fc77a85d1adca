package envoy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	inspector "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// place is an address that a gateway listens at, with its name.
type place struct {
	name string
	catalog.ServiceAddress
}

// places are the addresses that a mesh gateway or terminating gateway listens at.
func (b *builder) places() (list []place) {
	r := &b.Registration
	all, err := r.Places(catalog.ServiceAddress{Address: r.Address, Port: r.Port})
	b.noteBinding(err)
	for _, p := range all {
		list = append(list, place{p.Name, p.ServiceAddress})
	}
	return list
}

// entranceHosts are those that an ingress gateway or API gateway listens at.
func (b *builder) entranceHosts() []string {
	hosts, err := b.Registration.EntranceHosts()
	b.noteBinding(err)
	return hosts
}

// noteBinding refuses no entry, because the registration of a gateway may add the addresses that the entry lacks.
func (b *builder) noteBinding(err error) {
	if !b.strict {
		b.note(err, "the Config of %s", b.Registration.ID)
	}
}

// readsNames lets filter chains match the name that a client wants by SNI.
func (b *builder) readsNames() *listener.ListenerFilter {
	return b.first("envoy.filters.listener.tls_inspector", &inspector.TlsInspector{})
}

// forNames is a filter chain for clients that want one of some names.
func forNames(names []string, filters ...*listener.Filter) *listener.FilterChain {
	c := chain(filters...)
	c.FilterChainMatch = &listener.FilterChainMatch{ServerNames: names}
	return c
}

// meshGateway passes connections on to the service or datacenter that they name. It does not decrypt them.
//
// Envoy drains the connections of a filter chain that changes. So each name has a chain of its own, which no other
// peer, export or import concerns.
func (b *builder) meshGateway() {
	g := b.MeshGateway
	if g == nil {
		return
	}
	others, servers := slices.Sorted(maps.Keys(g.Datacenters)), catalog.PeeringServer(b.Datacenter, b.TrustDomain)
	peers := slices.Sorted(maps.Keys(g.PeerServers))
	name := func(datacenter string) string { return datacenter + ".internal." + b.TrustDomain }
	for _, p := range b.places() {
		l := b.listen(p.name, p.Address, p.Port, core.TrafficDirection_UNSPECIFIED)
		l.ListenerFilters = []*listener.ListenerFilter{b.readsNames()}
		l.FilterChains = b.forPeers()
		for _, dc := range others {
			l.FilterChains = append(l.FilterChains, forNames([]string{"*." + name(dc)},
				b.pipe("mesh_gateway_remote."+p.name+"."+dc, name(dc))))
		}
		if len(g.Servers) > 0 {
			l.FilterChains = append(l.FilterChains, forNames([]string{servers},
				b.pipe("mesh_gateway_local_peering_server."+p.name+"."+b.Datacenter, servers)))
		}
		for _, peer := range peers {
			l.FilterChains = append(l.FilterChains, forNames([]string{peer},
				b.pipe("mesh_gateway_remote_peering_servers."+peer, peer)))
		}
		l.FilterChains = append(l.FilterChains, b.forServers(p.name)...)
		for _, names := range b.localNames() {
			l.FilterChains = append(l.FilterChains, forNames([]string{names}, b.byName("mesh_gateway_local."+p.name)...))
		}
		b.add(l)
	}
	for _, dc := range others {
		c := b.passage(name(dc), milliseconds(b.settings.ConnectTimeoutMs))
		b.keepAlive(c)
		b.reach(c, g.Datacenters[dc])
	}
	for _, s := range g.Services {
		b.served(s, nil)
	}
	if len(g.Servers) > 0 {
		b.reach(b.passage(servers, usualTimeout), g.Servers)
	}
	for _, peer := range peers {
		b.reach(b.passage(peer, usualTimeout), g.PeerServers[peer])
	}
	b.serverClusters()
	for _, name := range slices.Sorted(maps.Keys(g.Imported)) {
		b.reach(b.passage(name, milliseconds(b.settings.ConnectTimeoutMs)), g.Imported[name])
	}
}

// localNames are those of clusters that lead into the mesh. An Envoy has others, such as the one of its agent, and who
// connects to a gateway need not show a certificate.
func (b *builder) localNames() []string {
	names := []string{"*." + b.sni("", "")[1:]}
	for name := range b.MeshGateway.Imported {
		if _, domain, ok := strings.Cut(name, ".external."); ok {
			names = append(names, "*.external."+domain)
		} else if at := strings.LastIndex(name, ".internal."); at >= 0 { // a target of a peer's discovery chain
			names = append(names, "*"+name[at:])
		}
	}
	return unique(names)
}

// forPeers lets other clusters get to the services that they may use. They ask for them by other names.
func (b *builder) forPeers() (chains []*listener.FilterChain) {
	taken := map[string]bool{} // an export may spell a service in two ways, and Envoy refuses two chains for a name
	for _, e := range b.MeshGateway.Exported {
		prefix := "mesh_gateway_local_peered." + e.Service + ".default.default." + b.Datacenter
		for _, peer := range e.Peers {
			if name := catalog.PeerServerName(e.Service, peer, b.TrustDomain); !taken[name] {
				chains, taken[name] = append(chains, forNames([]string{name}, b.pipe(prefix, b.sni("", e.Service)))), true
			}
		}
	}
	return chains
}

// passage is a cluster of a gateway. Like those of a sidecar, it never uses an unhealthy instance.
func (b *builder) passage(name string, timeout time.Duration) *cluster.Cluster {
	c := b.discovered(name, timeout)
	c.CommonLbConfig = noPanic()
	return c
}

// keepAlive finds out that the other end of a long way is gone.
func (b *builder) keepAlive(c *cluster.Cluster) {
	s := &b.settings
	if !s.KeepAlive {
		return
	}
	number := func(n int) *wrapperspb.UInt32Value {
		if n <= 0 {
			return nil
		}
		return wrapperspb.UInt32(uint32(n))
	}
	c.UpstreamConnectionOptions = &cluster.UpstreamConnectionOptions{TcpKeepalive: &core.TcpKeepalive{
		KeepaliveTime: number(s.KeepAliveTime), KeepaliveInterval: number(s.KeepAliveInterval),
		KeepaliveProbes: number(s.KeepAliveProbes)}}
}

// served adds the clusters of a service that a gateway reaches itself: one for all instances, and one for each subset.
func (b *builder) served(s *state.Served, change func(*cluster.Cluster)) {
	r := cmp.Or(s.Resolver, &entry.ServiceResolver{})
	timeout := cmp.Or(time.Duration(r.ConnectTimeout), milliseconds(b.settings.ConnectTimeoutMs))
	for _, subset := range s.Subsets() {
		c := b.passage(b.sni(subset, s.Name), timeout)
		if change != nil {
			choose(c, r.LoadBalancer)
			change(c)
		} else if l := r.LoadBalancer; l != nil && l.Policy != "ring_hash" && l.Policy != "maglev" {
			choose(c, l) // without requests there is nothing to hash
		}
		b.reach(c, s.Instances(subset))
	}
}

// reach adds a cluster with its instances. Envoy can be told addresses apart from the cluster, but no DNS names: those
// it looks up itself. It returns the instances as Envoy gets them. Unknown ones are left out, and Snapshot makes up
// for them.
func (b *builder) reach(c *cluster.Cluster, list []state.Endpoint) *endpoint.ClusterLoadAssignment {
	isName := func(e state.Endpoint) bool { return e.SocketPath == "" && !isIP(e.Address) }
	if !slices.ContainsFunc(list, isName) {
		all := instances(c.Name, list)
		b.add(c)
		if list != nil {
			b.add(all)
		}
		return all
	}
	kind := cluster.Cluster_STRICT_DNS
	if b.MeshGateway != nil || b.Terminating != nil {
		// The name is that of something outside, such as a load balancer. Envoy uses one of its addresses at a time, and
		// can do so with one name only.
		list = slices.DeleteFunc(slices.Clone(list), func(e state.Endpoint) bool { return !isName(e) })
		list = list[max(0, slices.IndexFunc(list, func(e state.Endpoint) bool { return e.Healthy })):][:1]
		if b.settings.DNSDiscoveryType != "STRICT_DNS" {
			kind = cluster.Cluster_LOGICAL_DNS
		}
	}
	c.EdsClusterConfig, c.ClusterDiscoveryType = nil, &cluster.Cluster_Type{Type: kind}
	//lint:ignore SA1019 Envoy before 1.35 does not know the field that replaces it
	c.DnsRefreshRate, c.DnsLookupFamily = durationpb.New(10*time.Second), b.families(cluster.Cluster_V4_ONLY)
	c.LoadAssignment = instances(c.Name, list)
	b.add(c)
	return c.LoadAssignment
}
