package sidecar

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// The mesh entry says how the proxy reads requests, before intentions look at them.
func TestNormalization(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %s", r.URL.EscapedPath(), r.Header.Get("X_Role"))
	}), "http")
	api.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Precedence: 9,
		Permissions: []*entry.Permission{{Action: "deny", HTTP: &entry.HTTPPermission{PathPrefix: "/admin"}}}}}}
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(web)
	type rules = entry.RequestNormalization
	for _, c := range []struct {
		rules      rules
		path, want string
	}{
		{rules{}, "/a//b%2fc", "200 /a//b%2fc admin"},
		{rules{HeadersWithUnderscoresAction: "DROP_HEADER"}, "/", "200 / "},
		{rules{HeadersWithUnderscoresAction: "REJECT_REQUEST"}, "/", "400"},
		{rules{MergeSlashes: true}, "/a//b%2fc", "200 /a/b%2fc admin"},
		{rules{PathWithEscapedSlashesAction: "KEEP_UNCHANGED"}, "/b%2fc", "200 /b%2fc admin"},
		{rules{PathWithEscapedSlashesAction: "REJECT_REQUEST"}, "/b%5Cc", "400"},
		{rules{PathWithEscapedSlashesAction: "UNESCAPE_AND_FORWARD"}, "/b%2Fc%20d", "200 /b/c%20d admin"},
		{rules{PathWithEscapedSlashesAction: "UNESCAPE_AND_FORWARD"}, "/x%2f..%2fadmin", "403"},
		{rules{PathWithEscapedSlashesAction: "UNESCAPE_AND_REDIRECT"}, "/%2fhost/b?q=1", "307 /host/b?q=1"},
	} {
		next := *api
		next.Mesh = &entry.Mesh{HTTP: &entry.MeshHTTP{Incoming: &entry.IncomingHTTP{RequestNormalization: &c.rules}}}
		require.NoError(t, callee.Set(&next))
		req, err := http.NewRequest("GET", "http://"+at+c.path, nil)
		require.NoError(t, err)
		req.Header["X_Role"] = []string{"admin"}
		res, err := client("http").Transport.RoundTrip(req)
		require.NoError(t, err)
		text, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		res.Body.Close()
		got := fmt.Sprint(res.StatusCode)
		switch res.StatusCode {
		case http.StatusOK:
			got += " " + string(text)
		case http.StatusTemporaryRedirect:
			got += " " + res.Header.Get("Location")
		}
		require.Equal(t, c.want, got, "%+v", c)
	}
}

// A client lists headers in "Connection" that the next proxy drops. So an intention must not let a request in for a
// header that the service never gets.
func TestListedHeaders(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		listed, want []string
		left         []string
	}{
		{nil, nil, []string{"Te", "Upgrade", "X-Role"}},
		{[]string{"x-role"}, nil, []string{"Te", "Upgrade"}},
		{[]string{"close, TE", "upgrade ,X-Role"}, []string{"Upgrade"}, []string{"Connection", "Te", "Upgrade"}},
	} {
		h := http.Header{"Te": {"trailers"}, "X-Role": {"admin"}, "Upgrade": {"websocket"}}
		if c.listed != nil {
			h["Connection"] = c.listed
		}
		unlist(h)
		require.Equal(t, c.want, h["Connection"])
		require.Equal(t, c.left, slices.Sorted(maps.Keys(h)))
	}
}
