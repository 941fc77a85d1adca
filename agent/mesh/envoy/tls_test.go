package envoy

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/ca"
)

// admits tells whether a proxy serves a caller with a certificate. The name is the one that the caller asks for.
func (v *live) admits(p *state.Proxy, name string, l *authority.Leaf) bool {
	own, err := tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM))
	require.NoError(v.t, err)
	c := &caller{live: v, dial: func() (net.Conn, error) {
		return tls.Dial("tcp", loopbackAt(p.Registration.Port), &tls.Config{InsecureSkipVerify: true, ServerName: name,
			// Go would withhold a certificate whose issuer the proxy does not ask for.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil }})
	}}
	status, _ := c.get("/", "Connection: close")
	return status == http.StatusOK
}

// leafIn is a certificate of web in a trust domain.
func leafIn(t *testing.T, domain string, signer *ca.Authority) *authority.Leaf {
	uri := authority.Service{TrustDomain: domain, Namespace: "default", Datacenter: "dc1", Name: "web"}.URI()
	pair, err := signer.Issue(ca.Leaf{URIs: []*url.URL{uri}, Server: true, Client: true, Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	return &authority.Leaf{CertPEM: string(pair.Cert), PrivateKeyPEM: string(pair.Key)}
}

// export lets a peer use the service of a sidecar.
func export(p *state.Proxy, domain, root string) {
	p.Peers = map[string]*catalog.Trust{"east": {Peer: "east", Datacenter: "dc1", Domain: domain, Roots: []string{root}}}
	p.Access.Peers = []string{"east"}
}

// Clusters may share a root. No intention concerns the services of the other one, so the default would let them in.
func TestOtherTrustDomains(t *testing.T) {
	withBoth(t, func(t *testing.T, v *live) {
		v.ways("http")
		local, exit, east := v.all[0], v.all[1], newMesh(t)
		sidecar := func(domain string) *state.Proxy {
			v.service("db", nil)
			p := v.all[len(v.all)-1]
			p.TrustDomain = domain
			return p
		}
		exported, restored, capitals := sidecar(liveDomain), sidecar(liveDomain), sidecar("LIVE.consul")
		export(exported, "east.consul", east.root.RootCert)
		export(capitals, "east.consul", east.root.RootCert)
		export(restored, liveDomain, east.root.RootCert) // a restore can give a cluster the domain of its peer
		denying := sidecar(liveDomain)
		denying.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Action: "deny"}}}
		restored.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Peer: "east", Action: "deny"}}}
		v.start()
		names := map[*state.Proxy]string{exit: exit.Exits(exit.Terminating.Services[0])[0].Names[0]}
		for i, p := range []*state.Proxy{local, exit, exported, restored, capitals} {
			admits := func(domain string, signer *ca.Authority) bool {
				return v.admits(p, names[p], leafIn(t, domain, signer))
			}
			assert.True(t, admits(liveDomain, v.ca), i)
			assert.True(t, admits(p.TrustDomain, v.ca), i)
			for _, other := range []string{"other.consul", "east.consul", "live-consul", "a.live.consul", "live.consul.a"} {
				assert.False(t, admits(other, v.ca), "%d: %s", i, other)
			}
			assert.False(t, admits(liveDomain, east.ca), i)
			assert.Equal(t, p == exported || p == capitals, admits("east.consul", east.ca), i)
		}
		assert.True(t, v.admits(local, "", leafIn(t, strings.ToUpper(liveDomain), v.ca)))
		assert.False(t, v.admits(denying, "", leafIn(t, strings.ToUpper(liveDomain), v.ca)))
	})
}
