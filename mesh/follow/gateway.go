package follow

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/ca"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/sleep"
	"concord/mesh/authority"
	"concord/mesh/state"
	"concord/wire"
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

func (b *builder) ingress(p *state.Proxy) {
	b.own(p, p.Registration.Service)
	p.Ingress = &state.Ingress{Entry: find[entry.IngressGateway](b, catalog.KindIngressGateway, p.Registration.Service),
		Services: b.linked(p.Registration.Service)}
	b.certify(p)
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

func (b *builder) api(p *state.Proxy) {
	name := p.Registration.Service
	b.own(p, name)
	g := &state.API{Entry: find[entry.APIGateway](b, "api-gateway", name),
		Bound: find[entry.BoundAPIGateway](b, "bound-api-gateway", name), HTTPRoutes: map[string]*entry.HTTPRoute{},
		TCPRoutes: map[string]*entry.TCPRoute{}, Certificates: map[string]*entry.InlineCertificate{},
		FileCertificates: map[string]*entry.FileSystemCertificate{}}
	if p.API = g; g.Bound == nil {
		return
	}
	bound := *g.Bound
	bound.Listeners, bound.Guarded = slices.Concat(bound.Listeners, bound.Guarded), nil
	g.Bound = &bound
	names := p.Consulted()
	for _, l := range g.Bound.Listeners {
		for _, ref := range slices.Concat(l.Routes, l.Certificates) {
			switch e := b.Entry(ref.Kind, ref.Name).(type) {
			case *entry.HTTPRoute:
				g.HTTPRoutes[ref.Name] = b.readableRules(e)
				for _, r := range e.Rules {
					for _, s := range r.Services {
						names = append(names, s.Name)
					}
				}
			case *entry.TCPRoute:
				g.TCPRoutes[ref.Name] = e
				for _, s := range e.Services {
					names = append(names, s.Name)
				}
			case *entry.InlineCertificate:
				g.Certificates[ref.Name] = e
			case *entry.FileSystemCertificate:
				g.FileCertificates[ref.Name] = e
			}
		}
	}
	b.called(p, names, nil)
}

func (b *builder) terminating(p *state.Proxy) {
	p.Terminating = &state.Terminating{}
	for _, link := range b.linked(p.Registration.Service) {
		leaf, from := b.leaf(link.Service.Name)
		access, _ := b.access(link.Service.Name)
		access.Peers = b.callers(p, link.Service.Name)
		if leaf != nil { // else the gateway cannot stand for the service
			b.providers(p, &access)
			p.Terminating.Services = append(p.Terminating.Services, &state.Outside{Link: link, Leaf: leaf, Access: access,
				Served: *b.reached(link.Service.Name, false)})
		} else if _, _, err := from.now(); err != nil {
			p.Terminating.Uncertified = append(p.Terminating.Uncertified,
				fmt.Sprintf("the gateway does not route to %q, because it cannot get a certificate: %v",
					link.Service.Name, err))
		}
	}
}

func (b *builder) meshGateway(p *state.Proxy) {
	g := &state.MeshGateway{Datacenters: map[string][]state.Endpoint{}, Imported: map[string][]state.Endpoint{}}
	p.MeshGateway = g
	for _, name := range b.served() {
		g.Services = append(g.Services, b.reached(name, true))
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
	from := b.read("", &catalog.HealthServiceQuery{Service: catalog.ConsulServiceName})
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

// datacenters are those that the servers know.
func (b *builder) datacenters() []string {
	agent := b.p.f.agent
	from := b.source("datacenters", func(ctx context.Context, after uint64) (any, uint64, error) {
		if after > 0 { // nothing tells of changes
			sleep.For(ctx, betweenLists)
		}
		resp := agent.Do(ctx, &wire.Request{Procedure: &wire.Datacenters{}})
		if resp.Code != wire.OK {
			return nil, 0, &authority.Refusal{Response: resp}
		}
		return slices.Sorted(slices.Values(resp.Reply.Datacenters)), after + 1, nil
	})
	return derive(from, "", func(list []string) []string { return list })
}
