package envoy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	aggregate "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// upstream makes a service reachable at the address that the registration says.
func (b *builder) upstream(u *state.Upstream) {
	defer b.buildForUpstream(u)()
	s := b.upstreamSettings(u)
	if u.Destination != nil {
		return // only transparent proxies know how to get there
	}
	if u.Chain == nil && !isQuery(&u.Upstream) {
		return // it is not known yet where connections go
	}
	to := b.upstreamClusters(u, s)
	if u.LocalBindPort == 0 && u.LocalBindSocketPath == "" {
		return
	}
	l := &listener.Listener{}
	if b.parse(s.ListenerJSON, "envoy_listener_json of "+u.DestinationName, l) {
		b.add(l)
		return
	}
	name := upstreamName(&u.Upstream)
	if u.LocalBindSocketPath != "" {
		l = b.listenAt(name, u.LocalBindSocketPath, u.LocalBindSocketMode, core.TrafficDirection_OUTBOUND)
	} else {
		l = b.listenLocally(name, u.LocalBindAddress, u.LocalBindPort)
	}
	balance(l, s.BalanceOutboundConnections)
	l.FilterChains = []*listener.FilterChain{chain(b.toUpstream(u, s, to))}
	b.add(l)
}

func (b *builder) upstreamSettings(u *state.Upstream) *upstreamSettings {
	s := &upstreamSettings{}
	b.note(fill(u.Config, s), "the Config of the upstream %s", u.DestinationName)
	if u.Port != "" && s.ClusterJSON != "" {
		b.note(errRawPorts, "envoy_cluster_json of %s", u.Label())
		s.ClusterJSON = ""
	}
	return s
}

// protocolOf is what an upstream speaks.
func protocolOf(u *state.Upstream, s *upstreamSettings) string {
	if u.Chain != nil {
		return u.Chain.Protocol
	}
	return cmp.Or(s.Protocol, "tcp")
}

// statsOf begins the names of an upstream's statistics.
func (b *builder) statsOf(u *state.Upstream) string {
	if isQuery(&u.Upstream) {
		return "upstream.prepared_query_" + u.DestinationName
	}
	if u.DestinationPeer != "" {
		return "upstream_peered." + u.DestinationName + ".default." + u.DestinationPeer
	}
	return "upstream." + u.Label() + ".default.default." + cmp.Or(u.Datacenter, b.Datacenter)
}

// toUpstream passes connections or requests on to an upstream. They go to one cluster, or where the routes say.
func (b *builder) toUpstream(u *state.Upstream, s *upstreamSettings, to string) *listener.Filter {
	protocol, name := protocolOf(u, s), upstreamName(&u.Upstream)
	if !entry.SpeaksHTTP(protocol) {
		return b.pipe(b.statsOf(u), to)
	}
	d := &httpOptions{protocol: protocol, prefix: b.statsOf(u), tracing: b.tracing(), named: name}
	if u.Chain == nil || u.Chain.Default {
		host := u.DestinationName + ".default.default." + cmp.Or(u.Datacenter, b.Datacenter)
		if u.Chain == nil {
			host = name
		}
		d.routes = everything(name, host, toCluster(to))
	} else {
		b.add(b.routesOf(name, b.host(name, []string{"*"}, u.Chain)))
	}
	f := b.requests(d)
	if b.requestFilters == nil {
		b.requestFilters = map[*listener.Filter]*state.Upstream{}
	}
	b.requestFilters[f] = u
	return f
}

// upstreamClusters adds the clusters of an upstream, and returns the name of the first one.
func (b *builder) upstreamClusters(u *state.Upstream, s *upstreamSettings) (first string) {
	defer b.buildForUpstream(u)()
	if u.Chain == nil {
		return b.queryCluster(u, s)
	}
	c := &cluster.Cluster{}
	if u.Chain.Default && b.parse(s.ClusterJSON, "envoy_cluster_json of "+u.DestinationName, c) {
		if t := u.Chain.Targets[u.Chain.Nodes[u.Chain.StartNode].Resolver.Target]; c.TransportSocket == nil && t != nil {
			c.TransportSocket = b.toTarget(u, t)
		}
		b.add(c)
		return c.Name
	}
	for _, key := range slices.Sorted(maps.Keys(u.Chain.Nodes)) {
		n := u.Chain.Nodes[key]
		if n.Resolver == nil {
			continue
		}
		if name := b.resolver(u, s, n); key == u.Chain.StartNode {
			first = name
		}
	}
	return first
}

// queryCluster leads to the instances that a prepared query finds.
func (b *builder) queryCluster(u *state.Upstream, s *upstreamSettings) string {
	c := &cluster.Cluster{}
	name := u.DestinationName + ".default." + cmp.Or(u.Datacenter, b.Datacenter) + ".query." + b.TrustDomain
	if !b.parse(s.ClusterJSON, "envoy_cluster_json of "+u.DestinationName, c) {
		c = b.discovered(name, milliseconds(s.ConnectTimeoutMs))
		c.CircuitBreakers, c.OutlierDetection = limits(s.Limits), passiveHealth(s.PassiveHealthCheck)
		if speaksHTTP2(protocolOf(u, s)) {
			b.speakHTTP2(c)
		}
	}
	if c.TransportSocket == nil {
		c.TransportSocket = b.outbound(name, u.Identities...)
	}
	if c.GetType() == cluster.Cluster_EDS {
		b.reach(c, u.Endpoints[""])
	} else {
		b.add(c)
	}
	return c.Name
}

// resolver adds the cluster of a resolver in a chain, and returns its name. With a failover it stands for several
// clusters, which Envoy tries in turn.
func (b *builder) resolver(u *state.Upstream, s *upstreamSettings, n *entry.ChainNode) string {
	r, targets := n.Resolver, u.Chain.Targets
	t := targets[r.Target]
	if t == nil {
		return ""
	}
	name, timeout := clusterName(u.Chain, t), time.Duration(r.ConnectTimeout)
	if r.Failover == nil {
		b.target(u, s, n, t, name)
		return name
	}
	all := &aggregate.ClusterConfig{}
	for _, id := range append([]string{r.Target}, r.Failover.Targets...) {
		if t := targets[id]; t != nil {
			part := fmt.Sprintf("failover-target~%d~%s", len(all.Clusters), name)
			b.target(u, s, n, t, part)
			all.Clusters = append(all.Clusters, part)
		}
	}
	b.add(&cluster.Cluster{Name: name, AltStatName: name, ConnectTimeout: durationpb.New(timeout),
		LbPolicy: cluster.Cluster_CLUSTER_PROVIDED, ClusterDiscoveryType: &cluster.Cluster_ClusterType{
			ClusterType: &cluster.Cluster_CustomClusterType{Name: "envoy.clusters.aggregate", TypedConfig: b.pack(all)}}})
	return name
}

// target adds a cluster for the instances of a target.
func (b *builder) target(u *state.Upstream, s *upstreamSettings, n *entry.ChainNode, t *entry.ChainTarget,
	name string) {
	c := b.discovered(name, time.Duration(n.Resolver.ConnectTimeout))
	c.AltStatName, c.CommonLbConfig = name, noPanic()
	c.CircuitBreakers, c.OutlierDetection = limits(s.Limits), passiveHealth(s.PassiveHealthCheck)
	choose(c, n.LoadBalancer)
	if speaksHTTP2(u.Chain.Protocol) {
		b.speakHTTP2(c)
	}
	if c.TransportSocket = b.toTarget(u, t); u.Port != "" {
		c.TransportSocket = b.offering(c.TransportSocket, state.PortProtocols(u.Port)...)
	}
	all := b.reach(c, u.Endpoints[t.ID])
	if n.Resolver.Failover != nil && b.behindGateways(t) {
		all.Policy = &endpoint.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(anyHealthy)}
	}
}

// anyHealthy is an overprovisioning factor, in percent, with which one healthy endpoint of a thousand gets all
// requests. By default, Envoy begins to fail over below 72 %.
const anyHealthy = 100_000

// behindGateways tells whether the endpoints of a target may be mesh gateways. How many of these are healthy says
// nothing about the capacity of the service.
func (b *builder) behindGateways(t *entry.ChainTarget) bool {
	mode := t.MeshGateway.Mode
	return t.Peer != "" || t.Datacenter != b.Datacenter && (mode == "local" || mode == "remote")
}
