package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// meshPath matches the path of a service or a gateway of a mesh.
var meshPath = regexp.MustCompile(`(?i)^(/ap/[^/]+)?(/ns/[^/]+/dc/[^/]+/svc/|/gateway/mesh/dc/)`)

// checkMesh refuses a certificate that may be a service's. That is one with a SPIFFE ID of something other than an
// agent, unless nothing ties it to a mesh. The form of the ID decides, and not a list of known trust domains: a server
// accepts connections before it has read its state, and a former or a peer's domain may be under the same root.
func (n *state) checkMesh(peer tls.ConnectionState) error {
	if len(peer.PeerCertificates) == 0 {
		return nil
	}
	chain := slices.Concat(peer.PeerCertificates, slices.Concat(peer.VerifiedChains...))
	for _, u := range peer.PeerCertificates[0].URIs {
		var why string
		switch {
		case u.Scheme != "spiffe" || strings.HasPrefix(u.Path, agentsPath):
			continue
		case inMeshDomain(u) || meshPath.MatchString(u.Path):
			why = "has the form of those in a mesh"
		case slices.ContainsFunc(chain, namesMesh), n.clients != nil && verify(peer, n.clients, "") == nil:
			why = "is in a certificate that the CA of a mesh may have signed"
		default:
			continue
		}
		return fmt.Errorf("%w: its SPIFFE ID %.200q %s, so give the agent a certificate without it", errService, u, why)
	}
	return nil
}

func namesMesh(c *x509.Certificate) bool { return slices.ContainsFunc(c.URIs, inMeshDomain) }

// inMeshDomain tells whether a SPIFFE ID may be of a mesh, whose trust domain is always CLUSTER.consul, whatever the
// domain of DNS is. One without a trust domain is of no other either.
func inMeshDomain(u *url.URL) bool {
	host := strings.TrimRight(strings.ToLower(u.Hostname()), ".")
	return u.Scheme == "spiffe" && (host == "" || strings.HasSuffix("."+host, ".consul"))
}
