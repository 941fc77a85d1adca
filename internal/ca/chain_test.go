package ca

import (
	"crypto/x509"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// Services that only trust the first root go on to trust certificates after the authority got other roots, one after
// the other. Go's verifier and openssl agree.
func TestCrossSigning(t *testing.T) {
	t.Parallel()
	now := time.Now()
	cluster := &url.URL{Scheme: "spiffe", Host: "11111111-2222-3333-4444-555555555555.consul"}
	var first []byte
	var chain []byte // from the newest root to the first
	var signer *Authority
	for _, kind := range []KeyKind{{}, {RSA, 2048}, {EC, 384}, {}} {
		next, pair, err := New(Root{CommonName: "Consul CA", URI: cluster, Valid: 10 * Day, Key: kind}, now)
		require.NoError(t, err)
		if signer == nil {
			first = pair.Cert
		} else {
			cross, err := signer.CrossSign(pair.Cert, now)
			require.NoError(t, err)
			chain = append(cross, chain...)
		}
		signer = next
		own, err := Request(kind)
		require.NoError(t, err)
		leaf, err := signer.Sign(own.Cert, Leaf{DNS: []string{"web"}, Valid: time.Hour}, now)
		require.NoError(t, err)
		for _, root := range [][]byte{first, pair.Cert} {
			requireTrust(t, root, chain, leaf, true)
		}
		_, stranger, err := New(Root{CommonName: "Consul CA", URI: cluster, Valid: 10 * Day}, now)
		require.NoError(t, err)
		requireTrust(t, stranger.Cert, chain, leaf, false)
	}
}

// requireTrust verifies a certificate with Go, and with openssl if it is there.
func requireTrust(t *testing.T, root, chain, leaf []byte, trusted bool) {
	t.Helper()
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(root))
	between.AppendCertsFromPEM(chain)
	cert, err := Parse(leaf)
	require.NoError(t, err)
	_, err = cert.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
	require.Equal(t, trusted, err == nil, "%v", err)
	program := need.Optional(t, "openssl")
	if program == "" {
		return
	}
	dir := t.TempDir()
	args := []string{"verify", "-no-CApath"}
	for _, f := range []struct {
		flag string
		text []byte
	}{{"-CAfile", root}, {"-untrusted", append(chain, root...)}, {"", leaf}} {
		path := filepath.Join(dir, "cert"+f.flag)
		require.NoError(t, os.WriteFile(path, f.text, 0o600))
		if f.flag != "" {
			args = append(args, f.flag)
		}
		args = append(args, path)
	}
	out, err := exec.Command(program, args...).CombinedOutput()
	require.Equal(t, trusted, err == nil, "%s", out)
}

// The copy of an intermediate ends the chains of what that signs, and of nothing else that its issuer has signed.
func TestAnchor(t *testing.T) {
	t.Parallel()
	now := time.Now()
	company, root, err := New(Root{CommonName: "Company", Valid: Day}, now)
	require.NoError(t, err)
	below := func(kind KeyKind) (cert, leaf []byte) {
		own, err := Request(kind)
		require.NoError(t, err)
		cert, err = company.Delegate(own.Cert, "Mesh", Day, now)
		require.NoError(t, err)
		signer, err := Load(Pair{cert, own.Key})
		require.NoError(t, err)
		pair, err := signer.Issue(Leaf{DNS: []string{"web"}, Valid: time.Hour}, now)
		require.NoError(t, err)
		return cert, pair.Cert
	}
	sibling, stranger := below(KeyKind{})
	for _, kind := range []KeyKind{{}, {Type: RSA}} {
		cert, leaf := below(kind)
		anchor := Anchor(string(cert))
		require.Equal(t, anchor, Anchor(string(cert)))
		requireTrust(t, []byte(anchor), nil, leaf, true)
		requireTrust(t, []byte(anchor), append(sibling, root.Cert...), stranger, false)
	}
	for _, text := range []string{string(root.Cert), "", "no certificate"} {
		require.Equal(t, text, Anchor(text))
		require.Equal(t, text, First(text))
	}
}

// Another datacenter signs with an authority of its own, below that of the first.
func TestDelegation(t *testing.T) {
	t.Parallel()
	now := time.Now()
	top, root, err := New(Root{CommonName: "Consul CA", Valid: 10 * Day}, now)
	require.NoError(t, err)
	own, err := Request(KeyKind{})
	require.NoError(t, err)
	cert, err := top.Delegate(own.Cert, "Consul CA of dc2", 100*Day, now)
	require.NoError(t, err)
	parsed, err := Parse(cert)
	require.NoError(t, err)
	require.Equal(t, top.cert.NotAfter, parsed.NotAfter)
	second, err := Load(Pair{cert, own.Key})
	require.NoError(t, err)
	leaf, err := second.Issue(Leaf{DNS: []string{"web"}, Valid: time.Hour}, now)
	require.NoError(t, err)
	requireTrust(t, root.Cert, cert, leaf.Cert, true)
	requireTrust(t, root.Cert, nil, leaf.Cert, false)
}

func TestKindsOfKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind    KeyKind
		refusal string
	}{
		{KeyKind{}, ""},
		{KeyKind{Type: RSA}, ""},
		{KeyKind{Bits: 521}, ""},
		{KeyKind{EC, 100}, "EC key length must be one of (224, 256, 384, 521) bits"},
		{KeyKind{RSA, 1024}, "RSA key length must be 2048 or 4096 bits"},
		{KeyKind{Type: "zz"}, "private key type must be either 'ec' or 'rsa'"},
	} {
		_, pair, err := New(Root{Valid: Day, Key: c.kind}, time.Now())
		if c.refusal != "" {
			require.EqualError(t, err, c.refusal)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.kind.WithDefaults(), KindOf(parse(t, pair)))
		_, again, err := New(Root{Valid: Day, Given: pair.Key}, time.Now())
		require.NoError(t, err)
		require.Equal(t, pair.Key, again.Key)
	}
}

func TestHex(t *testing.T) {
	t.Parallel()
	require.Equal(t, "0a:ff:00", Hex([]byte{10, 255, 0}))
	require.Empty(t, Hex(nil))
}
