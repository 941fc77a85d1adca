package sidecar

import (
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net/http"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// ingress makes the proxy an ingress gateway.
func (p *Proxy) ingress(s *state.Proxy) (services, error) {
	var listeners []entry.IngressListener
	var ports []int
	if s.Ingress.Entry != nil {
		listeners = s.Ingress.Entry.Listeners
	} else { // the agent may not have heard yet that the services are gone, too
		empty := *s
		empty.Upstreams, s = nil, &empty
	}
	for _, at := range listeners {
		ports = append(ports, at.Port)
	}
	e, err := p.enter(s, ports, s.Ingress.Limits())
	if err != nil {
		return nil, err
	}
	for i := range listeners {
		e.ingressListener(&listeners[i])
	}
	return e.wanted, errors.Join(e.failed...)
}

func (e *entrances) ingressListener(at *entry.IngressListener) {
	g, t, own := &gate{terms: terms{protocol: at.Protocol}}, e.s.Ingress.TLS(at, nil), &e.p.who.leaf
	if t.SDS != nil {
		e.note(errSDS, "not listening on port %d", at.Port)
		return
	}
	if t.Enabled {
		g.encrypt(&t.TLSSettings, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil })
	}
	for _, s := range e.s.Sites(at) {
		name := s.Upstream.DestinationName
		switch {
		case s.SDS() != nil:
			e.note(errSDS, "port %d does not route to %q", at.Port, name)
		case e.ways[name] == nil:
		case !entry.SpeaksHTTP(at.Protocol):
			g.service = name
		default:
			for _, domain := range s.Domains {
				g.hosts.Add(domain, ingressSite(name, e.ways[name].chain, s.Settings))
			}
		}
	}
	e.add(at.Port, g)
}

// ingressSite leads requests as the chain of a service says.
func ingressSite(service string, chain *decide.Chain, s *entry.IngressService) site {
	return func(r *http.Request) (string, decide.Way, error) {
		way, ok := chain.Route(r, rand.Float64())
		if !ok {
			return "", way, errNoRoute
		}
		way.RequestHeaders, way.ResponseHeaders = s.RequestHeaders, s.ResponseHeaders
		return service, way, nil
	}
}
