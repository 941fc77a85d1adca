package ca

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, p Pair) *x509.Certificate {
	t.Helper()
	_, err := tls.X509KeyPair(p.Cert, p.Key) // fails if the key does not belong to the certificate
	require.NoError(t, err)
	block, rest := pem.Decode(p.Cert)
	require.Empty(t, rest)
	cert, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return cert
}

// Go's own verifier accepts what the authority signs, for the names and uses that were asked for and for no others.
func TestWhatAnAuthoritySigns(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	cluster := &url.URL{Scheme: "spiffe", Host: "11111111-2222-3333-4444-555555555555.consul"}
	a, root, err := New(Root{CommonName: "Test CA", URI: cluster, Valid: 100 * Day}, now)
	require.NoError(t, err)
	_, other, err := New(Root{CommonName: "Test CA", Valid: 100 * Day}, now)
	require.NoError(t, err)
	require.Equal(t, cluster.String(), parse(t, root).URIs[0].String())
	loopback := netip.MustParseAddr("127.0.0.1")
	for _, c := range []struct {
		name     string
		leaf     Leaf
		root     Pair
		host     string
		client   bool // it verifies itself as a client
		at       time.Duration
		refusal  string
		notAfter time.Duration
	}{
		{name: "a server", leaf: Leaf{DNS: []string{"server.dc1.consul"}, Server: true, Valid: 10 * Day},
			host: "server.dc1.consul"},
		{name: "by address", leaf: Leaf{IPs: []netip.Addr{loopback}, Server: true, Valid: 10 * Day}, host: "127.0.0.1"},
		{name: "a client", leaf: Leaf{DNS: []string{"x"}, Client: true, Valid: 10 * Day}, client: true},
		{name: "for anything", leaf: Leaf{DNS: []string{"x"}, Valid: 10 * Day}, client: true},
		{name: "a client as a server", leaf: Leaf{DNS: []string{"x"}, Client: true, Valid: 10 * Day},
			refusal: "incompatible key usage"},
		{name: "another name", leaf: Leaf{DNS: []string{"x"}, Server: true, Valid: 10 * Day}, host: "y", refusal: "not y"},
		{name: "another authority", leaf: Leaf{DNS: []string{"x"}, Valid: 10 * Day}, root: other,
			refusal: "unknown authority"},
		{name: "too late", leaf: Leaf{DNS: []string{"x"}, Valid: 10 * Day}, at: 11 * Day, refusal: "expired"},
		{name: "a clock that is late", leaf: Leaf{DNS: []string{"x"}, Valid: 10 * Day}, at: -time.Second},
		{name: "not longer than its root", leaf: Leaf{DNS: []string{"x"}, Valid: 1000 * Day}, notAfter: 100 * Day},
	} {
		if c.root.Cert == nil {
			c.root = root
		}
		p, err := a.Issue(c.leaf, now)
		require.NoError(t, err, c.name)
		roots := x509.NewCertPool()
		require.True(t, roots.AppendCertsFromPEM(c.root.Cert))
		cert := parse(t, p)
		use := x509.ExtKeyUsageServerAuth
		if c.client {
			use = x509.ExtKeyUsageClientAuth
		}
		_, err = cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: c.host, CurrentTime: now.Add(c.at),
			KeyUsages: []x509.ExtKeyUsage{use}})
		if c.refusal == "" {
			require.NoError(t, err, c.name)
		} else {
			require.ErrorContains(t, err, c.refusal, c.name)
		}
		if c.notAfter > 0 {
			require.Equal(t, now.Add(c.notAfter), cert.NotAfter)
		}
	}
}

// An authority that is bound to some domains cannot sign for others.
func TestNameConstraints(t *testing.T) {
	t.Parallel()
	now := time.Now()
	a, root, err := New(Root{CommonName: "Test CA", Only: []string{"consul", "localhost"}, Valid: Day}, now)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(root.Cert))
	for name, allowed := range map[string]bool{"server.dc1.consul": true, "localhost": true, "example.com": false} {
		p, err := a.Issue(Leaf{DNS: []string{name}, Valid: Day}, now)
		require.NoError(t, err)
		_, err = parse(t, p).Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now})
		require.Equal(t, allowed, err == nil, "%s: %v", name, err)
	}
}

// parameters is what `openssl ecparam -genkey` writes before a key.
const parameters = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"

func TestAuthoritiesThatCannotSign(t *testing.T) {
	t.Parallel()
	now := time.Now()
	a, root, err := New(Root{Valid: Day}, now)
	require.NoError(t, err)
	_, other, err := New(Root{Valid: Day}, now)
	require.NoError(t, err)
	leaf, err := a.Issue(Leaf{Valid: Day}, now)
	require.NoError(t, err)
	for _, c := range []struct {
		pair Pair
		want error
	}{
		{root, nil},
		{Pair{root.Cert, append([]byte(parameters), root.Key...)}, nil},
		{Pair{root.Cert, []byte(parameters)}, ErrNoPEM},
		{leaf, ErrNoCA},
		{Pair{root.Cert, other.Key}, ErrOtherKey},
		{Pair{root.Cert, []byte("x")}, ErrNoPEM},
		{Pair{[]byte("x"), root.Key}, ErrNoPEM},
	} {
		_, err := Load(c.pair)
		require.ErrorIs(t, err, c.want)
	}
	_, err = a.Issue(Leaf{Valid: Day}, now.Add(2*Day))
	require.ErrorIs(t, err, ErrOutlived)
	_, err = a.Issue(Leaf{Valid: time.Minute}, now)
	require.ErrorIs(t, err, errShort)
	_, _, err = New(Root{}, now)
	require.ErrorIs(t, err, ErrLifetime)
}

// A request proves that its sender has the key, and says nothing else that counts.
func TestRequests(t *testing.T) {
	t.Parallel()
	now := time.Now()
	a, _, err := New(Root{Valid: Day}, now)
	require.NoError(t, err)
	asked, err := Request(KeyKind{})
	require.NoError(t, err)
	cert, err := a.Sign(asked.Cert, Leaf{DNS: []string{"x"}, Client: true, Valid: Day}, now)
	require.NoError(t, err)
	require.Equal(t, []string{"x"}, parse(t, Pair{cert, asked.Key}).DNSNames)
	block, _ := pem.Decode(asked.Cert)
	block.Bytes[len(block.Bytes)-1]++ // a byte of the signature
	for _, bad := range [][]byte{nil, []byte("x"), cert, pem.EncodeToMemory(block)} {
		_, err := a.Sign(bad, Leaf{Valid: Day}, now)
		require.Error(t, err)
	}
}
