package authority

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
)

// foreign are the settings for a root of somebody else. Without a key it gets a usual one.
func foreign(t *testing.T, key crypto.Signer, change func(*x509.Certificate)) object {
	var err error
	if key == nil {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
	}
	cert := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Example"}, IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-ca.Day),
		NotAfter: time.Now().Add(year)}
	if change != nil {
		change(cert)
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	require.NoError(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return object{"RootCert": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		"PrivateKey": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))}
}

// storedWith is a cluster that got its root from a release which accepted all of them.
func storedWith(t *testing.T, settings object) *cluster {
	text, _ := Initial(settings)
	cert := settings["RootCert"].(string)
	root, err := describe([]byte(cert), "old", ca.Day)
	require.NoError(t, err)
	root.RootCert = cert
	return newCluster(t, Config{Datacenter: "dc1", Settings: settings}, nil,
		&catalog.Authority{ID: "old", RootCert: cert, PrivateKey: settings["PrivateKey"].(string)},
		&catalog.AuthorityConfig{ClusterID: "old", Provider: BuiltIn, Config: text}, root)
}

// A root below which nobody would accept a leaf is refused. A cluster that has one already goes on, and can leave it.
func TestUnusableRoots(t *testing.T) {
	t.Parallel()
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	before := c.roots(t)
	for want, settings := range map[string]object{
		"1024 bits":          foreign(t, weak, nil),
		"not yet valid":      foreign(t, nil, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(ca.Day) }),
		"cannot sign":        foreign(t, nil, func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature }),
		"is not permitted":   foreign(t, nil, func(c *x509.Certificate) { c.PermittedURIDomains = []string{"example.org"} }),
		"incompatible key u": foreign(t, nil, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }),
	} {
		require.Contains(t, c.useProvider(BuiltIn, settings, true), want)
		require.Equal(t, before, c.roots(t))
		fresh := NewKeeper(Config{Datacenter: "dc1", Settings: settings}, c)
		require.ErrorIs(t, fresh.found(t.Context()), errRoot)

		old := storedWith(t, settings)
		_, _, err := old.leafs(t).Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err, want)
		settings["LeafCertTTL"] = "24h"
		require.Empty(t, old.useProvider(BuiltIn, settings, false), want)
		require.Empty(t, old.useProvider(BuiltIn, object{}, true), want)
	}
}

// A root with a path length of 0 signs leaves, but neither for another datacenter nor for the next root.
func TestRootWithoutIntermediates(t *testing.T) {
	t.Parallel()
	settings := foreign(t, nil, func(c *x509.Certificate) { c.MaxPathLenZero = true })
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	require.Empty(t, c.useProvider(BuiltIn, settings, false))
	own, err := ca.Request(ca.KeyKind{})
	require.NoError(t, err)
	require.Contains(t, c.keeper.Certify(t.Context(), &wire.SignAuthority{Signing: &wire.Signing{
		Request: string(own.Cert), Subject: "dc2"}}).Err, "path length")
	require.Contains(t, c.useProvider(BuiltIn, object{}, false), "with ForceWithoutCrossSigning")
	require.Empty(t, c.useProvider(BuiltIn, object{}, true))

	federated := newCluster(t, Config{Datacenter: "dc1", Datacenters: func(context.Context) ([]string, error) {
		return []string{"dc1", "dc2"}, nil
	}}, nil)
	federated.roots(t)
	require.Contains(t, federated.useProvider(BuiltIn, settings, false), "path length")
}

// Nothing is valid below an expired root, so the next one needs no cross-signing.
func TestRotationAfterExpiry(t *testing.T) {
	t.Parallel()
	c := storedWith(t, foreign(t, nil, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }))
	_, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.ErrorContains(t, err, ca.ErrOutlived.Error())
	require.Empty(t, c.useProvider(BuiltIn, object{}, false))
}

// Clients trust every certificate in a root's text, and join those texts into bundles. The stored text stays, because
// the Envoys of earlier releases, here and at peers, need the chain for an export.
func TestOnlyTheRootIsTrusted(t *testing.T) {
	t.Parallel()
	settings := foreign(t, nil, nil)
	root := settings["RootCert"].(string)
	for _, text := range []string{root + foreign(t, nil, nil)["RootCert"].(string), strings.TrimSpace(root)} {
		settings["RootCert"] = text
		c := storedWith(t, settings)
		require.Equal(t, root, Reported(c.roots(t))[0].RootCert)
		require.Empty(t, c.useProvider(BuiltIn, settings, false))
		require.Len(t, c.roots(t), 1)
		require.Equal(t, text, c.roots(t)[0].RootCert)
	}
}

// Two clusters may have one root. After a restore of the other's snapshot, proxies refuse the former trust domain.
func TestRestoreOfAnotherTrustDomain(t *testing.T) {
	t.Parallel()
	shared := Config{Datacenter: "dc1", Settings: foreign(t, nil, nil)}
	first, other := newCluster(t, shared, nil), newCluster(t, shared, nil)
	first.roots(t)
	second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, first)
	second.roots(t)
	waits := map[*Leafs]uint64{}
	for _, l := range []*Leafs{first.leafs(t), second.leafs(t)} {
		leaf, _, err := l.Get(t.Context(), "", "web", 0, 0)
		require.NoError(t, err)
		waits[l] = leaf.ModifyIndex
	}
	first.restore(t, other)
	for l, index := range waits {
		leaf, _, err := l.Get(t.Context(), "", "web", index, followEvery/2)
		require.NoError(t, err)
		require.Contains(t, leaf.ServiceURI, other.roots(t)[0].ExternalTrustDomain)
	}
}
