package envoy

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// terminatingGateway stands for services outside the mesh.
func (b *builder) terminatingGateway() {
	if b.Terminating == nil {
		return
	}
	b.problems = append(b.problems, b.Terminating.Uncertified...)
	for _, p := range b.places() {
		l := b.listen(p.name, p.Address, p.Port, core.TrafficDirection_INBOUND)
		l.ListenerFilters = []*listener.ListenerFilter{b.readsNames()}
		for _, s := range b.Terminating.Services {
			for _, e := range b.Exits(s) {
				l.FilterChains = append(l.FilterChains, b.outside(s, e.Names))
			}
		}
		// A client that wants another name gets nothing. Without services the listener is there all the same, for checks.
		l.FilterChains = append(l.FilterChains, chain(b.nowhere("terminating_gateway."+p.name)))
		b.addGuarded(l)
	}
	for _, s := range b.Terminating.Services {
		for _, p := range b.providersOf(s.Access) {
			b.keysOf(p)
		}
		if d := s.Destination(); d != nil {
			for _, at := range d.Addresses {
				b.leave(s, at)
			}
			continue
		}
		b.served(&s.Served, func(c *cluster.Cluster) {
			c.TransportSocket = b.linkTLS(s)
			b.keepAlive(c)
			if speaksHTTP2(s.Protocol) {
				b.speakHTTP2(c)
			}
		})
	}
}

// outside takes connections for a service, as its own proxy would.
func (b *builder) outside(s *state.Outside, names []string) *listener.FilterChain {
	name, stats := names[0], "upstream."+s.Name+".default.default."+b.Datacenter
	filters := []*listener.Filter{b.connections(s.Access), b.pipe(stats, name)}
	if entry.SpeaksHTTP(s.Protocol) {
		to := toCluster(name)
		within(to, decide.ExitTimeouts(s.Resolver))
		if s.Link.AutoHostRewrite {
			to.HostRewriteSpecifier = &route.RouteAction_AutoHostRewrite{AutoHostRewrite: wrapperspb.Bool(true)}
		}
		if s.Resolver != nil {
			to.HashPolicy = hashes(s.Resolver.LoadBalancer)
		}
		routes := everything(name, name, to)
		b.add(b.routesOf(name, routes.VirtualHosts...))
		filters = []*listener.Filter{b.requests(&httpOptions{protocol: s.Protocol, prefix: stats, named: name,
			filters: b.permitted(s.Access), tracing: b.tracing(), change: b.normalize,
			headersKB: cmp.Or(s.Defaults, &entry.ServiceDefaults{}).MaxRequestHeadersKB})}
	}
	c := forNames(names, filters...)
	c.TransportSocket = b.lock(s.Leaf, s.Protocol, &s.Access)
	return c
}

// linkTLS encrypts connections to a service outside the mesh with the files that the gateway's entry names; nil: they
// are not encrypted.
func (b *builder) linkTLS(s *state.Outside) *core.TransportSocket {
	l := s.Link
	if l.CAFile == "" {
		return nil
	}
	trust := &tls.CertificateValidationContext{TrustedCa: file(l.CAFile)}
	if l.SNI != "" {
		trust.MatchTypedSubjectAltNames = []*tls.SubjectAltNameMatcher{{SanType: tls.SubjectAltNameMatcher_DNS,
			Matcher: exactly(l.SNI)}}
	}
	roots := b.watched(&tls.Secret{Name: s.Name + "-ca", Type: &tls.Secret_ValidationContext{ValidationContext: trust}})
	c := &tls.CommonTlsContext{TlsParams: &tls.TlsParameters{},
		ValidationContextType: &tls.CommonTlsContext_ValidationContextSdsSecretConfig{
			ValidationContextSdsSecretConfig: roots}}
	if l.CertFile != "" {
		c.TlsCertificateSdsSecretConfigs = []*tls.SdsSecretConfig{b.watched(&tls.Secret{Name: s.Name + "-cert",
			Type: &tls.Secret_TlsCertificate{TlsCertificate: certificate(file(l.CertFile), file(l.KeyFile))[0]}})}
	}
	return b.socket(&tls.UpstreamTlsContext{CommonTlsContext: c, Sni: l.SNI})
}

// watched makes a resource of its own of some files. Only then Envoy reads them again when others take their place.
func (b *builder) watched(files *tls.Secret) *tls.SdsSecretConfig {
	b.add(files)
	return &tls.SdsSecretConfig{Name: files.Name, SdsConfig: b.ads()}
}

// usualAdmin is where Envoys have their own pages if nobody says otherwise.
var usualAdmin = netip.MustParseAddrPort("127.0.0.1:19000")

// hidePages keeps a terminating gateway from leading to the pages of its own Envoy. They show all that it knows, and
// end it. The author of a service's entry says where the service is, and extensions lead elsewhere, too.
func (b *builder) hidePages() {
	if b.Terminating == nil || b.strict { // an entry is for gateways whose pages are elsewhere, too
		return
	}
	hide := func(name string, list *endpoint.ClusterLoadAssignment) (hidden bool) {
		for _, group := range list.GetEndpoints() {
			group.LbEndpoints = slices.DeleteFunc(group.LbEndpoints, func(e *endpoint.LbEndpoint) bool {
				own := false
				eachPart(e, func(part proto.Message) {
					at, is := part.(*core.SocketAddress)
					own = own || is && b.isPages(at) && b.note(errPages, "%s: %s:%d", name, at.Address, at.GetPortValue())
				})
				hidden = hidden || own
				return own
			})
		}
		return hidden
	}
	for name, m := range b.out[TypeURL(&endpoint.ClusterLoadAssignment{})] {
		hide(name, m.(*endpoint.ClusterLoadAssignment))
	}
	for name, m := range b.out[TypeURL(&cluster.Cluster{})] {
		c := m.(*cluster.Cluster)
		if hide(name, c.LoadAssignment) && len(c.LoadAssignment.Endpoints) == 1 &&
			len(c.LoadAssignment.Endpoints[0].LbEndpoints) == 0 { // Envoy does not look for the address of nothing
			c.ClusterDiscoveryType, c.LoadAssignment.Endpoints = &cluster.Cluster_Type{Type: cluster.Cluster_STATIC}, nil
		}
	}
}

var errPages = errors.New("this may be the admin API of the gateway's Envoy, so the gateway does not route to it: " +
	"move the admin API to another port with -admin-bind")

// isPages tells whether an address may lead to the pages of the Envoy. It may be any name that has their port, because
// nobody knows what the Envoy takes that for.
func (b *builder) isPages(at *core.SocketAddress) bool {
	admin := b.Admin
	if !admin.IsValid() {
		admin = usualAdmin
	}
	if at.GetPortValue() != uint32(admin.Port()) {
		return false
	}
	ip, err := netip.ParseAddr(at.Address)
	if ip = ip.WithZone("").Unmap(); err != nil || ip.IsLoopback() || ip.IsUnspecified() || ip == admin.Addr().Unmap() {
		return true
	}
	own := []string{b.Registration.Address, b.Registration.NodeAddress}
	for _, tagged := range b.Registration.TaggedAddresses {
		own = append(own, tagged.Address)
	}
	return admin.Addr().IsUnspecified() && slices.ContainsFunc(own, func(a string) bool {
		mine, err := netip.ParseAddr(a)
		return err == nil && mine.Unmap() == ip
	})
}
