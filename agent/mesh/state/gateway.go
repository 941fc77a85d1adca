package state

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/entry"
)

// ServerName is the name by which gateways know the instances of a service, or of one of its subsets. Clients ask for
// it in TLS (SNI), where capitals do not count.
func ServerName(subset, service, datacenter, trustDomain string) string {
	name := strings.TrimPrefix(subset+".", ".") + service
	return strings.ToLower(name) + ".default." + datacenter + ".internal." + trustDomain
}

// Limits are those of an API gateway for a service. The lowest value that a route has counts, and else the gateway's.
// nil stands for no limit of its own. The first route by name with a PassiveHealthCheck decides about that.
func (g *API) Limits(service string) (out entry.GatewayLimits) {
	add := func(name string, l *entry.GatewayLimits) {
		if l != nil && strings.EqualFold(name, service) {
			out = combined(out, *l, lower)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.HTTPRoutes)) {
		for _, rule := range g.HTTPRoutes[name].Rules {
			for _, s := range rule.Services {
				add(s.Name, s.Limits)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.TCPRoutes)) {
		for _, s := range g.TCPRoutes[name].Services {
			add(s.Name, s.Limits)
		}
	}
	return combined(out, *cmp.Or(g.Entry.Defaults, &entry.GatewayLimits{}), func(own, others *int) *int {
		return cmp.Or(own, lower(nil, others))
	})
}

func combined(a, b entry.GatewayLimits, pick func(a, b *int) *int) entry.GatewayLimits {
	return entry.GatewayLimits{PassiveHealthCheck: cmp.Or(a.PassiveHealthCheck, b.PassiveHealthCheck),
		UpstreamLimits: entry.UpstreamLimits{MaxConnections: pick(a.MaxConnections, b.MaxConnections),
			MaxPendingRequests:    pick(a.MaxPendingRequests, b.MaxPendingRequests),
			MaxConcurrentRequests: pick(a.MaxConcurrentRequests, b.MaxConcurrentRequests)}}
}

// lower is another limit if that is lower than a known one, but above 0.
func lower(known, other *int) *int {
	if other == nil || *other <= 0 || known != nil && *known <= *other {
		return known
	}
	return other
}

// Subsets are those of a service, and "" for the whole.
func (s *Served) Subsets() []string {
	subsets := []string{""}
	if s.Resolver != nil {
		subsets = append(subsets, slices.Sorted(maps.Keys(s.Resolver.Subsets))...)
	}
	return subsets
}

// Instances are those of a subset.
func (s *Served) Instances(subset string) []Endpoint {
	if subset == "" && s.Resolver != nil {
		subset = s.Resolver.DefaultSubset
	}
	return s.Endpoints[subset]
}

// Ways are where a mesh gateway leads, by the names that clients ask for. "*.NAME" stands for all names below NAME.
func (p *Proxy) Ways() map[string][]Endpoint {
	g, ways := p.MeshGateway, map[string][]Endpoint{}
	for _, s := range g.Services {
		for _, subset := range s.Subsets() {
			ways[ServerName(subset, s.Name, p.Datacenter, p.TrustDomain)] = s.Instances(subset)
		}
	}
	for _, e := range g.Exported {
		instances, served := ways[ServerName("", e.Service, p.Datacenter, p.TrustDomain)]
		if !served {
			instances = []Endpoint{}
		}
		for _, peer := range e.Peers {
			ways[catalog.PeerServerName(e.Service, peer, p.TrustDomain)] = instances
		}
	}
	for datacenter, gateways := range g.Datacenters {
		ways["*."+datacenter+".internal."+p.TrustDomain] = gateways
	}
	if len(g.Servers) > 0 {
		ways[catalog.PeeringServer(p.Datacenter, p.TrustDomain)] = g.Servers
	}
	maps.Copy(ways, g.PeerServers)
	maps.Copy(ways, g.Imported)
	maps.Copy(ways, g.Exposed)
	return ways
}

var peeringServer = regexp.MustCompile(`^server\.[\w-]+\.peering\.([\w-]+\.consul)$`)

// PeeringDomain is the trust domain in a name of the form catalog.PeeringServer; empty: the name has another form.
func PeeringDomain(serverName string) string {
	if m := peeringServer.FindStringSubmatch(serverName); m != nil {
		return m[1]
	}
	return ""
}
