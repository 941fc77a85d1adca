package envoy

import (
	"bytes"
	"slices"
	"sync"

	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	jwt "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	httprbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	networkrbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"

	"concord/agent/mesh/state"
	"concord/agent/mesh/xds"
	"concord/catalog/entry"
)

// This file says what an Envoy gets in place of a resource that it rejects. See "Invalid configuration" in ../DESIGN.md.

// The parts that a stand-in can lack are the extensions, by their indexes, and these.
const (
	accessLogsPart = -1 - iota
	tracingPart
)

// maxStandIns bounds the builds for one state of a proxy. It suffices for all combinations of six optional parts.
const maxStandIns = 63

// variants are the resources of a proxy without some of its parts. Each is built when a stream first needs it.
type variants struct {
	// lean lack optional parts, the fewest first. So the first one that Envoy accepts has all parts that work.
	lean []func() xds.Snapshot
	// required lacks all optional parts, and bare lacks the required extensions too.
	required, bare func() xds.Snapshot
}

// AddStandIns gives stand-ins to the resources of a proxy's snapshot, before any stream has it.
func AddStandIns(all xds.Snapshot, p *state.Proxy) {
	shared := sync.OnceValue(func() *variants { return variantsOf(p) })
	for url, byName := range all {
		for _, r := range byName {
			r.StandIns = func(yield func(*xds.Resource) bool) { shared().standIns(url, r, yield) }
		}
	}
}

func variantsOf(p *state.Proxy) *variants {
	without := func(parts []int) func() xds.Snapshot {
		return sync.OnceValue(func() xds.Snapshot {
			b := &builder{Proxy: new(*p), out: Resources{}, omitted: parts}
			b.build()
			b.check()
			return Snapshot(b.out)
		})
	}
	optional, required := partsOf(p)
	v := &variants{required: without(optional), bare: without(slices.Concat(optional, required))}
	for queue := [][]int{nil}; len(queue) > 0; queue = queue[1:] {
		for _, part := range optional {
			if fewer := queue[0]; len(v.lean) < maxStandIns && (fewer == nil || part > fewer[len(fewer)-1]) {
				parts := append(slices.Clip(fewer), part)
				v.lean, queue = append(v.lean, without(parts)), append(queue, parts)
			}
		}
	}
	return v
}

// partsOf lists what a proxy has of the parts that a stand-in can lack.
func partsOf(p *state.Proxy) (optional, required []int) {
	c := &p.Registration.Config
	if c.AccessLogs.Enabled {
		optional = append(optional, accessLogsPart)
	}
	if c.Config["envoy_listener_tracing_json"] != nil {
		optional = append(optional, tracingPart)
	}
	for i, fields := range c.EnvoyExtensions {
		if x := (entry.EnvoyExtension{}); fill(fields, &x) != nil || x.Required {
			required = append(required, i)
		} else {
			optional = append(optional, i)
		}
	}
	return optional, required
}

// omitSettings switches off the omitted parts that are no extensions. The builder has its own copy of the proxy then.
func (b *builder) omitSettings() {
	if slices.Contains(b.omitted, accessLogsPart) {
		b.Registration.Config.AccessLogs = entry.AccessLogs{}
	}
	if slices.Contains(b.omitted, tracingPart) {
		b.settings.ListenerTracingJSON = ""
	}
}

// standIns yields those of a resource. If the resource restricts callers, the last one lets nobody in.
func (v *variants) standIns(url string, r *xds.Resource, yield func(*xds.Resource) bool) {
	for _, lean := range v.lean {
		if other := lean()[url][r.Name]; other != nil && !yield(other) {
			return
		}
	}
	switch {
	case url == xds.Listener && v.restricts(url, r):
		yield(nil)
	case url == xds.Route && v.restricts(url, r): // Envoy would ignore the removal of routes that a listener uses
		yield(encodeInto(xds.Snapshot{}, r.Name, &route.RouteConfiguration{Name: r.Name}))
	}
}

// ruleTypes are the types of the filters that enforce intentions and JWTs, and of their settings in routes.
var ruleTypes = []string{TypeURL(&networkrbac.RBAC{}), TypeURL(&httprbac.RBAC{}), TypeURL(&jwt.JwtAuthentication{}),
	TypeURL(&jwt.PerRouteConfig{})}

// restricts tells whether a resource has rules or a required extension, which its old version may lack.
func (v *variants) restricts(url string, r *xds.Resource) bool {
	if slices.ContainsFunc(ruleTypes, func(t string) bool { return bytes.Contains(r.Body, []byte(t)) }) {
		return true
	}
	with, without := v.required()[url][r.Name], v.bare()[url][r.Name]
	return with == nil || without == nil || with.Version != without.Version
}
