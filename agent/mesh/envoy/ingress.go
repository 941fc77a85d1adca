package envoy

import (
	"strconv"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// ingressGateway lets connections and requests from outside into the mesh.
func (b *builder) ingressGateway() {
	if b.Ingress == nil || b.Ingress.Entry == nil {
		return
	}
	clusters, limits := map[string]string{}, b.Ingress.Limits()
	for _, u := range b.Upstreams {
		s := b.upstreamSettings(u)
		s.Limits, s.PassiveHealthCheck = limits(u.DestinationName)
		if u.Chain != nil {
			clusters[u.DestinationName] = b.upstreamClusters(u, s)
		}
	}
	for _, host := range b.entranceHosts() {
		for i := range b.Ingress.Entry.Listeners {
			b.ingressListener(host, &b.Ingress.Entry.Listeners[i], clusters)
		}
	}
}

func (b *builder) ingressListener(host string, at *entry.IngressListener, clusters map[string]string) {
	sites := b.Sites(at)
	if len(sites) == 0 {
		return
	}
	if !entry.SpeaksHTTP(at.Protocol) {
		u := sites[0].Upstream
		l := b.listen(u.DestinationName, host, at.Port, core.TrafficDirection_OUTBOUND)
		c := chain(b.pipe(b.statsOf(u), clusters[u.DestinationName]))
		c.TransportSocket = b.fromOutside(at, nil)
		l.FilterChains = []*listener.FilterChain{c}
		b.add(l)
		return
	}
	l := b.listen(at.Protocol, host, at.Port, core.TrafficDirection_OUTBOUND)
	port := strconv.Itoa(at.Port)
	var hosts []*route.VirtualHost
	for _, s := range sites {
		h := b.ingressHost(&s)
		if s.SDS() == nil {
			hosts = append(hosts, h)
			continue
		}
		// A service with a certificate of its own needs a filter chain of its own.
		name := port + "_" + s.Name
		b.add(b.routesOf(name, h))
		c := forNames(s.Hosts, b.ingressFilter(at.Protocol, name))
		c.TransportSocket = b.fromOutside(at, s.SDS())
		l.FilterChains = append(l.FilterChains, c)
		l.ListenerFilters = []*listener.ListenerFilter{b.readsNames()}
	}
	if len(hosts) > 0 {
		b.add(b.routesOf(port, hosts...))
		c := chain(b.ingressFilter(at.Protocol, port))
		c.TransportSocket = b.fromOutside(at, nil)
		l.FilterChains = append(l.FilterChains, c)
	}
	b.add(l)
}

func (b *builder) ingressFilter(protocol, name string) *listener.Filter {
	return b.requests(&httpOptions{protocol: protocol, prefix: "ingress_upstream_" + name, named: name,
		tracing: b.tracing(),
		change:  b.normalize})
}

// ingressHost routes the requests for the hosts of a service.
func (b *builder) ingressHost(s *state.Site) *route.VirtualHost {
	h := b.host(s.Name, s.Domains, s.Upstream.Chain)
	h.RequestHeadersToAdd, h.RequestHeadersToRemove = changes(s.Settings.RequestHeaders)
	h.ResponseHeadersToAdd, h.ResponseHeadersToRemove = changes(s.Settings.ResponseHeaders)
	return h
}

// fromOutside encrypts connections from outside the mesh; nil: they are not encrypted. The certificate is that of an
// SDS server if there is one, and else that of the gateway.
func (b *builder) fromOutside(at *entry.IngressListener, own *entry.SDS) *core.TransportSocket {
	t := b.Ingress.TLS(at, own)
	if !t.Enabled {
		return nil
	}
	sds, versions := t.SDS, t.TLSSettings
	var c *tls.CommonTlsContext
	if sds != nil {
		c = fromServer(sds, &versions)
	} else {
		c = ownCertificate(b.Leaf, &versions)
		c.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: b.trust()}
	}
	c.AlpnProtocols = alpn(at.Protocol)
	return b.socket(&tls.DownstreamTlsContext{CommonTlsContext: c, RequireClientCertificate: wrapperspb.Bool(false)})
}

// fromServer presents a certificate that an SDS server has.
func fromServer(sds *entry.SDS, versions *entry.TLSSettings) *tls.CommonTlsContext {
	return &tls.CommonTlsContext{TlsParams: parameters(versions), TlsCertificateSdsSecretConfigs: []*tls.SdsSecretConfig{
		{Name: sds.CertResource, SdsConfig: &core.ConfigSource{ResourceApiVersion: core.ApiVersion_V3,
			ConfigSourceSpecifier: &core.ConfigSource_ApiConfigSource{ApiConfigSource: &core.ApiConfigSource{
				ApiType: core.ApiConfigSource_GRPC, TransportApiVersion: core.ApiVersion_V3,
				GrpcServices: []*core.GrpcService{{Timeout: durationpb.New(5 * time.Second),
					TargetSpecifier: &core.GrpcService_EnvoyGrpc_{EnvoyGrpc: &core.GrpcService_EnvoyGrpc{
						ClusterName: sds.ClusterName}}}}}}}}}}
}
