package envoy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// The rewrite of a service counts before that of its rule, also beside other services and before a router.
func TestRewritesOfServices(t *testing.T) { withBoth(t, rewritesOfServices) }

func rewritesOfServices(t *testing.T, v *live) {
	e := entries{}
	for _, name := range []string{"a", "b", "routed"} {
		e[[2]string{"service-defaults", name}] = written(t, `{"Kind":"service-defaults","Name":"`+name+`","Protocol":"http"}`)
	}
	e[[2]string{"service-router", "routed"}] = written(t, `{"Kind":"service-router","Name":"routed","Routes":[`+
		`{"Match":{"HTTP":{"PathPrefix":"/public/b"}},"Destination":{"Service":"b"}}]}`)
	to := []*state.Upstream{v.service("a", e), v.service("b", e), v.service("routed", e)}
	rewrite := func(path string) string { return `"Filters":{"URLRewrite":{"Path":"` + path + `"}}` }
	service := func(name, path string) string { return `{"Name":"` + name + `",` + rewrite(path) + `}` }
	rule := func(prefix, services string) string {
		return `{"Matches":[{"Path":{"Match":"prefix","Value":"` + prefix + `"}}],"Services":[` + services + `],` +
			rewrite("/rule") + `}`
	}
	_, at := v.writtenGateway("front", to, gatewayText(`"Protocol":"http"`, ""),
		routeText("r", `"shop.example"`, rule("/", service("a", "/public/")), rule("/empty", service("a", "")),
			rule("/routed", service("routed", "/public/")), rule("/break", service("a", `/a\nb`)),
			rule("/two", service("a", "/public/")+`,{"Name":"b"}`)),
		routeText("s", `"SHOP.example"`, rule("/capitals", `{"Name":"b"}`)))
	v.start()

	c := v.plain(at)
	c.host = "shop.example"
	for path, want := range map[string]string{"/admin": "a /public/admin", "/empty/x": "a /rule/x",
		"/routed/x": "routed /public/x", "/routed/b": "b /public/b", "/capitals": "b /rule"} {
		_, body := c.get(path)
		require.Equal(t, want, body, path)
	}
	status, _ := c.get("/routed../admin")
	require.Equal(t, 400, status)
	seen := map[string]bool{}
	for range 60 {
		_, body := c.get("/two/x")
		seen[body] = true
	}
	require.Equal(t, map[string]bool{"a /public/x": true, "b /rule/x": true}, seen)
}

// Each service of a rule has its own timeouts, retries and headers.
func TestFiltersOfServices(t *testing.T) {
	t.Parallel()
	for _, own := range []string{`"TimeoutFilter":{"RequestTimeout":1000000000}`, `"RetryFilter":{"NumRetries":1}`,
		`"Headers":[{"Set":{"x-to":"a"}}]`} {
		r := written(t, routeText("r", "", `{"Services":[{"Name":"a","Filters":{`+own+`}},{"Name":"b"}],"Filters":{`+
			`"TimeoutFilter":{"RequestTimeout":2000000000,"IdleTimeout":3000000000},"RetryFilter":{"NumRetries":2},`+
			`"Headers":[{"Set":{"x-to":"all"}}]}}`)).(*entry.HTTPRoute)
		b := &builder{Proxy: trialAPI(trialListener(), r)}
		ports, problems := decide.APIPorts(b.Proxy)
		require.Empty(t, problems)
		routes := b.apiRoutes(&ports[0].Hosts[0].Rules[0])
		require.Len(t, routes, 2, own)
		var got [2][3]any
		for i, one := range routes {
			a := one.GetRoute()
			require.Equal(t, 3*time.Second, a.IdleTimeout.AsDuration())
			got[i] = [3]any{a.Timeout.AsDuration(), int(a.RetryPolicy.NumRetries.Value), one.RequestHeadersToAdd[0].Header.Value}
		}
		want := [2][3]any{{2 * time.Second, 2, "all"}, {2 * time.Second, 2, "all"}}
		switch f := r.Rules[0].Services[0].Filters; {
		case f.TimeoutFilter != nil:
			want[0][0] = time.Second
		case f.RetryFilter != nil:
			want[0][1] = 1
		default:
			want[0][2] = "a"
		}
		require.Equal(t, want, got, own)
	}
}

// The timeout of a resolver also holds if its service shares a rule with another one.
func TestResolverTimeoutsOfServices(t *testing.T) {
	t.Parallel()
	r := written(t, routeText("r", "", `{"Services":[{"Name":"a"},{"Name":"b"}]}`)).(*entry.HTTPRoute)
	b := &builder{Proxy: trialAPI(trialListener(), r)}
	c := b.UpstreamOf("a").Chain
	c.Nodes[c.StartNode].Resolver.RequestTimeout = time.Minute
	ports, _ := decide.APIPorts(b.Proxy)
	routes := b.apiRoutes(&ports[0].Hosts[0].Rules[0])
	require.Len(t, routes, 2)
	require.Equal(t, time.Minute, routes[0].GetRoute().Timeout.AsDuration())
	require.Nil(t, routes[1].GetRoute().Timeout)
}
