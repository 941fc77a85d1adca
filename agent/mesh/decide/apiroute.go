package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// APIPart is a service with its share of the requests of a rule.
type APIPart struct {
	*state.Upstream
	Service *entry.HTTPService
	Weight  float64
}

// Parts are the services that get requests of a rule, and the sum of their weights. One with the weight 0 gets none,
// unless it is the only one.
func (r *APIRule) Parts(g *state.Proxy) (parts []*APIPart, total float64) {
	for i := range r.Services {
		s := &r.Services[i]
		if u := g.UpstreamOf(s.Name); u != nil && (s.Weight > 0 || len(r.Services) == 1) {
			p := &APIPart{u, s, float64(max(1, s.Weight))}
			parts, total = append(parts, p), total+p.Weight
		}
	}
	return parts, total
}

// Followed are the routes for the requests of a rule that a service gets. They lead to nodes of its chain. problems say
// what is left out.
func (r *APIRule) Followed(p *APIPart) (out []entry.ChainRoute, problems []error) {
	for _, r := range r.of(p.Service).Unslashed() {
		routes, left := r.through(p)
		out, problems = append(out, routes...), append(problems, left...)
	}
	return out, problems
}

// lineBreaks are what Envoy refuses in a path, together with all other routes. No write checks those of a service.
var lineBreaks = strings.NewReplacer("\n", "%0A", "\r", "%0D", "\x00", "%00")

// of is the rule as it applies to one of its services, whose own filters count first. A rewrite without a path does not
// undo that of the rule, which may hide other paths.
func (r *APIRule) of(s *entry.HTTPService) *APIRule {
	rule, own := *r.HTTPRule, &s.Filters
	f := &rule.Filters
	if own.URLRewrite != nil && own.URLRewrite.Path != "" {
		f.URLRewrite = &entry.URLRewrite{Path: lineBreaks.Replace(own.URLRewrite.Path)}
	}
	f.RetryFilter = cmp.Or(own.RetryFilter, f.RetryFilter)
	if t := own.TimeoutFilter; t != nil {
		usual := cmp.Or(f.TimeoutFilter, t)
		f.TimeoutFilter = &entry.TimeoutFilter{RequestTimeout: cmp.Or(t.RequestTimeout, usual.RequestTimeout),
			IdleTimeout: cmp.Or(t.IdleTimeout, usual.IdleTimeout)}
	}
	return &APIRule{r.match, &rule}
}

// Overridden tells whether a service has filters that take the place of those of its rule.
func (r *APIRule) Overridden(p *APIPart) bool {
	f := &p.Service.Filters
	return f.URLRewrite != nil || f.RetryFilter != nil || f.TimeoutFilter != nil || overrides(f.Headers, r.Filters.Headers) ||
		overrides(p.Service.ResponseFilters.Headers, r.ResponseFilters.Headers)
}

// overrides tells whether a service gives a value to a header that its rule sets or removes.
func overrides(service, rule []entry.HTTPHeaderFilter) bool {
	own, usual := Merged(service, nil), Merged(rule, nil)
	given := slices.AppendSeq(slices.Collect(maps.Keys(own.Set)), maps.Keys(own.Add))
	return slices.ContainsFunc(slices.AppendSeq(usual.Remove, maps.Keys(usual.Set)), func(name string) bool {
		return slices.ContainsFunc(given, func(other string) bool { return strings.EqualFold(name, other) })
	})
}

// through follows a rule into the chain of a service.
func (r *APIRule) through(p *APIPart) (out []entry.ChainRoute, problems []error) {
	start := p.Chain.Nodes[p.Chain.StartNode]
	if start == nil || start.Type != "router" {
		return []entry.ChainRoute{{NextNode: p.Chain.StartNode,
			Definition: &entry.Route{Match: r.Form(), Destination: r.Treated(p.Service, nil)}}}, nil
	}
	for _, way := range start.Routes {
		d := r.Treated(p.Service, cmp.Or(way.Definition.Destination, &entry.RouteDestination{}))
		form, err := r.within(way.Definition, d)
		if err != nil {
			problems = append(problems, fmt.Errorf("a route of the service-router %q behind an API gateway: %w",
				p.DestinationName, err))
		} else if form != nil {
			out = append(out, entry.ChainRoute{NextNode: way.NextNode,
				Definition: &entry.Route{Match: &entry.RouteMatch{HTTP: form}, Destination: d}})
		}
	}
	return out, problems
}

// Treated says how the requests of a rule are Treated on their way to a service. What the rule says counts before what
// the router of the service does.
func (r *APIRule) Treated(s *entry.HTTPService, own *entry.RouteDestination) *entry.RouteDestination {
	d := *cmp.Or(own, &entry.RouteDestination{})
	f := &r.Filters
	if f.URLRewrite != nil && own == nil {
		d.PrefixRewrite = f.URLRewrite.Path
	}
	if t := f.TimeoutFilter; t != nil {
		d.RequestTimeout = cmp.Or(entry.Span(t.RequestTimeout), d.RequestTimeout)
		d.IdleTimeout = cmp.Or(entry.Span(t.IdleTimeout), d.IdleTimeout)
	}
	if t := f.RetryFilter; t != nil {
		d.NumRetries, d.RetryOn, d.RetryOnStatusCodes = t.NumRetries, t.RetryOn, t.RetryOnStatusCodes
		d.RetryOnConnectFailure = t.RetryOnConnectFailure
	}
	requests, responses := f.Headers, r.ResponseFilters.Headers
	if s != nil {
		requests, responses = slices.Concat(requests, s.Filters.Headers), slices.Concat(responses, s.ResponseFilters.Headers)
	}
	d.RequestHeaders, d.ResponseHeaders = Merged(requests, d.RequestHeaders), Merged(responses, d.ResponseHeaders)
	return &d
}

// Merged makes one change of headers out of several.
func Merged(filters []entry.HTTPHeaderFilter, last *entry.HeaderModifiers) *entry.HeaderModifiers {
	all := &entry.HeaderModifiers{Add: map[string]string{}, Set: map[string]string{}}
	if last != nil {
		filters = append(slices.Clone(filters), entry.HTTPHeaderFilter{Add: last.Add, Set: last.Set, Remove: last.Remove})
	}
	for _, f := range filters {
		maps.Copy(all.Add, f.Add)
		maps.Copy(all.Set, f.Set)
		all.Remove = append(all.Remove, f.Remove...)
	}
	return all
}
