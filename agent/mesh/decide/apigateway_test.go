package decide

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

func TestAMatchGoesToTheRouteThatHasIt(t *testing.T) {
	t.Parallel()
	match := func(path string) entry.HTTPRouteMatch {
		return entry.HTTPRouteMatch{Path: entry.PathMatch{Match: "prefix", Value: path}}
	}
	g := &state.API{Entry: &entry.APIGateway{Listeners: []entry.APIListener{{Name: "l", Port: 80, Protocol: "http"}}},
		Bound: &entry.BoundAPIGateway{Served: map[string][]string{},
			Listeners: []entry.BoundListener{{Name: "l", Routes: []entry.Reference{{Name: "a"}, {Name: "z"}}}}},
		HTTPRoutes: map[string]*entry.HTTPRoute{}}
	for _, name := range []string{"a", "z"} {
		g.Bound.Served[name] = []string{entry.MatchKey(80, "Shop.example", match("/"+name))}
		g.HTTPRoutes[name] = &entry.HTTPRoute{Head: entry.Head{Name: name}, Hostnames: []string{"shop.example"},
			Rules: []entry.HTTPRule{{Matches: []entry.HTTPRouteMatch{match("/a"), match("/z")},
				Services: []entry.HTTPService{{Name: name}}}}}
	}
	gets := func(path string) string {
		ports, problems := APIPorts(&state.Proxy{Registration: state.Registration{Service: "g"}, API: g})
		require.Empty(t, problems)
		rules := ports[0].Hosts[0].Rules
		return rules[slices.IndexFunc(rules, func(r APIRule) bool { return r.match.Path.Value == path })].Services[0].Name
	}
	require.Equal(t, "a", gets("/a"))
	require.Equal(t, "z", gets("/z"))
	g.HTTPRoutes["z"].Rules[0].Matches = []entry.HTTPRouteMatch{match("/a")}
	require.Equal(t, "a", gets("/z"), "the leader has not yet seen that z gave it up")
}
