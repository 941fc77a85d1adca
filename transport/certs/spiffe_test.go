package certs

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
	"concord/transport"
)

func TestSPIFFEOfAnotherTrustDomain(t *testing.T) {
	t.Parallel()
	const foreign = "spiffe://example.org/ns/infra/sa/consul"
	a := newAuthority(t)
	s := open(t, a.settings("server.dc1.consul"))
	with := func(uris string) *x509.Certificate {
		leaf := ca.Leaf{Valid: ca.Day}
		for text := range strings.FieldsSeq(uris) {
			u, err := url.Parse(text)
			require.NoError(t, err)
			leaf.URIs = append(leaf.URIs, u)
		}
		p, err := a.Issue(leaf, time.Now())
		require.NoError(t, err)
		cert, err := ca.Parse(p.Cert)
		require.NoError(t, err)
		return cert
	}
	identify := func(chain ...*x509.Certificate) error {
		_, err := s.Identify(transport.RPC, tls.ConnectionState{PeerCertificates: chain})
		return err
	}
	require.NoError(t, identify(with(foreign)))
	for _, uris := range []string{
		"spiffe://x.consul/ns/default/dc/dc1/svc/web", "spiffe://X.Consul/other", "spiffe://x.consul:1/other",
		"spiffe://peer.example/ap/a/ns/default/dc/dc1/svc/web", "spiffe://peer.example/gateway/mesh/dc/dc1",
		foreign + " spiffe://x.consul/ns/default/dc/dc1/svc/web", foreign + " spiffe://x.consul/agent/client/dc/dc1/id/a",
	} {
		err := identify(with(uris))
		require.ErrorIs(t, err, errService, uris)
		require.ErrorContains(t, err, "spiffe://", uris)
	}
	require.ErrorIs(t, identify(with(foreign), with("spiffe://x.consul")), errService) // the signer is a mesh's
	root, err := os.ReadFile(filepath.Join(a.dir, "ca.pem"))
	require.NoError(t, err)
	require.NoError(t, s.TrustClients(root))
	require.ErrorContains(t, identify(with(foreign)), "the CA of a mesh may have signed")
}
