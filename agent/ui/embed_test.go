package ui

import (
	"html"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func get(path string, header ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	Serve(w, r, "/ui/", Settings{Datacenter: "dc1", Dashboards: map[string]string{"load": "http://g/{{Service.Name}}"}})
	return w
}

// A browser gets each file with its type and the policy. It keeps them until they change.
func TestFiles(t *testing.T) {
	t.Parallel()
	for path, kind := range map[string]string{"/ui/": "text/html", "/ui/app.js": "text/javascript", "/ui/style.css": "text/css",
		"/ui/pages/kv.js": "text/javascript", "/ui/icon.svg": "image/svg+xml"} {
		w := get(path)
		require.Equal(t, 200, w.Code, path)
		require.Contains(t, w.Header().Get("Content-Type"), kind, path)
		require.Equal(t, policy, w.Header().Get("Content-Security-Policy"))
		require.Equal(t, http.StatusNotModified, get(path, "If-None-Match", w.Header().Get("ETag")).Code, path)
	}
	_, rest, _ := strings.Cut(get("/ui/").Body.String(), `name="settings" content="`)
	settings, _, _ := strings.Cut(rest, `">`)
	require.JSONEq(t, `{"path": "/ui/", "datacenter": "dc1", "acls": false, "metrics": false,
		"dashboards": {"load": "http://g/{{Service.Name}}"}}`, html.UnescapeString(settings))
}

// Addresses of Consul's UI lead to the same thing here.
func TestAddressesOfConsul(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{
		"dc1/services":                        "dc1/services",
		"dc1/services/web/instances":          "dc1/services/web",
		"dc1/nodes/n1/health-checks":          "dc1/nodes/n1",
		"dc1/kv/a/b%20c/edit":                 "dc1/kv/a/b%20c",
		"dc1/acls/tokens":                     "dc1/access",
		"dc1":                                 "dc1",
		"dc1/services/%3Cscript%3E/instances": "dc1/services/%3Cscript%3E",
	} {
		w := get("/ui/" + path)
		require.Equal(t, http.StatusFound, w.Code, path)
		require.Equal(t, "/ui/#/"+want, w.Header().Get("Location"), path)
	}
}

// The whole UI is small, so that it is there at once. Its lines are as short as those of the rest.
func TestSize(t *testing.T) {
	t.Parallel()
	size := 0
	require.NoError(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(name)
		size += len(text)
		for i, line := range strings.Split(string(text), "\n") {
			if path.Ext(name) == ".js" && len(line) > 120 {
				t.Errorf("ui/%s:%d is longer than 120 columns: npx prettier --print-width 120 --arrow-parens avoid --write ui", name, i+1)
			}
		}
		return err
	}))
	require.Less(t, size, 296<<10)
}
