package sidecar

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
	"concord/internal/text/spelling"
)

// identity is the proxy's certificate, and the roots that it trusts.
type identity struct {
	uri   string
	leaf  tls.Certificate
	own   *trust
	peers map[string]*trust // of other clusters, by their names here
	known map[string]*catalog.Trust
	from  []string // the peers that may use the service

	server, client *tls.Config
}

// trust is what proves that a service is in a certain cluster.
type trust struct {
	domain     string
	datacenter string // of a peer
	roots      *x509.CertPool
}

func newTrust(domain, datacenter string, roots []string) (*trust, error) {
	t := &trust{domain, datacenter, x509.NewCertPool()}
	for _, r := range roots {
		if !t.roots.AppendCertsFromPEM([]byte(ca.First(r))) { // a peer may send a root with its chain
			return nil, fmt.Errorf("a root certificate of %q cannot be read", domain)
		}
	}
	return t, nil
}

var errNoIdentity = errors.New("there is no certificate yet")

func newIdentity(s *state.Proxy) (*identity, error) {
	if s.Leaf == nil || len(s.Roots) == 0 {
		return nil, errNoIdentity
	}
	leaf, err := tls.X509KeyPair([]byte(s.Leaf.CertPEM), []byte(s.Leaf.PrivateKeyPEM))
	if err != nil {
		return nil, fmt.Errorf("the certificate of %q: %w", s.Leaf.Service, err)
	}
	i := &identity{uri: s.Leaf.ServiceURI, leaf: leaf, peers: map[string]*trust{}, known: s.Peers,
		from: s.Access.Peers}
	roots := make([]string, len(s.Roots))
	for n, r := range s.Roots {
		roots[n] = r.RootCert
	}
	if i.own, err = newTrust(s.TrustDomain, "", roots); err != nil {
		return nil, err
	}
	for name, p := range s.Peers {
		if i.peers[name], err = newTrust(p.Domain, p.Datacenter, p.Roots); err != nil {
			return nil, err
		}
	}
	var mesh entry.MeshTLS
	if s.Mesh != nil && s.Mesh.TLS != nil {
		mesh = *s.Mesh.TLS
	}
	if i.server, err = settings(mesh.Incoming, leaf); err == nil {
		i.client, err = settings(mesh.Outgoing, leaf)
	}
	if err != nil {
		return nil, fmt.Errorf("the mesh config entry: %w", err)
	}
	i.server.ClientAuth, i.server.SessionTicketsDisabled = tls.RequireAnyClientCert, true
	i.server.VerifyConnection = func(c tls.ConnectionState) error {
		_, _, err := i.caller(&c)
		return err
	}
	return i, nil
}

// versions are those of the mesh entry. Earlier ones than 1.2 are not safe, and no proxy needs them.
var versions = map[string]uint16{"TLSv1_0": tls.VersionTLS12, "TLSv1_1": tls.VersionTLS12, "TLSv1_2": tls.VersionTLS12,
	"TLSv1_3": tls.VersionTLS13}

// settings are those of TLS with the versions and ciphers that the mesh entry allows; nil: the usual ones.
func settings(s *entry.TLSSettings, leaf tls.Certificate) (*tls.Config, error) {
	c := &tls.Config{Certificates: []tls.Certificate{leaf}, MinVersion: tls.VersionTLS12}
	if s == nil {
		return c, nil
	}
	c.MinVersion, c.MaxVersion = max(versions[s.TLSMinVersion], c.MinVersion), versions[s.TLSMaxVersion]
	for _, known := range tls.CipherSuites() {
		if slices.Contains(s.CipherSuites, known.Name) {
			c.CipherSuites = append(c.CipherSuites, known.ID)
		}
	}
	if len(s.CipherSuites) > 0 && len(c.CipherSuites) == 0 {
		return nil, fmt.Errorf("the built-in proxy supports none of the CipherSuites %v: add another one",
			s.CipherSuites)
	}
	return c, nil
}

// protocolNames are what TLS calls the protocols of a service. Without HTTP there are none.
func protocolNames(protocol string) []string {
	switch protocol {
	case "http":
		return []string{"http/1.1"}
	case "http2", "grpc":
		return []string{"h2", "http/1.1"}
	}
	return nil
}

// accept is how the proxy answers callers. A caller that offers other protocols may still connect, as with Envoy.
func (i *identity) accept(hello *tls.ClientHelloInfo, protocol string) *tls.Config {
	names := protocolNames(protocol)
	if !slices.ContainsFunc(names, func(n string) bool { return slices.Contains(hello.SupportedProtos, n) }) {
		return i.server
	}
	c := i.server.Clone()
	c.NextProtos = names
	return c
}

// dial is how the proxy connects to a service.
func (i *identity) dial(r *reach) *tls.Config {
	c := i.client.Clone()
	c.ServerName, c.NextProtos = r.sni, protocolNames(r.protocol)
	if r.port != "" {
		c.NextProtos = state.PortProtocols(r.port)
	}
	by, dc := i.own, r.dc
	if r.peer != "" {
		if by = i.peers[r.peer]; by != nil && dc == "" { // a target of the peer's own chain has both already
			dc, c.ServerName = by.datacenter, cmp.Or(i.known[r.peer].ServerName(r.service), r.sni)
		}
	}
	c.InsecureSkipVerify = true // VerifyConnection does it, because the name to verify is a URI
	c.VerifyConnection = func(c tls.ConnectionState) error {
		if by == nil {
			return fmt.Errorf("no trust bundle has been received from the cluster %q yet", r.peer)
		}
		who, err := by.verify(&c, x509.ExtKeyUsageServerAuth)
		switch {
		case err != nil:
			return err
		case r.service == "" && !slices.Contains(r.identities, who.URI().String()):
			return fmt.Errorf("the peer is %s, which the prepared query did not find", who.URI())
		case r.service != "" && (!spelling.SameService(who.Name, r.service) || who.Datacenter != dc):
			return fmt.Errorf("the peer is %q in %s, but %q in %s was expected",
				who.Name, who.Datacenter, r.service, dc)
		}
		return nil
	}
	return c
}

// caller is the service that a connection comes from, and its cluster; empty: this one.
func (i *identity) caller(c *tls.ConnectionState) (who *authority.Service, peer string, err error) {
	by := i.own
	if s := named(c); s != nil {
		for _, name := range i.from {
			if t := i.peers[name]; t != nil && strings.EqualFold(t.domain, s.TrustDomain) &&
				!strings.EqualFold(t.domain, i.own.domain) {
				by, peer = t, name
			}
		}
	}
	who, err = by.verify(c, x509.ExtKeyUsageClientAuth)
	return who, peer, err
}

// named is the service that a certificate names, true or not; nil: there is none. Intentions are about those of the
// usual namespace, so there are no others.
func named(c *tls.ConnectionState) *authority.Service {
	if len(c.PeerCertificates) == 0 || len(c.PeerCertificates[0].URIs) != 1 {
		return nil
	}
	who, _ := authority.Identify(c.PeerCertificates[0].URIs[0].String())
	if who == nil || who.Namespace != "default" {
		return nil
	}
	return who
}

// verify finds out which service of the cluster the other side is.
func (t *trust) verify(c *tls.ConnectionState, usage x509.ExtKeyUsage) (*authority.Service, error) {
	if len(c.PeerCertificates) == 0 {
		return nil, errors.New("the peer has no certificate")
	}
	leaf, between := c.PeerCertificates[0], x509.NewCertPool()
	for _, cert := range c.PeerCertificates[1:] {
		between.AddCert(cert)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: t.roots, Intermediates: between,
		KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return nil, err
	}
	who := named(c)
	if who == nil {
		return nil, fmt.Errorf("the peer's certificate does not name one service, but %q", leaf.URIs)
	}
	if !strings.EqualFold(who.TrustDomain, t.domain) {
		return nil, fmt.Errorf("the peer is in the trust domain %q, but %q was expected", who.TrustDomain, t.domain)
	}
	return who, nil
}
