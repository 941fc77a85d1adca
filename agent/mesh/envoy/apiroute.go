package envoy

import (
	"slices"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

// apiHost routes the requests for a host.
func (b *builder) apiHost(h *decide.APIHost) *route.VirtualHost {
	out := &route.VirtualHost{Name: h.Name, Domains: slices.Clone(h.Domains)}
	for _, r := range h.Rules {
		out.Routes = append(out.Routes, b.filtered(&r)...)
	}
	return out
}

// routed tells whether a service needs routes of its own: for a router, a splitter, or the timeout of its resolver.
func routed(p *decide.APIPart) bool {
	n := p.Chain.Nodes[p.Chain.StartNode]
	return n == nil || n.Resolver == nil || n.Resolver.RequestTimeout > 0
}

// apiRoutes route the requests of a rule to its services, as their routers and splitters say.
func (b *builder) apiRoutes(r *decide.APIRule) (out []*route.Route) {
	parts, total := r.Parts(b.Proxy)
	if len(r.Services) > 0 && len(parts) == 0 { // no other rule may take the requests
		return unavailable(r)
	}
	if len(parts) > 1 && !slices.ContainsFunc(parts, routed) && !slices.ContainsFunc(parts, r.Overridden) {
		for _, r := range r.Unslashed() {
			out = append(out, b.divided(r, parts, total))
		}
		return out
	}
	upTo := 0.0
	for i, p := range parts {
		upTo += p.Weight
		ways, problems := r.Followed(p)
		b.noteAll(problems)
		for _, way := range ways {
			one := b.toNode(p.Chain, way.NextNode, way.Definition.Destination, requestMatch(way.Definition.Match))
			if len(parts) > 1 {
				independent(one)
			}
			if i < len(parts)-1 {
				share(one, upTo/total)
			}
			out = append(out, one)
		}
	}
	return out
}

// unavailable answers all requests of a rule with 503.
func unavailable(r *decide.APIRule) []*route.Route {
	return []*route.Route{{Match: requestMatch(r.Form()), Action: &route.Route_DirectResponse{
		DirectResponse: &route.DirectResponseAction{Status: 503}}}}
}

// share has a route take a part of the requests. Envoy draws one number for a request, and the routes before this one
// have taken the smaller numbers.
func share(r *route.Route, upTo float64) {
	r.Match.RuntimeFraction = &core.RuntimeFractionalPercent{DefaultValue: &types.FractionalPercent{
		Numerator: uint32(upTo * 1e6), Denominator: types.FractionalPercent_MILLION}}
}

// independent has the clusters of a route be chosen independently of the route. The same number chooses both, by what
// is left of it after a division. So the weights of the clusters get a sum without a common divisor with a million.
func independent(r *route.Route) {
	clusters := r.GetRoute().GetWeightedClusters().GetClusters()
	if len(clusters) == 0 {
		return
	}
	sum, most := uint32(0), clusters[0].Weight
	for _, c := range clusters {
		if sum += c.Weight.Value; c.Weight.Value > most.Value {
			most = c.Weight
		}
	}
	for ; sum%2 == 0 || sum%5 == 0; sum++ {
		most.Value++
	}
}

// divided routes the requests of a rule to several services without a router or splitter, which it treats alike.
func (b *builder) divided(r *decide.APIRule, parts []*decide.APIPart, total float64) *route.Route {
	const whole = 10000 // hundredths of a percent. What rounding leaves over goes to the first service.
	clusters, rest := &route.WeightedCluster{}, uint32(whole)
	var resolvers []*entry.ChainResolver
	for _, p := range parts {
		resolvers = append(resolvers, p.Chain.Nodes[p.Chain.StartNode].Resolver)
		part := uint32(p.Weight / total * whole)
		rest -= part
		w := &route.WeightedCluster_ClusterWeight{Weight: wrapperspb.UInt32(part),
			Name: clusterName(p.Chain, p.Chain.Targets[startTarget(p.Chain)])}
		w.RequestHeadersToAdd, w.RequestHeadersToRemove = changes(decide.Merged(p.Service.Filters.Headers, nil))
		w.ResponseHeadersToAdd, w.ResponseHeadersToRemove = changes(decide.Merged(p.Service.ResponseFilters.Headers, nil))
		clusters.Clusters = append(clusters.Clusters, w)
	}
	clusters.Clusters[0].Weight.Value += rest
	out, d := &route.Route{Match: requestMatch(r.Form())}, r.Treated(nil, nil)
	a := &route.RouteAction{ClusterSpecifier: &route.RouteAction_WeightedClusters{WeightedClusters: clusters}}
	b.as(d, a, resolvers...)
	out.Action = &route.Route_Route{Route: a}
	out.RequestHeadersToAdd, out.RequestHeadersToRemove = changes(d.RequestHeaders)
	out.ResponseHeadersToAdd, out.ResponseHeadersToRemove = changes(d.ResponseHeaders)
	return out
}
