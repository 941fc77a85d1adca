package envoy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// A trial is a proxy that does what one configuration entry says. All that the entry mentions is made up. So nobody has
// to read other entries, and they may come later.

// trials are proxies that together use all of an entry.
func trials(e entry.Entry) []*state.Proxy {
	name := entry.Name(e)
	switch e := e.(type) {
	case *entry.ServiceDefaults:
		return trialsOfService(e)
	case *entry.ProxyDefaults:
		const name = "any proxy"
		list := []*state.Proxy{trialSidecar(e, name, nil)}
		callsFor(list[0], e.EnvoyExtensions)
		for _, kind := range []string{catalog.KindAPIGateway, catalog.KindIngressGateway, catalog.KindTerminatingGateway,
			catalog.KindMeshGateway} {
			list = append(list, trialGateway(kind, name, e))
		}
		return list
	case *entry.ServiceRouter:
		routes := entry.ChainNode{Type: "router"}
		for i := range e.Routes {
			routes.Routes = append(routes.Routes, entry.ChainRoute{Definition: &e.Routes[i], NextNode: trialNode})
		}
		return trialClient(&routes)
	case *entry.ServiceSplitter:
		splits := entry.ChainNode{Type: "splitter"}
		for i := range e.Splits {
			splits.Splits = append(splits.Splits, entry.ChainSplit{Definition: &e.Splits[i], Weight: e.Splits[i].Weight,
				NextNode: trialNode})
		}
		return trialClient(&splits)
	case *entry.ServiceResolver:
		return trialClient(&entry.ChainNode{Type: "resolver", LoadBalancer: e.LoadBalancer,
			Resolver: &entry.ChainResolver{Target: trialTarget, RequestTimeout: time.Duration(e.RequestTimeout),
				ConnectTimeout: cmp.Or(e.ConnectTimeout, entry.Span(usualTimeout))}})
	case *entry.ServiceIntentions:
		closed, open := trialSidecar(nil, name, nil), trialSidecar(nil, name, nil) // each has rules for what differs
		for _, s := range e.Sources {
			closed.Access.Intentions = append(closed.Access.Intentions, state.Intention{Source: *s, JWT: e.JWT})
		}
		open.Access = state.Access{DefaultAllow: true, Intentions: closed.Access.Intentions}
		return []*state.Proxy{closed, open}
	case *entry.JWTProvider:
		p := trialSidecar(nil, "trial", nil)
		p.JWTProviders = map[string]*entry.JWTProvider{name: e}
		p.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "*", Action: "allow"},
			JWT: &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: name}}}}}
		return []*state.Proxy{p}
	case *entry.Mesh:
		p := trialSidecar(nil, "trial", nil)
		p.Mesh = e
		return []*state.Proxy{p}
	case *entry.IngressGateway:
		return []*state.Proxy{trialIngress(e)}
	case *entry.TerminatingGateway:
		return []*state.Proxy{trialTerminating(e)}
	case *entry.APIGateway:
		return []*state.Proxy{trialAPI(e, trialRoute())}
	case *entry.HTTPRoute:
		return []*state.Proxy{trialAPI(gatewayFor(e), e)}
	case *entry.InlineCertificate, *entry.FileSystemCertificate:
		p := trialAPI(trialListener(), trialRoute())
		p.API.Bound.Listeners[0].Certificates = []entry.Reference{{Kind: e.ID().Kind, Name: name}}
		if inline, ok := e.(*entry.InlineCertificate); ok {
			p.API.Certificates = map[string]*entry.InlineCertificate{name: inline}
		} else {
			p.API.FileCertificates = map[string]*entry.FileSystemCertificate{name: e.(*entry.FileSystemCertificate)}
		}
		return []*state.Proxy{p}
	}
	return nil
}

// alone has one entry. Where that one is not the proxy-defaults, services speak HTTP, so that all of it has an effect.
type alone struct{ e entry.Entry }

func (a alone) Entry(kind, name string) entry.Entry {
	switch {
	case a.e != nil && a.e.ID().Kind == kind && strings.EqualFold(entry.Name(a.e), name):
		return a.e
	case kind == "proxy-defaults":
		return &entry.ProxyDefaults{Config: map[string]any{"protocol": "http"}}
	}
	return nil
}

// configure gives a proxy the settings of an entry; nil: of none.
func configure(p *state.Proxy, from entry.Entry, own catalog.ProxyConfig) {
	r := &p.Registration
	merged := catalog.MergeCentralConfig(alone{from}, &catalog.NodeService{ID: r.ID, Kind: r.Kind, Service: r.Service,
		Mesh: catalog.Mesh{Proxy: own.Proxy()}})
	r.Config = merged.Proxy.Config()
}

// trialRoots stand for the certificates of the mesh.
const trialRoots = "roots\n"

func trialProxy(kind, service string) *state.Proxy {
	return &state.Proxy{Datacenter: "dc1", TrustDomain: "trial.consul", Roots: []*catalog.Root{{RootCert: trialRoots}},
		Leaf: &authority.Leaf{}, Registration: state.Registration{ID: service,
			Kind: kind, Service: service, Address: "127.0.0.1", Port: 21000}}
}

// trialSidecar is the proxy of a service that calls others.
func trialSidecar(from entry.Entry, service string, calls []string) *state.Proxy {
	p := trialProxy(catalog.KindProxy, service)
	own := catalog.ProxyConfig{DestinationServiceName: service, LocalServicePort: 80}
	for i, name := range unique(calls) {
		own.Upstreams = append(own.Upstreams, catalog.Upstream{DestinationName: name, LocalBindPort: 22000 + i})
	}
	configure(p, from, own)
	for _, u := range p.Registration.Config.Upstreams {
		if u.DestinationName == "*" {
			continue
		}
		protocol, _ := u.Config["protocol"].(string)
		p.Upstreams = append(p.Upstreams, &state.Upstream{Upstream: u, Chain: trialChain(u.DestinationName,
			cmp.Or(protocol, "tcp"))})
	}
	return p
}

// The first resolver in a chain, and the service that it leads to.
const (
	trialNode   = "resolver"
	trialTarget = "trial"
)

// trialChain leads to one service.
func trialChain(service, protocol string) *entry.Chain {
	return &entry.Chain{ServiceName: service, Protocol: protocol, StartNode: trialNode, Default: true,
		Nodes: map[string]*entry.ChainNode{trialNode: {Type: "resolver", Resolver: &entry.ChainResolver{Target: trialTarget,
			ConnectTimeout: entry.Span(usualTimeout)}}},
		Targets: map[string]*entry.ChainTarget{trialTarget: {ID: trialTarget, Service: service,
			Name: strings.ToLower(service), SNI: trialTarget}}}
}

// trialClient calls a service whose chain begins with a node.
func trialClient(start *entry.ChainNode) []*state.Proxy {
	p := trialSidecar(nil, "trial", []string{trialTarget})
	c := p.Upstreams[0].Chain
	c.StartNode, c.Default, c.Nodes["start"] = "start", false, start
	return []*state.Proxy{p}
}

// trialsOfService are the proxy of a service, a client of it, and the gateways that its extensions are for.
func trialsOfService(e *entry.ServiceDefaults) []*state.Proxy {
	var calls []string
	if all := e.UpstreamConfig; all != nil {
		calls = append(calls, "trial")
		for _, u := range all.Overrides {
			calls = append(calls, u.Name)
		}
	}
	client := trialSidecar(nil, "trial", []string{e.Name})
	u := client.Upstreams[0]
	u.Chain.EnvoyExtensions = e.EnvoyExtensions
	if u.Destination = e.Destination; e.Destination != nil {
		u.LocalBindPort, client.Registration.Config.Mode = 0, "transparent"
	}
	own := trialSidecar(e, e.Name, calls)
	own.RateLimits = e.RateLimits
	callsFor(own, e.EnvoyExtensions)
	list := []*state.Proxy{own, client}
	for _, x := range e.EnvoyExtensions {
		var a common
		if fill(x.Arguments, &a) == nil && a.ProxyType != "" && a.ProxyType != catalog.KindProxy {
			list = append(list, trialGateway(a.ProxyType, e.Name, e))
		}
	}
	return list
}

// callsFor gives a proxy upstreams for its extensions: the services that they mention, and some of each sort. Only the
// registration says which there are.
func callsFor(p *state.Proxy, all []entry.EnvoyExtension) {
	if len(all) == 0 {
		return
	}
	for i, name := range unique(append(mentioned(all), "trial-http", "trial-tcp")) {
		if slices.ContainsFunc(p.Upstreams, func(u *state.Upstream) bool { return u.DestinationName == name }) {
			continue
		}
		u := &state.Upstream{Upstream: catalog.Upstream{DestinationName: name, LocalBindPort: 23000 + i}}
		if u.Chain = trialChain(name, "http"); name == "trial-tcp" {
			u.Chain.Protocol = "tcp"
		}
		u.Chain.Default = false // so that there are routes
		p.Upstreams = append(p.Upstreams, u)
	}
}

// mentioned are the services that extensions call.
func mentioned(all []entry.EnvoyExtension) (names []string) {
	var look func(key string, v any)
	look = func(key string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for k, inner := range v {
				if name, ok := inner.(string); ok && strings.EqualFold(key, "service") && strings.EqualFold(k, "name") {
					names = append(names, name)
				}
				look(k, inner)
			}
		case []any:
			for _, inner := range v {
				look(strings.TrimSuffix(strings.ToLower(key), "s"), inner)
			}
		}
	}
	for _, x := range all {
		look("", x.Arguments)
	}
	return names
}

// trialGateway is a gateway of any kind with the settings of an entry.
func trialGateway(kind, name string, from entry.Entry) *state.Proxy {
	var p *state.Proxy
	switch kind {
	case catalog.KindAPIGateway:
		p = trialAPI(trialListener(), trialRoute())
	case catalog.KindIngressGateway:
		p = trialIngress(&entry.IngressGateway{Listeners: []entry.IngressListener{{Port: 80, Protocol: "http",
			Services: []entry.IngressService{{Name: "trial"}}}}})
	case catalog.KindTerminatingGateway:
		p = trialTerminating(&entry.TerminatingGateway{Services: []entry.LinkedService{{Name: "trial"}}})
	default:
		p = trialProxy(kind, name)
		p.MeshGateway = &state.MeshGateway{}
	}
	p.Registration.ID, p.Registration.Service = name, name
	configure(p, from, catalog.ProxyConfig{})
	behind(p, "http", p.Consulted())
	return p
}

// behind makes services the upstreams of a gateway.
func behind(p *state.Proxy, protocol string, services []string) {
	for _, name := range unique(services) {
		p.Upstreams = append(p.Upstreams, &state.Upstream{Upstream: catalog.Upstream{DestinationName: name},
			Chain: trialChain(name, protocol)})
	}
}

func trialListener() *entry.APIGateway {
	return &entry.APIGateway{Listeners: []entry.APIListener{{Name: "trial", Port: 80, Protocol: "http"}}}
}

// gatewayFor is a gateway that a route can have. A route with a certificate may leave it to that to name the server.
func gatewayFor(r *entry.HTTPRoute) *entry.APIGateway {
	g := trialListener()
	if r.SDS() != nil {
		g.TLS.SDS = &entry.SDS{ClusterName: "trial", CertResource: "trial"}
	}
	return g
}

func trialRoute() *entry.HTTPRoute {
	return &entry.HTTPRoute{Rules: []entry.HTTPRule{{Services: []entry.HTTPService{{Name: "trial"}}}}}
}

func trialAPI(gateway *entry.APIGateway, route *entry.HTTPRoute) *state.Proxy {
	p := trialProxy(catalog.KindAPIGateway, "trial")
	tried := *gateway
	tried.Listeners = slices.Clone(gateway.Listeners)
	p.API = &state.API{Entry: &tried, Bound: &entry.BoundAPIGateway{},
		HTTPRoutes: map[string]*entry.HTTPRoute{"http": route},
		TCPRoutes:  map[string]*entry.TCPRoute{"tcp": {Services: []entry.TCPService{{Name: "trial"}}}}}
	for i, l := range gateway.Listeners {
		if t := &tried.Listeners[i].TLS; len(t.Certificates) > 0 { // their entries have trials of their own
			t.Certificates, t.SDS = nil, cmp.Or(t.SDS, &entry.SDS{ClusterName: "trial", CertResource: "trial"})
		}
		p.API.Bound.Listeners = append(p.API.Bound.Listeners, entry.BoundListener{Name: l.Name,
			Routes: []entry.Reference{{Name: "http"}, {Name: "tcp"}}})
	}
	services := []string{"trial"}
	for _, r := range route.Rules {
		for _, s := range r.Services {
			services = append(services, s.Name)
		}
	}
	behind(p, "http", services)
	return p
}

func trialIngress(e *entry.IngressGateway) *state.Proxy {
	p := trialProxy(catalog.KindIngressGateway, "trial")
	p.Ingress = &state.Ingress{Entry: e}
	var services []string
	for _, l := range e.Listeners {
		for _, s := range l.Services {
			if s.Name == "*" {
				s.Name = "trial"
			}
			services = append(services, s.Name)
			p.Ingress.Services = append(p.Ingress.Services, &catalog.GatewayService{Port: l.Port, Protocol: l.Protocol,
				Hosts: s.Hosts, Service: catalog.ServiceName{Name: s.Name}})
		}
	}
	behind(p, "http", services)
	return p
}

func trialTerminating(e *entry.TerminatingGateway) *state.Proxy {
	p := trialProxy(catalog.KindTerminatingGateway, "trial")
	p.Terminating = &state.Terminating{}
	for _, s := range e.Services {
		p.Terminating.Services = append(p.Terminating.Services, &state.Outside{Leaf: &authority.Leaf{},
			Link: &catalog.GatewayService{CAFile: s.CAFile, CertFile: s.CertFile, KeyFile: s.KeyFile, SNI: s.SNI,
				AutoHostRewrite: !s.DisableAutoHostRewrite},
			Served: state.Served{Name: s.Name, Protocol: "http", Endpoints: map[string][]state.Endpoint{}}})
	}
	slices.SortFunc(p.Terminating.Services, func(a, b *state.Outside) int { return strings.Compare(a.Name, b.Name) })
	return p
}
