package decide

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// A rewrite may hide other paths, so it applies even if it is no valid path itself.
func TestRewriteWithAStrayPercentSign(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{"/100%/": "/100%25/admin", "/a%20b%z/": "/a%20b%25z/admin", "/%": "/%25admin"} {
		r := httptest.NewRequest(http.MethodGet, "/admin", nil)
		(&Way{Route: &entry.RouteDestination{PrefixRewrite: prefix}, rest: "admin"}).Rewrite(r)
		require.Equal(t, want, r.URL.EscapedPath())
	}
}
