package admission

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCertificateFollowsTheSubject(t *testing.T) {
	t.Parallel()
	found := func(t *testing.T) Folder {
		cfg := newCrew(t, 1).config(0)
		require.NoError(t, Enter(t.Context(), cfg))
		return cfg.Folder
	}
	other := found(t)
	take := func(f Folder, names ...string) (err error) {
		for _, name := range names {
			text, _ := os.ReadFile(other.file(name))
			err = os.WriteFile(f.file(name), text, 0o600)
		}
		return err
	}
	for name, test := range map[string]struct {
		change   func(Folder, *Subject) error
		names    []string
		keepsKey bool
	}{
		"address": {func(_ Folder, s *Subject) error {
			s.Addresses = []netip.Addr{{}, netip.IPv4Unspecified(), netip.MustParseAddr("fe80::1%eth0")}
			return nil
		}, []string{"fe80::1"}, true},
		"node":                {func(_ Folder, s *Subject) error { s.Node = "new"; return nil }, []string{"new.server.dc1.consul"}, true},
		"domain":              {func(_ Folder, s *Subject) error { s.Domain = "corp."; return nil }, []string{"server.dc1.corp"}, true},
		"lost certificate":    {func(f Folder, _ *Subject) error { return os.Remove(f.Certificate()) }, nil, false},
		"lost key":            {func(f Folder, _ *Subject) error { return os.Remove(f.Key()) }, nil, false},
		"crash after the key": {func(f Folder, _ *Subject) error { return take(f, "server-key.pem") }, nil, false},
		"another CA":          {func(f Folder, _ *Subject) error { return take(f, "server.pem", "server-key.pem") }, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			f, s := found(t), Subject{Node: "s0", Datacenter: "dc1", Domain: "consul"}
			issues := func() bool {
				issued, err := f.Certify(s)
				require.NoError(t, err)
				return issued
			}
			require.False(t, issues())
			require.NoError(t, test.change(f, &s))
			before, _ := os.ReadFile(f.Key())
			require.True(t, issues())
			require.False(t, issues())
			after, _ := os.ReadFile(f.Key())
			require.Equal(t, test.keepsKey, string(before) == string(after))

			pair, err := tls.LoadX509KeyPair(f.Certificate(), f.Key())
			require.NoError(t, err)
			m, err := f.Member()
			require.NoError(t, err)
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM([]byte(m.Authority))
			for _, name := range append(test.names, "server.dc1."+strings.TrimSuffix(s.Domain, ".")) {
				_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name})
				require.NoError(t, err)
			}
		})
	}
}
