package sidecar

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// A request passes nine permissions before the one that allows it.
func BenchmarkPermissions(b *testing.B) {
	w := newWorld(b, domain)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok") }))
	defer app.Close()
	s := w.sidecar("api", strings.TrimPrefix(app.URL, "http://"), "http")
	from := entry.Source{Name: "web"}
	for i := range 10 {
		h := &entry.HTTPPermission{PathPrefix: fmt.Sprintf("/v%d/items/", i), Methods: []string{"GET", "POST"}}
		switch i {
		case 3:
			h = &entry.HTTPPermission{PathExact: "/admin"}
		case 5:
			h = &entry.HTTPPermission{PathRegex: "/v[0-9]+/users/[^/]+"}
		case 7:
			h.PathPrefix, h.Header = "", []entry.HeaderPermission{{Name: "X-Debug", Present: true}}
		case 9:
			h.Header = []entry.HeaderPermission{{Name: "X-Role", Exact: "reader"}}
		}
		from.Permissions = append(from.Permissions, &entry.Permission{Action: []string{"deny", "allow"}[i%2], HTTP: h})
	}
	s.Access = state.Access{Intentions: []state.Intention{{Source: from}}}
	p := New(nil)
	defer p.Stop(0)
	require.NoError(b, p.Set(s))
	leaf := w.leaf("web")
	cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	require.NoError(b, err)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{cert},
		InsecureSkipVerify: true}}}
	r, err := http.NewRequest(http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/v9/items/12345", s.Registration.Port), nil)
	require.NoError(b, err)
	r.Header.Set("X-Role", "reader")
	for b.Loop() {
		res, err := client.Do(r)
		require.NoError(b, err)
		_, err = io.Copy(io.Discard, res.Body)
		require.NoError(b, err)
		res.Body.Close()
		if res.StatusCode != http.StatusOK {
			b.Fatal(res.Status)
		}
	}
}
