package envoy

import (
	"math/rand/v2"
	"strings"
	"testing"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// An API gateway finds the service for each request, and heeds the router and the splitter of that service.
func TestAPIGatewayRoutes(t *testing.T) { withBoth(t, apiGatewayRoutes) }

func apiGatewayRoutes(t *testing.T, v *live) {
	head := func(kind, name string) entry.Head { return entry.Head{Kind: kind, Name: name} }
	http := func(name string) entry.Entry {
		return &entry.ServiceDefaults{Head: head("service-defaults", name), Protocol: "http"}
	}
	e := entries{}
	for _, name := range []string{"stable", "canary", "shop", "cart", "old", "parts"} {
		e[[2]string{"service-defaults", name}] = http(name)
	}
	shop := &entry.ServiceRouter{Head: head("service-router", "shop"), Routes: []entry.Route{
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/self"}}},
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathPrefix: "/cart"}},
			Destination: &entry.RouteDestination{Service: "cart", PrefixRewrite: "/c"}},
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathExact: "/old", CaseInsensitive: true}},
			Destination: &entry.RouteDestination{Service: "old"}},
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{PathRegex: "/b/v[0-9]+/.*"}},
			Destination: &entry.RouteDestination{Service: "old"}},
		{Match: &entry.RouteMatch{HTTP: &entry.HTTPMatch{Header: []entry.HTTPHeader{{Name: "x-old", Present: true}}}},
			Destination: &entry.RouteDestination{Service: "old"}},
	}}
	e[[2]string{"service-router", "shop"}] = shop
	e[[2]string{"service-splitter", "parts"}] = &entry.ServiceSplitter{Head: head("service-splitter", "parts"),
		Splits: []entry.Split{{Weight: 50, Service: "old"}, {Weight: 50, Service: "cart"}}}
	g, at := v.proxy(catalog.KindAPIGateway, "front")
	for _, name := range []string{"stable", "canary", "cart", "old", "shop"} {
		g.Upstreams = append(g.Upstreams, v.service(name, e))
	}
	for i, name := range []string{"stable", "canary", "cart", "old", "shop"} { // now all sidecars are known
		g.Upstreams[i] = v.upstream(name, e)
	}
	g.Upstreams = append(g.Upstreams, v.upstream("parts", e))

	rule := func(m entry.HTTPRouteMatch, rewrite string, services ...any) entry.HTTPRule {
		r := entry.HTTPRule{Matches: []entry.HTTPRouteMatch{m}}
		if rewrite != "" {
			r.Filters.URLRewrite = &entry.URLRewrite{Path: rewrite}
		}
		for i := 0; i < len(services); i += 2 {
			r.Services = append(r.Services, entry.HTTPService{Name: services[i].(string), Weight: services[i+1].(int)})
		}
		return r
	}
	path := func(kind, value string) entry.HTTPRouteMatch {
		return entry.HTTPRouteMatch{Path: entry.PathMatch{Match: kind, Value: value}}
	}
	all := &entry.HTTPRoute{Rules: []entry.HTTPRule{
		rule(path("prefix", "/"), "", "stable", 1),
		rule(entry.HTTPRouteMatch{Headers: []entry.TextMatch{{Match: "exact", Name: "x-canary", Value: "1"}}}, "",
			"canary", 1),
		rule(entry.HTTPRouteMatch{Query: []entry.TextMatch{{Match: "present", Name: "canary"}}}, "", "canary", 1),
		rule(entry.HTTPRouteMatch{Method: "PUT"}, "", "canary", 1),
		rule(path("prefix", "/none"), "", "stable", 1, "canary", 0),
		rule(path("prefix", "/both"), "", "stable", 0, "canary", 0),
		rule(path("prefix", "/gone"), "", "unknown", 1),
		rule(path("prefix", "/a"), "/", "shop", 1),
		rule(path("prefix", "/b"), "", "shop", 1),
		rule(path("exact", "/one"), "/cart/1", "shop", 1),
		rule(path("regex", "/c[a-z]rt/.*"), "", "shop", 1),
		rule(path("regex", "/r[0-9]/.*"), "/cart/2", "shop", 1),
		rule(path("prefix", "/mixed"), "/", "parts", 2, "shop", 1, "stable", 1),
	}}
	g.API = &state.API{Entry: &entry.APIGateway{Listeners: []entry.APIListener{{Name: "l", Protocol: "http",
		Port: g.Registration.Port}}}, HTTPRoutes: map[string]*entry.HTTPRoute{"r": all},
		Bound: &entry.BoundAPIGateway{Listeners: []entry.BoundListener{{Name: "l",
			Routes: []entry.Reference{{Kind: "http-route", Name: "r"}}}}}}
	v.start()

	c := v.plain(at)
	for _, r := range []struct{ path, header, want string }{
		{"/x", "", "stable /x"},
		{"/x", "X-Canary: 1", "canary /x"},
		{"/x?canary", "", "canary /x?canary"},
		{"/none", "", "stable /none"},
		{"/a", "", "shop /"},
		{"/a/x", "", "shop /x"},
		{"/a/self/7", "", "shop /self/7"},
		{"/r7/x", "", "cart /c/2"},
		{"/a/cart/7", "", "cart /c/7"},
		{"/a/OLD", "", "old /OLD"},
		{"/A/old", "", "stable /A/old"},
		{"/a/x", "X-Old: 1", "old /x"},
		{"/a/b/v2/x", "", "old /b/v2/x"},
		{"/b/cart", "", "shop /b/cart"},
		{"/b/v2/x", "", "old /b/v2/x"},
		{"/one", "", "cart /c/1"},
		{"/cart/1", "", "cart /c/1"},
		{"/curt/1", "", "shop /curt/1"},
		{"/x/../a/./cart", "", "cart /c"},
	} {
		var headers []string
		if r.header != "" {
			headers = []string{r.header}
		}
		_, body := c.get(r.path, headers...)
		require.Equal(t, r.want, body, "%+v", r)
	}
	status, _ := c.get("/gone")
	require.Equal(t, 503, status)
	count := func(path string, requests int) map[string]int {
		n := map[string]int{}
		for range requests {
			_, body := c.get(path)
			name, _, _ := strings.Cut(body, " ")
			n[name]++
		}
		return n
	}
	require.Equal(t, map[string]int{"stable": 50}, count("/none", 50))
	status, _ = c.get("/both")
	require.Equal(t, 503, status)
	parts := count("/mixed/x", 200)
	for _, name := range []string{"old", "cart", "shop", "stable"} {
		require.InDelta(t, 50, parts[name], 35, "five times the standard deviation: %v", parts)
	}
}

// Who gets a small part of the requests divides them as its splitter says.
func TestSharesAreIndependent(t *testing.T) {
	t.Parallel()
	half := func(name string) *route.WeightedCluster_ClusterWeight {
		return &route.WeightedCluster_ClusterWeight{Name: name, Weight: wrapperspb.UInt32(5000)}
	}
	r := &route.Route{Match: &route.RouteMatch{}, Action: &route.Route_Route{Route: &route.RouteAction{
		ClusterSpecifier: &route.RouteAction_WeightedClusters{WeightedClusters: &route.WeightedCluster{
			Clusters: []*route.WeightedCluster_ClusterWeight{half("a"), half("b")}}}}}}
	share(r, 0.002)
	independent(r)
	clusters := r.GetRoute().GetWeightedClusters().Clusters
	sum, drawn, first := clusters[0].Weight.Value+clusters[1].Weight.Value, 0, 0
	numbers := rand.New(rand.NewPCG(1, 2))
	for range 1_000_000 {
		number := numbers.Uint64()
		if number%1e6 >= uint64(r.Match.RuntimeFraction.DefaultValue.Numerator) {
			continue
		}
		if drawn++; number%uint64(sum) < uint64(clusters[0].Weight.Value) {
			first++
		}
	}
	require.InDelta(t, 2000, drawn, 250)
	require.InDelta(t, 0.5, float64(first)/float64(drawn), 0.06)
}

// A listener that is to use TLS takes no requests in plain text when its certificate is gone.
func TestAPIGatewayWithoutItsCertificate(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/api-gateway.json")
	p.API.Entry.Listeners[0].TLS.Certificates = []entry.Reference{{Kind: "inline-certificate", Name: "gone"}}
	all, problems := Build(p)
	require.Empty(t, all[TypeURL(&listener.Listener{})])
	require.Len(t, problems, 1)
	require.Contains(t, problems[0], `the listener "l1" is skipped: none of its certificates exists`)
	require.NoError(t, Check(p.API.Entry), "an operator may write the gateway before its certificates")
}
