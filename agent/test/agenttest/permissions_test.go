package agenttest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/routecalls"
)

// documentedRoute is a row of docs/api.md.
type documentedRoute struct {
	name    string
	pattern *regexp.Regexp
	literal int // the length of the path without its argument
	needs   []string
}

func documentedRoutes(t *testing.T) (all []documentedRoute) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/api.md")
	require.NoError(t, err)
	argument := regexp.MustCompile(`\{.*\}`)
	for _, row := range regexp.MustCompile("(?m)^\\| `([A-Z]+ /v1/.*?)` \\|.*\\|(.*)\\|$").FindAllSubmatch(text, -1) {
		name := string(row[1])
		all = append(all, documentedRoute{name: name, literal: len(argument.ReplaceAllString(name, "")),
			pattern: regexp.MustCompile(`^` + argument.ReplaceAllString(name, `[^? ]*`) + `($|[? ])`),
			needs:   strings.Fields(strings.ReplaceAll(string(row[2]), "`", ""))})
	}
	require.NotEmpty(t, all)
	slices.SortStableFunc(all, func(a, b documentedRoute) int { return b.literal - a.literal })
	return all
}

// routeOf finds the route of a call, and the permissions that the call gets.
func routeOf(t *testing.T, c routecalls.Call, all []documentedRoute) (name string, needs []string) {
	t.Helper()
	i := slices.IndexFunc(all, func(r documentedRoute) bool { return r.pattern.MatchString(c.Request) })
	require.GreaterOrEqual(t, i, 0, "docs/api.md has no route for %s", c.Request)
	if c.Only == "" {
		return all[i].name, all[i].needs
	}
	return all[i].name, strings.Fields(c.Only)
}

// Each route has a call, and its calls together use exactly the permissions that docs/api.md names.
func TestEveryDocumentedPermissionHasACall(t *testing.T) {
	t.Parallel()
	all, used := documentedRoutes(t), map[string][]string{}
	for _, c := range routecalls.All {
		name, needs := routeOf(t, c, all)
		used[name] = append(used[name], needs...)
	}
	for _, r := range all {
		needs, called := used[r.name]
		assert.True(t, called, "add a call of %s to routecalls.All", r.name)
		assert.ElementsMatch(t, r.needs, slices.Compact(slices.Sorted(slices.Values(needs))), r.name)
	}
}
