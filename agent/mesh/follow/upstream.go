package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/node/prepared"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/sys/sleep"
)

// upstream finds the instances that an upstream leads to. It follows its last chain until the next one is known, and
// the endpoints of that one's targets too.
func (b *builder) upstream(p *state.Proxy, u catalog.Upstream) *state.Upstream {
	if u.DestinationType == "prepared_query" {
		up := &state.Upstream{Upstream: u, Endpoints: map[string][]state.Endpoint{}}
		if f := b.found(&u); f != nil {
			up.Endpoints[""], up.Identities = f.list, f.identities(p.TrustDomain)
		}
		return up
	}
	var chain *entry.Chain
	var up *state.Upstream
	complete := b.complete(func() {
		chain = b.chain(&u, p.TrustDomain)
		up = b.along(p, u, chain)
	})
	id := idOf(p, &u)
	if last := b.p.chains[id]; !complete && b.last != nil && last != nil {
		chain, up = last, b.along(p, u, last)
	}
	b.chains[id] = chain
	return up
}

// along is an upstream that follows a chain, with the present endpoints of its targets. The chain may be nil.
func (b *builder) along(p *state.Proxy, u catalog.Upstream, chain *entry.Chain) *state.Upstream {
	up := &state.Upstream{Upstream: u, Chain: chain, Endpoints: map[string][]state.Endpoint{}}
	if chain == nil {
		return up
	}
	if p.Registration.IPv6 {
		up.Chain = withTwins(up.Chain)
	}
	for id, t := range up.Chain.Targets {
		if list := b.endpoints(p, t, u.MeshGateway.Mode); list != nil {
			up.Endpoints[id] = list
		}
		b.addSpellings(p, up, t)
	}
	b.continueAbroad(p, up)
	return up
}

// withTwins is a chain whose virtual addresses are there in IPv6, too.
func withTwins(c *entry.Chain) *entry.Chain {
	both := *c
	both.AutoVirtualIPs = slices.Clone(c.AutoVirtualIPs)
	for _, ip := range c.AutoVirtualIPs {
		both.AutoVirtualIPs = append(both.AutoVirtualIPs, c.InIPv6(ip))
	}
	return &both
}

// endpoints are the instances of a target, or the mesh gateways on the way; nil: nobody knows them yet. Chains do not
// say which gateways lead to other clusters, so the upstream's mode does.
func (b *builder) endpoints(p *state.Proxy, t *entry.ChainTarget, mode string) []state.Endpoint {
	if t.Peer != "" {
		return b.leaving(p, mode, b.abroad(p, t))
	}
	datacenter := t.Datacenter
	if datacenter == p.Datacenter {
		datacenter = ""
	}
	list := b.instances(datacenter, &catalog.HealthServiceQuery{Service: t.Service, Mesh: !b.plain()}, t.Subset)
	if datacenter != "" && b.p.Calls == "" {
		switch t.MeshGateway.Mode {
		case "local":
			if others := b.gateways(datacenter); others != nil {
				list = state.Through(others, list)
			}
			return state.Through(b.gateways(""), list)
		case "remote":
			return state.Through(b.gateways(datacenter), list)
		}
	}
	return list
}

// instances are those that a query finds, as far as they belong to a subset.
func (b *builder) instances(datacenter string, q *catalog.HealthServiceQuery, of entry.Subset) []state.Endpoint {
	key := fmt.Sprintf("%t %s", of.OnlyPassing, of.Filter)
	own := endpointsOf(b.read(datacenter, q), key, func(list []*catalog.CheckServiceNode) []state.Endpoint {
		if of != (entry.Subset{}) && q.Mesh {
			list = slices.DeleteFunc(slices.Clone(list), leadsOut)
		}
		found, err := state.InSubset(list, of, datacenter != "")
		if err != nil {
			b.p.f.log.Warn("mesh: the filter of a subset is not valid for service instances",
				"service", q.Service, "error", err)
		}
		return found
	})
	if of == (entry.Subset{}) || !q.Mesh {
		return own
	}
	switch out := b.outsideSubset(datacenter, q, of); {
	case own == nil || out == nil:
		return nil
	case len(out) > 0:
		return slices.Concat(own, out)
	}
	return own
}

// leadsOut tells whether an instance is a terminating gateway, which stands for instances outside the mesh.
func leadsOut(i *catalog.CheckServiceNode) bool {
	return i.Service.Kind == catalog.KindTerminatingGateway
}

// outsideSubset are the gateways on the way to the instances of a subset that are outside the mesh. These instances
// have to fit the subset, and not the gateways. The result is nil while it is unknown.
func (b *builder) outsideSubset(datacenter string, q *catalog.HealthServiceQuery, of entry.Subset) []state.Endpoint {
	gateways := endpointsOf(b.read(datacenter, q), "out", func(list []*catalog.CheckServiceNode) []state.Endpoint {
		list = slices.DeleteFunc(slices.Clone(list), func(i *catalog.CheckServiceNode) bool { return !leadsOut(i) })
		return state.EndpointsOf(list, datacenter != "", false)
	})
	if len(gateways) == 0 {
		return gateways
	}
	return state.Through(gateways, b.instances(datacenter, &catalog.HealthServiceQuery{Service: q.Service}, of))
}

// gateways are the mesh gateways of a datacenter.
func (b *builder) gateways(datacenter string) []state.Endpoint {
	from := b.read(datacenter, &catalog.MeshGatewaysQuery{})
	return endpointsOf(from, "", func(list []*catalog.CheckServiceNode) []state.Endpoint {
		return state.EndpointsOf(list, datacenter != "", false)
	})
}

// inMesh are the names of the services in the mesh of this datacenter.
func (b *builder) inMesh() []string {
	return derive(b.read("", &catalog.InstancesQuery{Mesh: true}), "mesh", InMesh)
}

// InMesh are the names of the services that instances serve in the mesh.
func InMesh(all []*catalog.ServiceNode) []string {
	return namesOf(all, func(s *catalog.ServiceNode) string {
		switch {
		case s.ServiceKind == catalog.KindProxy:
			return s.ServiceProxy.Config().DestinationServiceName
		case s.ServiceConnect.Native:
			return s.ServiceName
		}
		return ""
	})
}

// namesOf returns what name says of each instance, once and sorted.
func namesOf(all []*catalog.ServiceNode, name func(*catalog.ServiceNode) string) []string {
	names := map[string]struct{}{}
	for _, s := range all {
		if n := name(s); n != "" {
			names[n] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// reachable adds the services that a transparent proxy may call although its registration does not name them. What its
// entries say about "*" counts for them.
func (b *builder) reachable(p *state.Proxy) {
	own, named := p.Registration.Config.DestinationServiceName, map[catalog.UpstreamKey]bool{}
	var rest catalog.Upstream
	for _, u := range p.Registration.Config.Upstreams {
		if u.DestinationName == "*" {
			rest = u
		}
	}
	// The merge of the entries does not know the datacenter, so it repeats an upstream that names this one.
	p.Upstreams = slices.DeleteFunc(p.Upstreams, func(u *state.Upstream) bool {
		key := u.Key(p.Datacenter)
		repeated := named[key] && u.CentrallyConfigured
		named[key] = true
		return repeated
	})
	from := b.read("", &catalog.IntentionsQuery{Source: own})
	intentions := derive(from, "access", func(list []*catalog.Intention) []*catalog.Intention { return list })
	outside := b.outside()
	add := func(name string) {
		key := catalog.LocalUpstream(name)
		if strings.EqualFold(name, own) || named[key] {
			return
		}
		u := rest
		u.DestinationName, u.CentrallyConfigured = name, true
		named[key] = true
		up := b.upstream(p, u)
		up.Destination = outside[name]
		p.Upstreams = append(p.Upstreams, up)
	}
	for _, name := range slices.Concat(b.inMesh(), b.behindGateways(), b.routed(), slices.Sorted(maps.Keys(outside))) {
		if MayCall(intentions, name, p.Access.DefaultAllow) {
			add(name)
		}
	}
	for _, name := range p.Consulted() { // a required extension without its upstream would close the listeners
		if p.UpstreamOf(name) == nil {
			add(name)
		}
	}
}

// Routing are the kinds of entries that lead to other services. So their own service needs no instances.
var Routing = []string{"service-resolver", "service-router", "service-splitter"}

// routed are the services that have such an entry.
func (b *builder) routed() (names []string) {
	for _, kind := range Routing {
		names = append(names, derive(b.read("", &catalog.ConfigEntriesQuery{Kind: kind}), "names", EntryNames)...)
	}
	return names
}

// EntryNames are the names of entries.
func EntryNames(entries []*catalog.ConfigEntry) (names []string) {
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

func (b *builder) outside() map[string]*entry.Destination {
	from := b.read("", &catalog.ConfigEntriesQuery{Kind: "service-defaults", Destinations: true})
	return derive(from, "outside", Outside)
}

// Outside are the services outside the mesh that have addresses in their entries.
func Outside(defaults []*catalog.ConfigEntry) map[string]*entry.Destination {
	all := map[string]*entry.Destination{}
	for _, e := range defaults {
		if d, ok := e.Entry().(*entry.ServiceDefaults); ok && d.Destination != nil {
			all[e.Name] = d.Destination
		}
	}
	return all
}

func (b *builder) behindGateways() []string {
	return derive(b.read("", &catalog.ConfigEntriesQuery{Kind: catalog.KindTerminatingGateway}), "behind", BehindGateways)
}

// BehindGateways are the services that terminating gateways name. These have virtual addresses.
func BehindGateways(gateways []*catalog.ConfigEntry) (names []string) {
	for _, e := range gateways {
		if g, ok := e.Entry().(*entry.TerminatingGateway); ok {
			for _, s := range g.Services {
				names = append(names, s.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "*" })
}

// MayCall tells whether the intentions of a source let it call a service, at least for some requests.
func MayCall(intentions []*catalog.Intention, service string, otherwise bool) bool {
	for _, i := range intentions {
		if i.Peer == "" && (i.Destination == "*" || strings.EqualFold(i.Destination, service)) {
			s, _ := i.Unfold()
			return s.Action == "allow" || len(s.Permissions) > 0
		}
	}
	return otherwise
}

// betweenRuns is how often a proxy runs a prepared query. Nothing tells of changes of its result, and a
// server may be 5 s behind before its readers leave it. Both must fit into 10 s.
const betweenRuns = 4 * time.Second

// found are the instances that a prepared query finds, or nil while they are unknown.
func (b *builder) found(u *catalog.Upstream) *found {
	f, token, name, datacenter := b.p.f, b.p.Token, u.DestinationName, u.Datacenter
	ask := func(ctx context.Context, after uint64) (any, uint64, error) {
		if after > 0 {
			sleep.For(ctx, betweenRuns)
		}
		to := func(dc string, req *wire.Request) *wire.Response {
			if req.Token, req.Datacenter = token, dc; dc == "" {
				req.Datacenter = datacenter
			}
			return f.agent.Do(ctx, req)
		}
		result, resp, err := prepared.Execute(to, name, prepared.Client{Datacenter: cmp.Or(datacenter, f.cfg.Datacenter),
			Node: f.cfg.Node, Connect: true, Consistency: wire.Stale, Seed: 1})
		switch {
		case errors.Is(err, prepared.ErrNotFound):
			return &found{list: []state.Endpoint{}}, after + 1, nil
		case err != nil:
			return nil, 0, err
		case resp.Code != wire.OK:
			return nil, 0, errorOf(resp)
		}
		list := state.EndpointsOf(result.Nodes, result.Datacenter != f.cfg.Datacenter, false)
		slices.SortFunc(list, func(a, b state.Endpoint) int {
			return cmp.Or(strings.Compare(a.Address, b.Address), cmp.Compare(a.Port, b.Port),
				strings.Compare(a.SocketPath, b.SocketPath))
		})
		return &found{list, result.Nodes}, after + 1, nil
	}
	from := b.source(fmt.Sprintf("query %x %q %s", token, datacenter, name), remoteEndpoints, ask)
	if _, _, err := from.now(); isAnswer(err) {
		return &found{list: []state.Endpoint{}}
	}
	return derive(from, "", func(f *found) *found { return f })
}

// found is what a prepared query finds.
type found struct {
	list  []state.Endpoint
	nodes []*catalog.CheckServiceNode
}

// identities are what the certificates of the instances say.
func (f *found) identities(trustDomain string) []string {
	all := map[string]struct{}{}
	for _, i := range f.nodes {
		name := i.Service.Service
		if i.Service.Kind == catalog.KindProxy {
			name = i.Service.Proxy.Config().DestinationServiceName
		}
		id := authority.Service{TrustDomain: trustDomain, Namespace: "default", Datacenter: i.Node.Datacenter, Name: name}
		all[id.URI().String()] = struct{}{}
	}
	return slices.Sorted(maps.Keys(all))
}
