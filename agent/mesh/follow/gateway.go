package follow

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
)

// linked are the services that a gateway leads to.
func (b *builder) linked(gateway string) []*catalog.GatewayService {
	from := b.read("", &catalog.GatewayServicesQuery{Gateway: gateway})
	return derive(from, "", func(list []*catalog.GatewayService) []*catalog.GatewayService { return list })
}

// called adds the services that a gateway calls as a part of the mesh. It calls those in overTCP past their routers
// and splitters, whichever protocol they have.
func (b *builder) called(p *state.Proxy, names []string, overTCP map[string]bool) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		u := catalog.Upstream{DestinationName: name}
		if overTCP[name] {
			u.Config = map[string]any{"protocol": "tcp"}
		}
		p.Upstreams = append(p.Upstreams, b.upstream(p, u))
	}
}

// ingress adds what an ingress gateway has to know. It keeps its last listeners for a while, until the services behind
// the next ones are known.
func (b *builder) ingress(p *state.Proxy) {
	name := p.Registration.Service
	b.own(p, name)
	p.Ingress = &state.Ingress{Entry: find[entry.IngressGateway](b, catalog.KindIngressGateway, name),
		Services: b.linked(name)}
	b.certify(p)
	if warm := b.complete(func() { b.behindIngress(p) }); b.last != nil && !warm && b.holds(p.Ingress, b.last.Ingress) {
		p.Ingress, p.Upstreams = b.last.Ingress, nil
		b.behindIngress(p)
	}
}

// holds tells whether a gateway has a change that may still wait for the services behind it, and notes that.
func (b *builder) holds(next, last any) bool {
	b.held = !b.overdue && !reflect.DeepEqual(next, last)
	return b.held
}

func (b *builder) behindIngress(p *state.Proxy) {
	overTCP := map[string]bool{}
	for _, s := range p.Ingress.Services {
		overTCP[s.Service.Name] = overTCP[s.Service.Name] || s.Protocol == "tcp"
	}
	b.called(p, slices.Collect(maps.Keys(overTCP)), overTCP)
}

// certify gets another certificate for an ingress gateway, if its own lacks names by which clients know it.
func (b *builder) certify(p *state.Proxy) {
	if p.Ingress.Entry == nil || p.Leaf == nil {
		return
	}
	names, encrypts := p.Ingress.Entry.Names()
	if !encrypts {
		return
	}
	cert, err := ca.Parse([]byte(p.Leaf.CertPEM))
	if err != nil {
		return
	}
	lacks := func(name string) bool { return !slices.Contains(cert.DNSNames, name) }
	// Once is enough: a server that gives no such names will not do so the next time.
	if wanted := "for " + strings.Join(names, " "); wanted != b.p.named &&
		(len(cert.DNSNames) == 0 || slices.ContainsFunc(names, lacks)) {
		b.p.named = wanted
		b.p.f.agent.Renew(p.Registration.Service)
	}
}

// api adds what an API gateway has to know. It keeps its last routes until all of the next ones are known: without a
// route, its requests would match another one, whose filters may not ask for a token. For the services behind them it
// waits only a while, because the change may be one that shuts callers out.
func (b *builder) api(p *state.Proxy) {
	b.own(p, p.Registration.Service)
	read := b.complete(func() { p.API = b.bound(p.Registration.Service) })
	warm := b.complete(func() { b.behindAPI(p) })
	if b.last != nil && (!read || !warm && b.holds(p.API, b.last.API)) {
		p.API, p.Upstreams = b.last.API, nil
		b.behindAPI(p)
	}
}

// bound reads the entry of an API gateway, and the routes and certificates that are bound to it.
func (b *builder) bound(name string) *state.API {
	g := &state.API{Entry: find[entry.APIGateway](b, "api-gateway", name),
		Bound: find[entry.BoundAPIGateway](b, "bound-api-gateway", name), HTTPRoutes: map[string]*entry.HTTPRoute{},
		TCPRoutes: map[string]*entry.TCPRoute{}, Certificates: map[string]*entry.InlineCertificate{},
		FileCertificates: map[string]*entry.FileSystemCertificate{}}
	if g.Bound == nil {
		return g
	}
	bound := *g.Bound
	bound.Listeners, bound.Guarded = slices.Concat(bound.Listeners, bound.Guarded), nil
	g.Bound = &bound
	for _, l := range g.Bound.Listeners {
		for _, ref := range slices.Concat(l.Routes, l.Certificates) {
			switch e := b.Entry(ref.Kind, ref.Name).(type) {
			case *entry.HTTPRoute:
				g.HTTPRoutes[ref.Name] = b.readableRules(e)
			case *entry.TCPRoute:
				g.TCPRoutes[ref.Name] = e
			case *entry.InlineCertificate:
				g.Certificates[ref.Name] = e
			case *entry.FileSystemCertificate:
				g.FileCertificates[ref.Name] = e
			}
		}
	}
	return g
}

func (b *builder) behindAPI(p *state.Proxy) {
	if p.API.Bound == nil {
		return
	}
	names := p.Consulted()
	for _, route := range p.API.HTTPRoutes {
		for _, r := range route.Rules {
			for _, s := range r.Services {
				names = append(names, s.Name)
			}
		}
	}
	for _, route := range p.API.TCPRoutes {
		for _, s := range route.Services {
			names = append(names, s.Name)
		}
	}
	b.called(p, names, nil)
}

// terminating adds what a terminating gateway has to know. A new service is left out until all about it is known,
// because its entries may ask for an extension that authorizes its callers. One whose spelling changes keeps the former
// one until then.
func (b *builder) terminating(p *state.Proxy) {
	p.Terminating = &state.Terminating{}
	served := map[string]*catalog.GatewayService{}
	if b.last != nil {
		for _, s := range b.last.Terminating.Services {
			served[strings.ToLower(s.Name)] = s.Link
		}
	}
	for _, link := range b.linked(p.Registration.Service) {
		var s *state.Outside
		complete := b.complete(func() { s = b.standFor(p, link) })
		last := served[strings.ToLower(link.Service.Name)]
		if !complete && last != nil && last.Service != link.Service {
			former := *link
			former.Service = last.Service
			s = b.standFor(p, &former)
		}
		if s != nil && (complete || b.last == nil || last != nil) {
			p.Terminating.Services = append(p.Terminating.Services, s)
		}
	}
}

// standFor returns a service of a terminating gateway, or nil if the gateway lacks its certificate.
func (b *builder) standFor(p *state.Proxy, link *catalog.GatewayService) *state.Outside {
	name := link.Service.Name
	leaf, from := b.leaf(name)
	access, _ := b.access(name)
	access.Peers = b.callers(p, name)
	if leaf == nil {
		if _, _, err := from.now(); err != nil {
			p.Terminating.Uncertified = append(p.Terminating.Uncertified,
				fmt.Sprintf("the gateway does not route to %q, because it cannot get a certificate: %v", name, err))
		}
		return nil
	}
	b.providers(p, &access)
	return &state.Outside{Link: link, Leaf: leaf, Access: access, Served: *b.reached(name, false)}
}

func (b *builder) meshGateway(p *state.Proxy) {
	g := &state.MeshGateway{Datacenters: map[string][]state.Endpoint{}, Imported: map[string][]state.Endpoint{}}
	p.MeshGateway = g
	for _, name := range b.served() {
		// Without its resolver, a service would get the calls for its default subset at all instances.
		unread := b.unknown.configuration
		if s := b.reached(name, true); b.unknown.configuration == unread {
			g.Services = append(g.Services, s)
		}
	}
	for _, datacenter := range b.datacenters() {
		if datacenter != p.Datacenter {
			g.Datacenters[datacenter] = b.gateways(datacenter)
		}
	}
	g.Exported = b.exported(p)
	if p.Mesh != nil && p.Mesh.Peering != nil && p.Mesh.Peering.PeerThroughMeshGateways {
		g.Servers, g.PeerServers = b.servers(), b.peerServers(catalog.PeeringServer(p.Datacenter, p.TrustDomain))
	}
	for _, t := range b.trust(&catalog.TrustQuery{}) {
		maps.Copy(g.Imported, b.imported(t))
		maps.Copy(g.Imported, b.routedAbroad(t))
	}
}

// servers are those of this cluster, at the ports where other clusters connect to them.
func (b *builder) servers() []state.Endpoint {
	from := b.shaping(b.read("", &catalog.HealthServiceQuery{Service: catalog.ConsulServiceName}))
	return derive(from, "peers", func(list []*catalog.CheckServiceNode) (all []state.Endpoint) {
		for _, s := range list {
			if port, err := strconv.Atoi(s.Service.Meta["grpc_tls_port"]); err == nil {
				e := state.EndpointOf(s, false, false)
				e.Port = port
				all = append(all, e)
			}
		}
		return all
	})
}

// served are the names of all services that clients in the mesh can reach: also those behind terminating gateways.
func (b *builder) served() []string {
	names := slices.Clone(b.inMesh())
	from := b.read("", &catalog.ConfigEntriesQuery{Kind: catalog.KindTerminatingGateway})
	for _, e := range derive(from, "", func(list []*catalog.ConfigEntry) []*catalog.ConfigEntry { return list }) {
		for _, link := range b.linked(e.Name) {
			names = append(names, link.Service.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// reached finds the instances of a service for a gateway: those in the mesh, or the service's own.
func (b *builder) reached(name string, mesh bool) *state.Served {
	s := &state.Served{Name: name, Protocol: entry.Protocol(b, name),
		Defaults: find[entry.ServiceDefaults](b, "service-defaults", name),
		Resolver: find[entry.ServiceResolver](b, "service-resolver", name), Endpoints: map[string][]state.Endpoint{}}
	q := &catalog.HealthServiceQuery{Service: name, Mesh: mesh}
	s.Endpoints[""] = b.instances("", q, entry.Subset{})
	for subset, of := range cmp.Or(s.Resolver, &entry.ServiceResolver{}).Subsets {
		s.Endpoints[subset] = b.instances("", q, of)
	}
	return s
}

// betweenLists is how often a gateway asks for the datacenters.
const betweenLists = 10 * time.Second

// keepDatacenter is how long a gateway still leads to a datacenter that is no longer listed. A server that has
// restarted lists none until it has rejoined the WAN pool, although their gateways work.
const keepDatacenter = 10 * time.Minute

// datacenters are those that the servers know, or knew a short time ago.
func (b *builder) datacenters() []string {
	agent, listed := b.p.f.agent, map[string]time.Time{}
	from := b.source("datacenters", configuration, func(ctx context.Context, after uint64) (any, uint64, error) {
		if after > 0 { // nothing tells of changes
			sleep.For(ctx, betweenLists)
		}
		resp := agent.Do(ctx, &wire.Request{Procedure: &wire.Datacenters{}})
		if resp.Code != wire.OK {
			return nil, 0, errorOf(resp)
		}
		for _, name := range resp.Reply.Datacenters {
			listed[name] = time.Now()
		}
		maps.DeleteFunc(listed, func(_ string, at time.Time) bool { return time.Since(at) > keepDatacenter })
		return slices.Sorted(maps.Keys(listed)), after + 1, nil
	})
	return derive(from, "", func(list []string) []string { return list })
}
