package envoy

import (
	"errors"
	"net"
	"strconv"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httprbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	router "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
)

// proxyless is for programs with gRPC that speak xDS themselves. They ask for a listener by the name of a service, and
// know less of Envoy's API (https://github.com/grpc/proposal/blob/master/A27-xds-global-load-balancing.md).
func (b *builder) proxyless() {
	for _, d := range b.ProgramListeners {
		b.programListener(d)
	}
	for _, u := range b.Upstreams {
		if u.Chain == nil {
			continue
		}
		b.upstreamClusters(u, &upstreamSettings{})
		b.add(b.routesOf(u.DestinationName, b.host(u.DestinationName, []string{"*"}, u.Chain)))
		last := b.filter("envoy.filters.http.router", &router.Router{})
		m := &hcm.HttpConnectionManager{HttpFilters: []*hcm.HttpFilter{last},
			RouteSpecifier: &hcm.HttpConnectionManager_Rds{Rds: &hcm.Rds{RouteConfigName: u.DestinationName,
				ConfigSource: b.ads()}}}
		b.add(&listener.Listener{Name: u.DestinationName, ApiListener: &listener.ApiListener{ApiListener: b.pack(m)}})
	}
	for _, one := range b.out[TypeURL((*cluster.Cluster)(nil))] {
		switch c := one.(*cluster.Cluster); c.LbPolicy {
		case cluster.Cluster_RANDOM:
			c.LbPolicy = cluster.Cluster_ROUND_ROBIN
		case cluster.Cluster_MAGLEV: // both send the same requests to the same instance
			c.LbPolicy = cluster.Cluster_RING_HASH
		}
	}
	for _, one := range b.out[TypeURL((*endpoint.ClusterLoadAssignment)(nil))] {
		for _, group := range one.(*endpoint.ClusterLoadAssignment).Endpoints { // gRPC ignores groups without these
			group.Locality, group.LoadBalancingWeight = &core.Locality{Region: b.Datacenter}, wrapperspb.UInt32(1)
		}
	}
}

// programListener lets in who has a certificate of the mesh, as far as the intentions of the service allow each request
// (https://github.com/grpc/proposal/blob/master/A36-xds-for-servers.md and A41).
func (b *builder) programListener(d state.ProgramListener) {
	host, text, err := net.SplitHostPort(d.Address)
	port, wrong := strconv.ParseUint(text, 10, 16)
	if b.note(errors.Join(err, wrong), "the address of %s", d.Name) {
		return
	}
	routes := &route.RouteConfiguration{Name: d.Name, VirtualHosts: []*route.VirtualHost{{Name: d.Name,
		Domains: []string{"*"}, Routes: []*route.Route{{Match: anyRequest(),
			Action: &route.Route_NonForwardingAction{NonForwardingAction: &route.NonForwardingAction{}}}}}}}
	rules, _ := b.rules(b.Access, true)
	// A server with gRPC cannot check a caller's name in the handshake, as an Envoy does.
	services := &rbac.RBAC{Policies: map[string]*rbac.Policy{"services": {Permissions: []*rbac.Permission{anything()},
		Principals: []*rbac.Principal{principal(domainPattern(b.TrustDomain), "*")}}}}
	m := &hcm.HttpConnectionManager{RouteSpecifier: &hcm.HttpConnectionManager_RouteConfig{RouteConfig: routes},
		StatPrefix: publicListener, HttpFilters: []*hcm.HttpFilter{
			b.filter("trust_domain", &httprbac.RBAC{Rules: services}),
			b.filter("envoy.filters.http.rbac", &httprbac.RBAC{Rules: rules}),
			b.filter("envoy.filters.http.router", &router.Router{})}}
	only := chain(b.network("envoy.filters.network.http_connection_manager", m))
	files := fromFiles()
	files.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: rootsInFiles()}
	only.TransportSocket = b.namedSocket(&tls.DownstreamTlsContext{CommonTlsContext: files,
		RequireClientCertificate: wrapperspb.Bool(true)})
	b.add(&listener.Listener{Name: d.Name, Address: address(host, int(port)), FilterChains: []*listener.FilterChain{only}})
}

// FileProvider names the certificates of a program in the file that its xDS client starts with. They never come from
// here, so that the key stays with the program (https://github.com/grpc/proposal/blob/master/A29-xds-tls-security.md).
const FileProvider = "default"

// namedSocket has the name by which gRPC knows TLS. Envoys only look at the type.
func (b *builder) namedSocket(context proto.Message) *core.TransportSocket {
	s := b.socket(context)
	s.Name = "envoy.transport_sockets.tls"
	return s
}

func fromFiles() *tls.CommonTlsContext {
	return &tls.CommonTlsContext{
		TlsCertificateProviderInstance: &tls.CertificateProviderPluginInstance{InstanceName: FileProvider}}
}

func rootsInFiles() *tls.CertificateValidationContext {
	return &tls.CertificateValidationContext{
		CaCertificateProviderInstance: &tls.CertificateProviderPluginInstance{InstanceName: FileProvider}}
}

// byFiles connects with the certificate of the program to services that have one of the identities.
func (b *builder) byFiles(to *tls.CertificateValidationContext) *core.TransportSocket {
	trust := rootsInFiles()
	for _, m := range to.MatchTypedSubjectAltNames {
		//lint:ignore SA1019 gRPC does not know the field that replaces it
		trust.MatchSubjectAltNames = append(trust.MatchSubjectAltNames, m.Matcher)
	}
	files := fromFiles()
	files.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: trust}
	return b.namedSocket(&tls.UpstreamTlsContext{CommonTlsContext: files})
}
