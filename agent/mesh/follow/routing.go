package follow

import (
	"maps"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// routings are those of a peer's services, or of one, by their names in lower case.
func (b *builder) routings(peer, service string) map[string]*state.Routing {
	from := b.read("", &catalog.RoutingQuery{Peer: peer, Service: service})
	return derive(from, "", func(list []*catalog.Imported) map[string]*state.Routing {
		all := map[string]*state.Routing{}
		for _, i := range list {
			r, err := state.ReadRouting(i)
			if err != nil {
				b.p.f.log.Warn("mesh: a peer sent invalid routing, so calls go to the service's own instances",
					"peer", peer, "service", i.Service, "error", err)
				continue
			}
			b.readableRoutes(r.Chain)
			all[strings.ToLower(i.Service)] = r
		}
		return all
	})
}

// IgnoringPeerRoutes counts the proxies that cannot follow the router or splitter of a peer.
func (f *Follower) IgnoringPeerRoutes() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.proxies {
		if p.ignores.Load() {
			n++
		}
	}
	return n
}

// graft continues the chain of an upstream with those of the peers' services that it leads to.
type graft struct {
	*builder
	proxy *state.Proxy
	up    *state.Upstream
	owned bool // the chain is a copy
}

// continueAbroad gives an upstream a chain of its own if a peer routes one of its targets, or it needs TCP.
func (b *builder) continueAbroad(p *state.Proxy, up *state.Upstream) {
	b.keepTCP(p, up)
	if b.plain() || len(p.Peers) == 0 || up.Chain.Default && up.Config["envoy_cluster_json"] != nil {
		return
	}
	g, shared := &graft{builder: b, proxy: p, up: up}, up.Chain
	for key, n := range shared.Nodes {
		if n.Resolver == nil {
			continue
		}
		if next := g.resolver(n, key == shared.StartNode); next != nil {
			up.Chain.Nodes[key] = next
		}
	}
}

// own replaces the chain with a copy, because other proxies share it.
func (g *graft) own() {
	if g.owned {
		return
	}
	c := *g.up.Chain
	c.Nodes, c.Targets, c.Default = maps.Clone(c.Nodes), maps.Clone(c.Targets), false
	g.up.Chain, g.owned = &c, true
}

// resolver returns a node with the peers' targets in place of their services; nil: it has none, or a peer's
// chain has replaced it.
func (g *graft) resolver(n *entry.ChainNode, starts bool) *entry.ChainNode {
	next, resolver := *n, *n.Resolver
	order, changed := []string{}, false
	for i, id := range n.Resolver.Order() {
		t := g.up.Chain.Targets[id]
		var r *state.Routing
		if g.proxy.Peers[t.Peer] != nil {
			r = g.routings(t.Peer, t.Service)[strings.ToLower(t.Service)]
		}
		if r == nil {
			order = append(order, id)
			continue
		}
		switch theirs := r.Chain.Nodes[r.Chain.StartNode]; {
		case theirs.Resolver != nil:
			order, changed = append(order, g.targets(t, r, theirs.Resolver)...), true
			if i == 0 {
				next.LoadBalancer, resolver.RequestTimeout = theirs.LoadBalancer, theirs.Resolver.RequestTimeout
			}
		case starts && n.Resolver.Failover == nil && g.seesRequests():
			g.adopt(t, r)
			return nil
		default:
			g.p.f.log.Warn("mesh: a peer's routes and splits are not followed behind a route, split or failover, or on a "+
				"TCP listener: calls go to the service's own instances", "upstream", g.up.DestinationName,
				"peer", t.Peer, "service", t.Service)
			order, g.ignores = append(order, id), true
		}
	}
	if !changed {
		return nil
	}
	resolver.SetOrder(order)
	next.Resolver = &resolver
	return &next
}

// seesRequests tells whether the proxy can speak the protocol that a peer names. A gateway's listener has its own.
func (g *graft) seesRequests() bool {
	return g.proxy.Registration.Kind == catalog.KindProxy || entry.SpeaksHTTP(g.up.Chain.Protocol)
}

// adopt starts the chain with the router or splitter of a peer's service.
func (g *graft) adopt(service *entry.ChainTarget, r *state.Routing) {
	g.own()
	clear(g.up.Chain.Nodes)
	for key, theirs := range r.Chain.Nodes {
		n := *theirs
		if n.Resolver != nil {
			n.Resolver = &entry.ChainResolver{ConnectTimeout: service.ConnectTimeout,
				RequestTimeout: theirs.Resolver.RequestTimeout}
			n.Resolver.SetOrder(g.targets(service, r, theirs.Resolver))
		}
		g.up.Chain.Nodes[key] = &n
	}
	g.up.Chain.StartNode, g.up.Chain.Protocol = r.Chain.StartNode, r.Chain.Protocol
}

// targets adds those of a peer's resolver, and returns their IDs. All names end in what the peer is known by here, so
// it cannot stand for a service of another cluster.
func (g *graft) targets(service *entry.ChainTarget, r *state.Routing, from *entry.ChainResolver) (ids []string) {
	g.own()
	trust := g.proxy.Peers[service.Peer]
	for _, id := range from.Order() {
		t, theirs := *service, r.Chain.Targets[id]
		label := strings.TrimPrefix(theirs.ServiceSubset+"~", "~") + theirs.Service + "~"
		t.ID, t.Name, t.SNI = label+service.ID, label+service.Name, serverName(trust, theirs)
		t.Service, t.ServiceSubset, t.Datacenter = theirs.Service, theirs.ServiceSubset, trust.Datacenter
		g.up.Chain.Targets[t.ID] = &t
		g.up.Endpoints[t.ID] = g.leaving(g.proxy, g.up.MeshGateway.Mode, r.Endpoints[id])
		ids = append(ids, t.ID)
	}
	return ids
}

// serverName is the one by which a peer's gateways know a target: the same that its own proxies ask for.
func serverName(peer *catalog.Trust, t *entry.ChainTarget) string {
	return state.ServerName(t.ServiceSubset, t.Service, peer.Datacenter, peer.Domain)
}

// routedAbroad are the ways to the targets of a peer's services, by the names that proxies ask for.
func (b *builder) routedAbroad(peer *catalog.Trust) map[string][]state.Endpoint {
	ways := map[string][]state.Endpoint{}
	for _, r := range b.routings(peer.Peer, "") {
		for id, t := range r.Chain.Targets {
			ways[serverName(peer, t)] = r.Endpoints[id]
		}
	}
	return ways
}
