package envoy

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"concord/agent/mesh/state"
)

const (
	outboundListener = "outbound_listener"
	// outboundPort is where the rules of `connect redirect-traffic` send connections.
	outboundPort = 15001
	originalDst  = "original-destination"
)

// transparent catches all connections that the service makes, and finds out by their address where they belong.
func (b *builder) transparent() {
	c := &b.Registration.Config
	if c.Mode != "transparent" {
		return
	}
	l := b.listenLocally(outboundListener, "", cmp.Or(c.TransparentProxy.OutboundListenerPort, outboundPort))
	l.ListenerFilters = []*listener.ListenerFilter{b.originalDestination()}
	taken := addresses{}
	for _, u := range b.AllUpstreams() {
		if u.Chain != nil && u.Destination == nil && u.LocalBindPort == 0 && u.LocalBindSocketPath == "" {
			l.FilterChains = append(l.FilterChains, b.caught(u, taken)...)
		}
	}
	outside := b.destinations()
	l.FilterChains = slices.Concat(l.FilterChains, outside, b.atDestinationPorts(l.FilterChains, outside))
	// The filter waits for a client's first bytes, which stalls each protocol in which the server speaks first.
	if slices.ContainsFunc(outside, func(c *listener.FilterChain) bool { return c.FilterChainMatch.ServerNames != nil }) {
		l.ListenerFilters = append(l.ListenerFilters, b.readsNames())
	}
	slices.SortStableFunc(l.FilterChains, func(a, b *listener.FilterChain) int {
		return strings.Compare(firstAddress(a), firstAddress(b))
	})
	if b.Mesh == nil || !b.Mesh.TransparentProxy.MeshDestinationsOnly {
		b.add(b.toAddress(originalDst))
		l.DefaultFilterChain = chain(b.pipe("upstream."+originalDst, originalDst))
	}
	if len(l.FilterChains) > 0 || l.DefaultFilterChain != nil {
		b.add(l)
	}
}

func firstAddress(c *listener.FilterChain) string {
	if r := c.FilterChainMatch.GetPrefixRanges(); len(r) > 0 {
		return r[0].AddressPrefix
	}
	return "~" // behind the addresses
}

// toAddress is a cluster that connects to the address that the client wanted.
func (b *builder) toAddress(name string) *cluster.Cluster {
	return &cluster.Cluster{Name: name, ConnectTimeout: durationpb.New(usualTimeout),
		LbPolicy:             cluster.Cluster_CLUSTER_PROVIDED,
		ClusterDiscoveryType: &cluster.Cluster_Type{Type: cluster.Cluster_ORIGINAL_DST}}
}

// caught are the filter chains for connections to an upstream: to its virtual addresses, and to those of instances that
// clients may dial directly.
func (b *builder) caught(u *state.Upstream, taken addresses) (chains []*listener.FilterChain) {
	defer b.buildForUpstream(u)()
	s := b.upstreamSettings(u)
	if virtual := taken.claim(u.VirtualAddresses()); len(virtual) > 0 {
		to := ""
		if r := u.Chain.Nodes[u.Chain.StartNode].Resolver; r != nil {
			to = clusterName(u.Chain, u.Chain.Targets[r.Target])
		}
		chains = append(chains, b.refusing(u.OtherPorts, forAddresses(virtual, b.toUpstream(u, s, to))))
	}
	for _, id := range slices.Sorted(maps.Keys(u.Chain.Targets)) {
		t, direct := u.Chain.Targets[id], taken.claim(dialedDirectly(u.Endpoints[id]))
		if len(direct) == 0 {
			continue
		}
		c := b.toAddress("passthrough~" + t.Name)
		c.TransportSocket = b.toTarget(u, t)
		b.add(c)
		// Envoy drains a chain that changes, so with a common one each new instance would cut the connections to the others.
		for _, address := range direct {
			chains = append(chains, forAddresses([]string{address}, b.pipe(b.statsOf(u), c.Name)))
		}
	}
	return chains
}

func dialedDirectly(instances []state.Endpoint) (all []string) {
	for _, e := range instances {
		if e.DialedDirectly && isIP(e.Address) {
			all = append(all, e.Address)
		}
	}
	return all
}

// addresses are those that have a filter chain. Envoy refuses the whole listener if an address has two.
type addresses map[string]bool

// claim takes those that are free, and returns them.
func (taken addresses) claim(wanted []string) (free []string) {
	for _, address := range wanted {
		if !taken[address] {
			taken[address], free = true, append(free, address)
		}
	}
	return free
}

func unique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func forAddresses(addresses []string, f *listener.Filter) *listener.FilterChain {
	c := chain(f)
	c.FilterChainMatch = &listener.FilterChainMatch{}
	for _, ip := range unique(addresses) {
		c.FilterChainMatch.PrefixRanges = append(c.FilterChainMatch.PrefixRanges, single(ip))
	}
	return c
}
