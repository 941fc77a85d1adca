package decide

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
	"concord/internal/known"
)

// HTTP/2 can deliver a value with spaces at its ends, and services trim them.
func TestSpacesAroundAValue(t *testing.T) {
	t.Parallel()
	holds := func(c Condition, value string) bool {
		var ready tests
		require.NoError(t, ready.read(&Form{Headers: []Condition{c}}))
		return ready.headers[0].holds(&http.Request{Header: http.Header{"X-Role": {value}}})
	}
	deny, _ := conditions(entry.HeaderPermission{Name: "X-Role", Exact: "root"})
	_, allow := conditions(entry.HeaderPermission{Name: "X-Role", Prefix: "user"})
	for _, value := range []string{" root", "root\t", "user1, root "} {
		require.True(t, holds(deny, value), value)
		require.False(t, holds(allow, value), value)
	}
	require.True(t, holds(allow, "user1, user2 "))
}

// An allow must fit each line of a repeated header, because the service may read any of them.
func TestEveryLineOfAHeaderMustFit(t *testing.T) {
	t.Parallel()
	admits := func(prefix string, lines ...string) bool {
		_, allow := conditions(entry.HeaderPermission{Name: "X-Role", Prefix: prefix})
		var ready tests
		require.NoError(t, ready.read(&Form{Headers: []Condition{allow}}))
		return ready.headers[0].holds(&http.Request{Header: http.Header{"X-Role": lines}})
	}
	require.False(t, admits("user", "user1", "root"))
	require.True(t, admits("gäst", "gäst1", "gäst2"))
	require.False(t, admits("gäst", "root"))
	mixed := admits("gäst", "gäst1", "root")
	known.Bug(t, "repeated-header-passes", "Should be false", func(t require.TestingT) { require.False(t, mixed) })
}
