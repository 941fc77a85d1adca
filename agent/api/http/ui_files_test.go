package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/catalog"
)

// The files of a web UI are below its path, and nothing else of the machine is. The API stays where it is.
func TestOwnUI(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"secret": "hunter2", "ui/index.html": "first page", "ui/a/b.js": "program"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	s := New(Config{UI: true, UIDir: filepath.Join(dir, "ui"), UIPath: "/x/"}, &fake{}, hclog.NewNullLogger())
	for path, want := range map[string]struct {
		status int
		text   string // or the place of a redirection
	}{"/": {301, "/x/"}, "/x": {307, "/x/"}, "/x/": {200, "first page"}, "/x/a/b.js": {200, "program"},
		"/x/dc1/services": {200, "first page"}, "/x/a": {200, "first page"}, "/x/%2e%2e/secret": {400, "invalid URL path"},
		"/x/..%2fsecret": {400, "invalid URL path"}, "/ui/": {404, "Invalid URL path"}, "/v1/status/leader": {200,
			"127.0.0.1:8300"}} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		require.Equal(t, want.status, w.Code, path)
		require.Contains(t, w.Body.String()+w.Header().Get("Location"), want.text, path)
	}
}

// Without files of the operator, the UI is that of Concord.
func TestUIOfConcord(t *testing.T) {
	t.Parallel()
	s := New(Config{Config: endpoint.Config{Datacenter: "dc9"}, UI: true, UIPath: "/x/"}, &fake{}, hclog.NewNullLogger())
	for path, want := range map[string]string{"/x/": "dc9", "/x/app.js": "import"} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		require.Equal(t, 200, w.Code)
		require.Contains(t, w.Body.String(), want)
	}
}

func TestDisabledUISaysHowToEnableIt(t *testing.T) {
	t.Parallel()
	get := func(cfg Config, path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		New(cfg, &fake{}, hclog.NewNullLogger()).ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		return w
	}
	const hint = "set ui_config.enabled = true"
	off := Config{UIPath: "/ui/"}
	for path, status := range map[string]int{"/": 200, "/ui": 404, "/ui/": 404, "/ui/dc1/services": 404} {
		w := get(off, path)
		require.Equal(t, status, w.Code, path)
		require.Contains(t, w.Body.String(), hint, path)
	}
	require.NotContains(t, get(off, "/uix").Body.String(), hint)
	require.NotContains(t, get(Config{UI: true, UIPath: "/x/"}, "/ui/").Body.String(), hint)
}

// The UI reads metrics through the agent, but only where the operator allows it. The other server gets none of the
// client's secrets.
func TestMetricsProxy(t *testing.T) {
	t.Parallel()
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		require.Empty(t, r.Header.Get("X-Consul-Token")+r.Header.Get("Cookie")+r.Header.Get("Authorization"))
		fmt.Fprintf(w, "%s?%s %s", r.URL.Path, r.URL.RawQuery, r.Header.Get("X-Team"))
	}))
	defer metrics.Close()
	for _, c := range []struct {
		proxy  endpoint.MetricsProxy
		path   string
		status int
		want   string
		blind  error
	}{
		{endpoint.MetricsProxy{BaseURL: metrics.URL}, "/any", 403, "ACL not found", catalog.ErrNoToken},
		{endpoint.MetricsProxy{}, "/api/v1/query", 404, "Metrics proxy is not enabled", nil},
		{endpoint.MetricsProxy{BaseURL: metrics.URL + "/prom", Paths: []string{"/prom/api/v1/query"},
			Headers: []endpoint.Header{{Name: "X-Team", Value: "red"}}},
			"/api/v1/query?query=up", 200, "/prom/api/v1/query?query=up red", nil},
		{endpoint.MetricsProxy{BaseURL: metrics.URL + "/prom", Paths: []string{"/prom/api/v1/query"}}, "/api/v1/query/x", 403, "", nil},
		{endpoint.MetricsProxy{BaseURL: metrics.URL + "/prom", Paths: []string{"/prom/api/v1/query"}},
			"/api%2Fv1/query/%2e%2e/secret", 403, "", nil},
		{endpoint.MetricsProxy{BaseURL: metrics.URL}, "/any", 200, "/any? ", nil},
		{endpoint.MetricsProxy{BaseURL: metrics.URL}, "/any?query=up&token=secret&%74oken=secret&match[]=a&match[]=b", 200,
			"/any?match%5B%5D=a&match%5B%5D=b&query=up ", nil},
		{endpoint.MetricsProxy{BaseURL: "http://127.0.0.1:1"}, "/any", 502, "does not respond", nil},
	} {
		s := New(Config{Config: endpoint.Config{Metrics: c.proxy}}, &fake{blind: c.blind}, hclog.NewNullLogger())
		r, w := newRequest("GET", "/v1/internal/ui/metrics-proxy"+c.path)
		for _, name := range []string{"X-Consul-Token", "Cookie", "Authorization"} {
			r.Header.Set(name, "secret")
		}
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader("secret")), 6
		s.ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, c.path)
		require.Contains(t, w.Body.String(), c.want, c.path)
	}
}
