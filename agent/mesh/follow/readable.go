package follow

import (
	"slices"

	"concord/catalog"
	"concord/catalog/entry"
)

// Entries of earlier releases, of archives and in routers can have regular expressions that no proxy can read. Envoy
// refuses its whole configuration for one of them, so proxies never get any.

// warn says what is wrong with an entry.
func (b *builder) warn(kind, name, effect string) {
	b.p.f.log.Warn("mesh: a config entry has a regular expression that proxies cannot compile: correct the entry",
		"kind", kind, "name", name, "until then", effect)
}

// strict replaces the permissions of an intention that proxies cannot read. The list is nobody else's.
func (b *builder) strict(i *catalog.Intention, all []*entry.Permission) {
	for n, p := range all {
		if all[n] = p.Strict(); all[n] != p {
			b.warn("service-intentions", i.Destination, "the permission denies all requests that match "+
				"its other conditions")
		}
	}
}

// readableRoutes leaves out the routes of a chain that proxies cannot read. The chain is nobody else's.
func (b *builder) readableRoutes(c *entry.Chain) {
	start := c.Nodes[c.StartNode]
	if start == nil {
		return
	}
	start.Routes = slices.DeleteFunc(start.Routes, func(r entry.ChainRoute) bool {
		if r.Definition == nil || entry.Readable(r.Definition.Match) {
			return false
		}
		b.warn("service-router", c.ServiceName, "no request matches that route")
		return true
	})
}

// readableLimits leaves out the paths that proxies cannot read. The usual limit holds for them.
func (b *builder) readableLimits(d *entry.ServiceDefaults) *entry.RateLimits {
	if d.RateLimits == nil || entry.Readable(d.RateLimits) {
		return d.RateLimits
	}
	b.warn("service-defaults", d.Name, "the service's default rate limit applies to that path")
	limits := *d.RateLimits
	limits.InstanceLevel.Routes = slices.DeleteFunc(slices.Clone(limits.InstanceLevel.Routes),
		func(r entry.RouteRateLimit) bool { return !entry.Readable(r) })
	return &limits
}

// readableRules leaves out the forms of requests that proxies cannot read, and rules that have no other.
func (b *builder) readableRules(r *entry.HTTPRoute) *entry.HTTPRoute {
	if entry.Readable(r) {
		return r
	}
	b.warn("http-route", r.Name, "no request matches that route")
	out := *r
	out.Rules = nil
	for _, rule := range r.Rules {
		if kept := slices.DeleteFunc(slices.Clone(rule.Matches), func(m entry.HTTPRouteMatch) bool {
			return !entry.Readable(m)
		}); len(kept) > 0 || len(rule.Matches) == 0 {
			rule.Matches = kept
			out.Rules = append(out.Rules, rule)
		}
	}
	return &out
}
