package judges

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
	"concord/internal/ca"
)

// A program that can pose as the web server with the keys of a provider can make tokens. So the certificate has to be
// for the name of that server, and below an authority that the entry or the machine trusts.
func TestKeysOverTLS(t *testing.T) {
	t.Parallel()
	h := newHall(t)
	authority, root, err := ca.New(ca.Root{CommonName: "web", Valid: 2 * ca.Day}, time.Now())
	require.NoError(t, err)
	other, _, err := ca.New(ca.Root{CommonName: "web", Valid: 2 * ca.Day}, time.Now())
	require.NoError(t, err)
	set, err := base64.StdEncoding.DecodeString(keySet("k1").Local.JWKS)
	require.NoError(t, err)
	server := func(by *ca.Authority, name string) *httptest.Server {
		leaf := ca.Leaf{DNS: []string{name}, Server: true, Valid: ca.Day}
		if ip, err := netip.ParseAddr(name); err == nil {
			leaf.DNS, leaf.IPs = nil, []netip.Addr{ip}
		}
		pair, err := by.Issue(leaf, time.Now())
		require.NoError(t, err)
		cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
		require.NoError(t, err)
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(set) }))
		s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	h.authorities = filepath.Join(h.dir, "authorities")
	require.NoError(t, os.WriteFile(h.authorities, root.Cert, 0o600))
	trusted := &entry.JWKSTLSCertificates{TrustedCA: &entry.TrustedCA{InlineString: string(root.Cert)}}
	empty := &entry.JWKSTLSCertificates{TrustedCA: &entry.TrustedCA{}}
	instance := &entry.JWKSTLSCertificates{CaCertificateProviderInstance: &entry.CertificateProvider{InstanceName: "a"}}
	cases := []struct {
		what, host string
		at         *httptest.Server
		trust      *entry.JWKSTLSCertificates
		works      bool
	}{
		{"an authority in the entry", "localhost", server(authority, "localhost"), trusted, true},
		{"an address", "127.0.0.1", server(authority, "127.0.0.1"), trusted, true},
		{"another name", "localhost", server(authority, "evil.example"), trusted, false},
		{"another address", "127.0.0.1", server(authority, "127.0.0.2"), trusted, false},
		{"another authority", "localhost", server(other, "localhost"), trusted, false},
		{"an authority of the machine", "localhost", server(authority, "localhost"), nil, true},
		{"no authority of the machine", "localhost", server(other, "localhost"), nil, false},
		{"no authority", "localhost", server(authority, "localhost"), empty, false},
		{"an authority that Envoy has to know", "localhost", server(authority, "localhost"), instance, false},
	}
	var drawn []*law
	for i, c := range cases {
		name := fmt.Sprint("keys", i)
		keys := &entry.JSONWebKeySet{Remote: &entry.RemoteJWKS{URI: strings.Replace(c.at.URL, "127.0.0.1", c.host, 1),
			JWKSCluster: &entry.JWKSCluster{TLSCertificates: c.trust}}}
		drawn = append(drawn, &law{Protocol: "http", Open: true,
			Providers: []*entry.JWTProvider{{Head: entry.Head{Kind: "jwt-provider", Name: name}, JSONWebKeySet: keys}},
			Intentions: &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "api"},
				JWT:     &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: name}}},
				Sources: []*entry.Source{{Name: "web", Action: "allow"}}}})
	}
	list, err := h.open(drawn...)
	require.NoError(t, err)
	require.Len(t, list, len(cases))
	r := &request{Method: "GET", Target: "/", Tokens: []token{{Header: "Authorization", Prefix: "Bearer ", Key: "k1"}}}
	for i, c := range cases {
		for judge, at := range list[i].places {
			if judge == "proxy" && c.trust == nil && c.works {
				continue // it trusts those of this machine
			}
			l := &line{at: at, tls: h.callers["web"].config}
			require.Equal(t, c.works, strings.HasPrefix(l.ask(r.text(h.sign)), reached), "%s: %s", judge, c.what)
			l.close()
		}
		list[i].stop()
	}
}
