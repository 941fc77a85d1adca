package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
	"concord/internal/ca"
)

func inline(text string) *core.DataSource {
	return &core.DataSource{Specifier: &core.DataSource_InlineString{InlineString: text}}
}

func file(path string) *core.DataSource {
	return &core.DataSource{Specifier: &core.DataSource_Filename{Filename: path}}
}

func certificate(chain, key *core.DataSource) []*tls.TlsCertificate {
	return []*tls.TlsCertificate{{CertificateChain: chain, PrivateKey: key}}
}

// socket encrypts connections as a context says.
func (b *builder) socket(context proto.Message) *core.TransportSocket {
	return &core.TransportSocket{Name: "tls",
		ConfigType: &core.TransportSocket_TypedConfig{TypedConfig: b.pack(context)}}
}

// roots are those of the mesh.
func (b *builder) roots() []string {
	roots := make([]string, len(b.Roots))
	for i, r := range b.Roots {
		roots[i] = r.RootCert
	}
	return roots
}

// bundle has roots without their chains, which a peer may send with them.
func bundle(roots []string) *core.DataSource {
	var all strings.Builder
	for _, r := range roots {
		all.WriteString(strings.TrimRight(ca.First(r), "\n") + "\n")
	}
	return inline(all.String())
}

// trust accepts certificates below the roots of the mesh that have one of the identities; none: any.
func (b *builder) trust(identities ...string) *tls.CertificateValidationContext {
	return trust(bundle(b.roots()), identities...)
}

func trust(roots *core.DataSource, identities ...string) *tls.CertificateValidationContext {
	v := &tls.CertificateValidationContext{TrustedCa: roots}
	for _, id := range identities {
		v.MatchTypedSubjectAltNames = append(v.MatchTypedSubjectAltNames, &tls.SubjectAltNameMatcher{
			SanType: tls.SubjectAltNameMatcher_URI, Matcher: exactly(id)})
	}
	return v
}

func exactly(text string) *matcher.StringMatcher {
	return &matcher.StringMatcher{MatchPattern: &matcher.StringMatcher_Exact{Exact: text}}
}

// ownCertificate presents the certificate of a service.
func ownCertificate(leaf *authority.Leaf, s *entry.TLSSettings) *tls.CommonTlsContext {
	c := &tls.CommonTlsContext{TlsParams: parameters(s)}
	if leaf != nil {
		c.TlsCertificates = certificate(inline(leaf.CertPEM), inline(leaf.PrivateKeyPEM))
	}
	return c
}

// inbound lets in who has a certificate of the mesh, and has the intentions decide about the rest.
func (b *builder) inbound(leaf *authority.Leaf, protocol string, a *state.Access) *core.TransportSocket {
	c := ownCertificate(leaf, b.meshTLS(func(t *entry.MeshTLS) *entry.TLSSettings { return t.Incoming }))
	c.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: b.callers(a)}
	c.AlpnProtocols = alpn(protocol)
	return b.socket(&tls.DownstreamTlsContext{CommonTlsContext: c, RequireClientCertificate: wrapperspb.Bool(true)})
}

// callers accepts certificates of services in the mesh, and in other clusters that may use the service. Each can only
// name services of its own trust domain, even if it has the same root as another. The authority also signs for agents,
// which are no services.
func (b *builder) callers(a *state.Access) *tls.CertificateValidationContext {
	servicesOf := func(domain string) []*tls.SubjectAltNameMatcher {
		return []*tls.SubjectAltNameMatcher{{SanType: tls.SubjectAltNameMatcher_URI,
			Matcher: matching(identityPattern(domain, "*"))}}
	}
	if len(a.Peers) == 0 {
		v := b.trust()
		v.MatchTypedSubjectAltNames = servicesOf(domainPattern(b.TrustDomain))
		return v
	}
	all := &tls.SPIFFECertValidatorConfig{}
	addDomain(all, b.TrustDomain, b.roots())
	addDomain(all, strings.ToLower(b.TrustDomain), b.roots()) // as Consul writes it, and this validator compares exactly
	for _, name := range a.Peers {
		if p := b.Peers[name]; p != nil {
			addDomain(all, p.Domain, p.Roots)
		}
	}
	return &tls.CertificateValidationContext{MatchTypedSubjectAltNames: servicesOf("[^/]+"),
		CustomValidatorConfig: &core.TypedExtensionConfig{Name: "envoy.tls.cert_validator.spiffe", TypedConfig: b.pack(all)}}
}

// domainPattern matches a trust domain. Capitals do not count in it.
func domainPattern(domain string) string { return "(?i:" + regexp.QuoteMeta(domain) + ")" }

// addDomain lets some roots sign for a trust domain, unless it has others: Envoy rejects a second entry. Unlike Envoy's
// usual validator, this one ends no chain at a root that is an intermediate.
func addDomain(to *tls.SPIFFECertValidatorConfig, name string, roots []string) {
	for _, d := range to.TrustDomains {
		if d.Name == name {
			return
		}
	}
	anchors := make([]string, len(roots))
	for i, r := range roots {
		anchors[i] = ca.Anchor(r)
	}
	to.TrustDomains = append(to.TrustDomains, &tls.SPIFFECertValidatorConfig_TrustDomain{Name: name,
		TrustBundle: bundle(anchors)})
}

// toTarget connects to the instances of a target, which may be in another cluster.
func (b *builder) toTarget(u *state.Upstream, t *entry.ChainTarget) *core.TransportSocket {
	if t.Peer == "" {
		identities := []string{b.identity(t.Datacenter, t.Service)}
		for _, name := range u.Spellings[t.ID] {
			identities = append(identities, b.identity(t.Datacenter, name))
		}
		return b.outbound(t.SNI, identities...)
	}
	p := b.Peers[t.Peer]
	if p == nil { // nobody has such a certificate
		return b.outbound(t.SNI, identity("unknown", t.Peer, t.Service))
	}
	sni := t.SNI
	if t.Datacenter == "" { // else it is from the peer's own chain
		sni = cmp.Or(p.ServerName(t.Service), sni)
	}
	return b.connection(sni, trust(bundle(p.Roots), identity(p.Domain, p.Datacenter, t.Service)))
}

// outbound connects to a service in the mesh.
func (b *builder) outbound(sni string, identities ...string) *core.TransportSocket {
	return b.connection(sni, b.trust(identities...))
}

// connection presents the certificate of the proxy. Programs without a proxy may have one, too.
func (b *builder) connection(sni string, to *tls.CertificateValidationContext) *core.TransportSocket {
	if b.Registration.Kind == state.KindDirect {
		if b.Registration.Service == "" {
			return nil
		}
		return b.byFiles(to)
	}
	c := ownCertificate(b.Leaf, b.meshTLS(func(t *entry.MeshTLS) *entry.TLSSettings { return t.Outgoing }))
	if p := c.TlsParams; b.Mesh != nil && b.Mesh.TLS != nil && p.TlsMaximumProtocolVersion == tls.TlsParameters_TLS_AUTO {
		p.TlsMaximumProtocolVersion = tls.TlsParameters_TLSv1_3 // Envoy's own is 1.2, and the others may want more
	}
	c.ValidationContextType = &tls.CommonTlsContext_ValidationContext{ValidationContext: to}
	return b.socket(&tls.UpstreamTlsContext{CommonTlsContext: c, Sni: sni})
}

// meshTLS are the settings of all connections in one direction; nil: there are none.
func (b *builder) meshTLS(direction func(*entry.MeshTLS) *entry.TLSSettings) *entry.TLSSettings {
	if b.Mesh == nil || b.Mesh.TLS == nil {
		return nil
	}
	return direction(b.Mesh.TLS)
}

// handshake tells why no two proxies of the mesh could agree on how they encrypt.
func handshake(t *entry.MeshTLS) error {
	if t == nil {
		return nil
	}
	in, out := parameters(t.Incoming), parameters(t.Outgoing)
	low := max(tls.TlsParameters_TLSv1_2, in.TlsMinimumProtocolVersion, out.TlsMinimumProtocolVersion)
	if in.TlsMinimumProtocolVersion != 0 && out.TlsMinimumProtocolVersion != 0 {
		low = max(in.TlsMinimumProtocolVersion, out.TlsMinimumProtocolVersion)
	}
	high := tls.TlsParameters_TLSv1_3
	for _, p := range []*tls.TlsParameters{in, out} {
		if p.TlsMaximumProtocolVersion != tls.TlsParameters_TLS_AUTO {
			high = min(high, p.TlsMaximumProtocolVersion)
		}
	}
	switch common := func(suite string) bool { return slices.Contains(out.CipherSuites, suite) }; {
	case high < low:
		return fmt.Errorf("TLS: proxies could not connect to each other, because one side wants at least %v, and the other "+
			"one has at most %v. Change TLSMinVersion or TLSMaxVersion of Incoming or Outgoing", low, high)
	case high < tls.TlsParameters_TLSv1_3 && len(in.CipherSuites) > 0 && len(out.CipherSuites) > 0 &&
		!slices.ContainsFunc(in.CipherSuites, common):
		return errors.New("TLS: proxies could not connect to each other, because Incoming and Outgoing have no " +
			"CipherSuites in common")
	}
	return nil
}

// alpn lists what a listener offers for a protocol.
func alpn(protocol string) []string {
	switch {
	case speaksHTTP2(protocol):
		return []string{"h2", "http/1.1"}
	case protocol == "http":
		return []string{"http/1.1"}
	}
	return nil
}

func parameters(s *entry.TLSSettings) *tls.TlsParameters {
	p := &tls.TlsParameters{}
	if s == nil {
		return p
	}
	version := func(name string) tls.TlsParameters_TlsProtocol {
		return tls.TlsParameters_TlsProtocol(tls.TlsParameters_TlsProtocol_value[name])
	}
	p.TlsMinimumProtocolVersion, p.TlsMaximumProtocolVersion = version(s.TLSMinVersion), version(s.TLSMaxVersion)
	for _, suite := range s.CipherSuites {
		p.CipherSuites = append(p.CipherSuites, cipherNames.Replace(suite))
	}
	return p
}

// cipherNames turns the names of cipher suites into those of OpenSSL, which Envoy knows.
var cipherNames = strings.NewReplacer("TLS_RSA_WITH_", "", "TLS_", "", "_WITH_", "-", "AES_", "AES", "_CBC_", "-",
	"POLY1305_SHA256", "POLY1305", "_", "-")
