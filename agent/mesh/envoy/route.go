package envoy

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	priorities "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

// routesOf is a resource with routes for some hosts.
func (b *builder) routesOf(name string, hosts ...*route.VirtualHost) *route.RouteConfiguration {
	for _, h := range hosts {
		h.Routes = confined(h.Routes)
	}
	c := &route.RouteConfiguration{Name: name, VirtualHosts: b.tidy(hosts)}
	if b.Mesh != nil && b.Mesh.ValidateClusters {
		c.ValidateClusters = wrapperspb.Bool(true)
	}
	return c
}

// confined puts a route before each one that rewrites a prefix. It refuses the paths that would leave the new prefix.
func confined(routes []*route.Route) (all []*route.Route) {
	for _, r := range routes {
		if prefix, to := r.Match.GetPrefix(), r.GetRoute().GetPrefixRewrite(); prefix != "" && decide.Confines(to) {
			m := proto.CloneOf(r.Match)
			m.Headers = append(m.Headers, headerForm(entry.HeaderPermission{Name: ":path",
				Regex: decide.Escaping(prefix, to)}))
			all = append(all, &route.Route{Match: m, Action: &route.Route_DirectResponse{
				DirectResponse: &route.DirectResponseAction{Status: 400, Body: inline(decide.ErrEscapes.Error() + "\n")}}})
		}
		all = append(all, r)
	}
	return all
}

// withOneSlash makes a route that replaces the prefix "/a" by "/" turn "/a/b" into "/b", and not into "//b".
func withOneSlash(r *route.Route) *route.Route {
	if a, prefix := r.GetRoute(), r.Match.GetPrefix(); a.GetPrefixRewrite() == "/" && prefix != "" {
		pattern := "^" + regexp.QuoteMeta(prefix) + "(/?)(.*)"
		if s := r.Match.CaseSensitive; s != nil && !s.Value {
			pattern = "(?i)" + pattern
		}
		a.PrefixRewrite, a.RegexRewrite = "", &matcher.RegexMatchAndSubstitute{
			Pattern: &matcher.RegexMatcher{Regex: pattern}, Substitution: `/\2`}
	}
	return r
}

// host routes requests for some domains as a chain says.
func (b *builder) host(name string, domains []string, c *entry.Chain) *route.VirtualHost {
	h := &route.VirtualHost{Name: name, Domains: domains}
	start := c.Nodes[c.StartNode]
	if start == nil {
		return h
	}
	if start.Type != "router" {
		h.Routes = []*route.Route{b.toNode(c, c.StartNode, nil, anyRequest())}
		return h
	}
	for _, r := range start.Routes {
		h.Routes = append(h.Routes,
			withOneSlash(b.toNode(c, r.NextNode, r.Definition.Destination, requestMatch(r.Definition.Match))))
	}
	return h
}

// toNode routes requests of a form to a splitter or resolver.
func (b *builder) toNode(c *entry.Chain, key string, d *entry.RouteDestination, m *route.RouteMatch) *route.Route {
	n := c.Nodes[key]
	a := &route.RouteAction{}
	out := &route.Route{Match: m, Action: &route.Route_Route{Route: a}}
	var resolvers []*entry.ChainResolver
	switch {
	case n == nil:
	case n.Resolver != nil:
		a.ClusterSpecifier = &route.RouteAction_Cluster{Cluster: clusterName(c, c.Targets[n.Resolver.Target])}
		resolvers = append(resolvers, n.Resolver)
	default:
		a.ClusterSpecifier = &route.RouteAction_WeightedClusters{WeightedClusters: shares(c, n)}
		for _, s := range n.Splits {
			if r := c.Nodes[s.NextNode]; r != nil && r.Resolver != nil {
				resolvers = append(resolvers, r.Resolver)
			}
		}
	}
	if n != nil {
		a.HashPolicy = hashes(n.LoadBalancer)
	}
	b.as(d, a, resolvers...)
	if d != nil {
		out.RequestHeadersToAdd, out.RequestHeadersToRemove = changes(d.RequestHeaders)
		out.ResponseHeadersToAdd, out.ResponseHeadersToRemove = changes(d.ResponseHeaders)
	}
	return out
}

// within gives a route its timeouts. For Envoy, 0 switches one off.
func within(a *route.RouteAction, t decide.Timeouts) {
	if t.Request != 0 {
		a.Timeout = durationpb.New(max(0, t.Request))
	}
	if t.Idle != 0 {
		a.IdleTimeout = durationpb.New(max(0, t.Idle))
	}
}

// as treats requests as the destination of a route says, which may be nil, and else as the resolvers behind it say.
// A retry goes to the next target of a failover.
func (b *builder) as(d *entry.RouteDestination, a *route.RouteAction, to ...*entry.ChainResolver) {
	if within(a, decide.RouteTimeouts(d, to...)); d == nil {
		return
	}
	a.PrefixRewrite = d.PrefixRewrite
	on := slices.Clone(d.RetryOn)
	if d.RetryOnConnectFailure {
		on = append(on, "connect-failure")
	}
	if len(d.RetryOnStatusCodes) > 0 {
		on = append(on, "retriable-status-codes")
	}
	if len(on) == 0 && d.NumRetries == 0 {
		return
	}
	a.RetryPolicy = &route.RetryPolicy{RetryOn: strings.Join(on, ","), RetriableStatusCodes: d.RetryOnStatusCodes}
	if d.NumRetries > 0 {
		a.RetryPolicy.NumRetries = wrapperspb.UInt32(d.NumRetries)
	}
	if slices.ContainsFunc(to, func(r *entry.ChainResolver) bool { return r.Failover != nil }) {
		a.RetryPolicy.RetryPriority = &route.RetryPolicy_RetryPriority{Name: "envoy.retry_priorities.previous_priorities",
			ConfigType: &route.RetryPolicy_RetryPriority_TypedConfig{
				TypedConfig: b.pack(&priorities.PreviousPrioritiesConfig{UpdateFrequency: 1})}}
	}
}

// shares divides requests as a splitter says, in hundredths of a percent.
func shares(c *entry.Chain, n *entry.ChainNode) *route.WeightedCluster {
	out := &route.WeightedCluster{}
	for _, s := range n.Splits {
		next := c.Nodes[s.NextNode]
		if next == nil || next.Resolver == nil {
			continue
		}
		w := &route.WeightedCluster_ClusterWeight{Name: clusterName(c, c.Targets[next.Resolver.Target]),
			Weight: wrapperspb.UInt32(uint32(math.Round(float64(s.Weight) * 100)))}
		if s.Definition != nil {
			w.RequestHeadersToAdd, w.RequestHeadersToRemove = changes(s.Definition.RequestHeaders)
			w.ResponseHeadersToAdd, w.ResponseHeadersToRemove = changes(s.Definition.ResponseHeaders)
		}
		out.Clusters = append(out.Clusters, w)
	}
	return out
}

// hashes are what Envoy looks at to send the same client to the same instance again.
func hashes(l *entry.LoadBalancer) (list []*route.RouteAction_HashPolicy) {
	if l == nil {
		return nil
	}
	for _, h := range l.HashPolicies {
		p := &route.RouteAction_HashPolicy{Terminal: h.Terminal}
		switch h.Field {
		case "header":
			p.PolicySpecifier = &route.RouteAction_HashPolicy_Header_{
				Header: &route.RouteAction_HashPolicy_Header{HeaderName: h.FieldValue}}
		case "cookie":
			cookie := &route.RouteAction_HashPolicy_Cookie{Name: h.FieldValue}
			if c := h.CookieConfig; c != nil {
				cookie.Path = c.Path
				if c.TTL != 0 || c.Session { // a session cookie has the time 0
					cookie.Ttl = durationpb.New(max(0, time.Duration(c.TTL)))
				}
			}
			p.PolicySpecifier = &route.RouteAction_HashPolicy_Cookie_{Cookie: cookie}
		case "query_parameter":
			p.PolicySpecifier = &route.RouteAction_HashPolicy_QueryParameter_{
				QueryParameter: &route.RouteAction_HashPolicy_QueryParameter{Name: h.FieldValue}}
		default:
			if !h.SourceIP {
				continue
			}
			p.PolicySpecifier = &route.RouteAction_HashPolicy_ConnectionProperties_{
				ConnectionProperties: &route.RouteAction_HashPolicy_ConnectionProperties{SourceIp: true}}
		}
		list = append(list, p)
	}
	return list
}

// requestMatch is the form of requests that a route is for. No match means all requests.
func requestMatch(m *entry.RouteMatch) *route.RouteMatch {
	if m == nil || m.HTTP == nil {
		return anyRequest()
	}
	h := m.HTTP
	out := &route.RouteMatch{}
	switch {
	case h.PathExact != "":
		out.PathSpecifier = &route.RouteMatch_Path{Path: h.PathExact}
	case h.PathRegex != "":
		out.PathSpecifier = &route.RouteMatch_SafeRegex{SafeRegex: regex(h.PathRegex)}
	default:
		out.PathSpecifier = &route.RouteMatch_Prefix{Prefix: cmp.Or(h.PathPrefix, "/")}
	}
	if h.CaseInsensitive {
		out.CaseSensitive = wrapperspb.Bool(false)
	}
	for _, want := range h.Header {
		out.Headers = append(out.Headers, headerForm(entry.HeaderPermission{Name: want.Name, Present: want.Present,
			Exact: want.Exact, Prefix: want.Prefix, Suffix: want.Suffix, Regex: want.Regex, Invert: want.Invert}))
	}
	if len(h.Methods) > 0 {
		out.Headers = append(out.Headers, methodForm(h.Methods))
	}
	for _, q := range h.QueryParam {
		p := &route.QueryParameterMatcher{Name: q.Name}
		switch {
		case q.Exact != "":
			p.QueryParameterMatchSpecifier = &route.QueryParameterMatcher_StringMatch{StringMatch: exactly(q.Exact)}
		case q.Regex != "":
			p.QueryParameterMatchSpecifier = &route.QueryParameterMatcher_StringMatch{StringMatch: matching(q.Regex)}
		default:
			p.QueryParameterMatchSpecifier = &route.QueryParameterMatcher_PresentMatch{PresentMatch: true}
		}
		out.QueryParameters = append(out.QueryParameters, p)
	}
	return out
}
