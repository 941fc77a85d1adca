package decide

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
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
	long := strings.Repeat("user", maxStates)
	for fitting, want := range map[string]entry.HeaderPermission{
		"user1": {Prefix: "user"}, "gäst1, gäst2": {Prefix: "gäst"}, "a,ä": {Exact: "a,ä"}, "aä": {Suffix: "ä"},
		"a, ä": {Contains: "ä"}, "ää": {Regex: "ä+"}, "\u0080": {Exact: "\u0080"}, long: {Exact: long},
		"abbbbbbbbb": {Regex: "[ab]*a[ab]{9}"},
	} {
		want.Name = "X-Role"
		_, allow := conditions(want)
		want.Invert = true
		deny, _ := conditions(want)
		var ready tests
		require.NoError(t, ready.read(&Form{Headers: []Condition{allow, deny}}))
		check := func(passes bool, lines ...string) {
			r := &http.Request{Header: http.Header{"X-Role": lines}}
			require.Equal(t, passes, ready.headers[0].holds(r), "allow: %q", lines)
			require.Equal(t, !passes, ready.headers[1].holds(r), "deny with Invert: %q", lines)
		}
		most := slices.Repeat([]string{fitting}, MaxLines)
		check(true, fitting)
		check(true, most...)
		check(false)
		for _, other := range []string{"root", "é", ""} {
			check(false, other)
			check(false, fitting, other)
			check(false, other, fitting)
			check(false, append(most, other)...)
		}
	}
}
