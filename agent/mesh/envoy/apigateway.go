package envoy

import (
	"cmp"
	"slices"
	"strconv"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// apiGateway lets requests from outside into the mesh, where its routes say.
func (b *builder) apiGateway() {
	if b.API == nil || b.API.Entry == nil || b.API.Bound == nil {
		return
	}
	clusters := map[string]string{}
	for _, u := range b.Upstreams {
		if u.Chain != nil {
			clusters[u.DestinationName] = b.upstreamClusters(u, b.apiSettings(u))
		}
	}
	ports, problems := decide.APIPorts(b.Proxy)
	b.noteAll(problems)
	for _, host := range b.entranceHosts() {
		for _, p := range ports {
			b.apiListener(host, p, clusters)
		}
	}
}

// apiSettings are those for a service behind the gateway. The entries of gateways and routes count first.
func (b *builder) apiSettings(u *state.Upstream) *upstreamSettings {
	s, l := b.upstreamSettings(u), b.API.Limits(u.DestinationName)
	if l.UpstreamLimits != (entry.UpstreamLimits{}) {
		s.Limits = &l.UpstreamLimits
	}
	s.PassiveHealthCheck = cmp.Or(l.PassiveHealthCheck, s.PassiveHealthCheck)
	return s
}

func (b *builder) apiListener(host string, p *decide.APIPort, clusters map[string]string) {
	port := strconv.Itoa(p.Port)
	var l *listener.Listener
	var to func(name string) *listener.Filter
	if p.Protocol == "tcp" {
		u := b.UpstreamOf(p.Service)
		if u == nil {
			return
		}
		l = b.listen(u.DestinationName, host, p.Port, core.TrafficDirection_OUTBOUND)
		to = func(name string) *listener.Filter {
			return b.pipe(cmp.Or(name, b.statsOf(u)), clusters[u.DestinationName])
		}
	} else {
		if !b.apiHosts(p, port, func(*decide.APIHost) bool { return true }) {
			return
		}
		l = b.listen(p.Protocol, host, p.Port, core.TrafficDirection_OUTBOUND)
		to = func(name string) *listener.Filter {
			return b.apiRequests(p, cmp.Or(name, "ingress_upstream_"+port), port)
		}
	}
	if len(p.Certificates) == 0 {
		l.FilterChains = []*listener.FilterChain{chain(to(""))}
		b.add(l)
		return
	}
	l.ListenerFilters = []*listener.ListenerFilter{b.readsNames()}
	l.FilterChains = b.certified(p, to)
	// If only some routes have certificates, the others stay as they were.
	plain := port + "_plain"
	if !p.Encrypts && b.apiHosts(p, plain, func(h *decide.APIHost) bool { return !h.Encrypts }) {
		c := chain(b.apiRequests(p, "ingress_upstream_"+port, plain))
		c.FilterChainMatch = &listener.FilterChainMatch{TransportProtocol: "raw_buffer"}
		l.FilterChains = append(l.FilterChains, c)
	}
	b.add(l)
}

// apiHosts adds the routes for some hosts of a port under a name, and tells whether there are any.
func (b *builder) apiHosts(p *decide.APIPort, name string, wanted func(*decide.APIHost) bool) bool {
	var hosts []*route.VirtualHost
	for _, h := range p.Hosts {
		if wanted(h) {
			hosts = append(hosts, b.apiHost(h))
		}
	}
	if len(hosts) == 0 {
		return false
	}
	routes := b.routesOf(name, hosts...)
	if b.settings.NoServerHeader { // the one of the service's proxy
		routes.ResponseHeadersToRemove = []string{"server"}
	}
	b.add(routes)
	return true
}

// apiRequests takes requests at a port, for the routes of that name.
func (b *builder) apiRequests(p *decide.APIPort, prefix, routes string) *listener.Filter {
	return b.requests(&httpOptions{protocol: p.Protocol, prefix: prefix, named: routes, tracing: b.tracing(),
		headersKB: p.HeadersKB, change: func(m *hcm.HttpConnectionManager) {
			b.normalize(m)
			if b.settings.NoServerHeader {
				m.ServerHeaderTransformation = hcm.HttpConnectionManager_PASS_THROUGH
			} else {
				m.ServerName = b.settings.ServerHeader
			}
		}})
}

// certified are the filter chains of a port with certificates.
func (b *builder) certified(p *decide.APIPort, to func(string) *listener.Filter) (chains []*listener.FilterChain) {
	for _, one := range p.Certificates {
		c := &tls.CommonTlsContext{TlsParams: parameters(p.Versions)}
		switch {
		case one.SDS != nil:
			c = fromServer(one.SDS, p.Versions)
		case one.Inline != nil && len(one.Rivals) == 0:
			c.TlsCertificates = certificate(inline(one.Inline.Certificate), inline(one.Inline.PrivateKey))
		case one.Inline != nil || one.Files != nil:
			// Envoy chooses among these by the names in them, and else takes the first.
			for _, each := range append([]decide.APICertificate{one}, one.Rivals...) {
				c.TlsCertificateSdsSecretConfigs = append(c.TlsCertificateSdsSecretConfigs, b.watched(secretOf(&each)))
			}
		default:
			c = ownCertificate(b.Leaf, p.Versions)
			c.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: b.trust()}
		}
		c.AlpnProtocols = alpn(p.Protocol)
		only := chain(to("ingress_upstream_" + one.Name))
		if !slices.Contains(one.Hosts, "*") {
			only.FilterChainMatch = &listener.FilterChainMatch{ServerNames: one.Hosts}
		}
		only.TransportSocket = b.socket(&tls.DownstreamTlsContext{CommonTlsContext: c,
			RequireClientCertificate: wrapperspb.Bool(false)})
		chains = append(chains, only)
	}
	return chains
}

// secretOf is the certificate of an entry. An inline one needs that form beside files, because a TLS context has either
// secrets or certificates of its own.
func secretOf(c *decide.APICertificate) *tls.Secret {
	pair := func(name string, chain, key *core.DataSource) *tls.Secret {
		return &tls.Secret{Name: name, Type: &tls.Secret_TlsCertificate{TlsCertificate: certificate(chain, key)[0]}}
	}
	if c.Files != nil {
		return pair(c.Name, file(c.Files.Certificate), file(c.Files.PrivateKey))
	}
	return pair("inline-certificate/"+c.Name, inline(c.Inline.Certificate), inline(c.Inline.PrivateKey))
}
