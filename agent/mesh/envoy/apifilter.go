package envoy

import (
	"errors"
	"fmt"

	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpauthz "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	extproc "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/agent/mesh/decide"
	"concord/catalog"
	"concord/catalog/entry"
)

var errNoExtension = errors.New("the gateway has no such extension: add it to its service-defaults, with the " +
	"ProxyType api-gateway")

// filtered are the routes for a rule, with what it says about servers outside. Its requests get nowhere if it asks for
// a server that the gateway does not have.
func (b *builder) filtered(r *decide.APIRule) []*route.Route {
	settings := map[string]*anypb.Any{}
	lacks := func(what, effect string) bool { // a route may be written before the extension
		return !b.strict && b.note(errNoExtension, "a rule of an http-route has %s%s", what, effect)
	}
	const closed = ", and its requests get 503"
	switch own := r.Filters.ExtAuthz; {
	case own != nil && own.Enabled:
		if len(b.argumentsOf(entry.ExtAuthzExtension)) == 0 && lacks("ExtAuthz", closed) {
			return unavailable(r)
		}
	case own != nil || !b.asksUsually():
		settings[authzFilter] = b.pack(&httpauthz.ExtAuthzPerRoute{
			Override: &httpauthz.ExtAuthzPerRoute_Disabled{Disabled: true}})
	}
	for _, f := range r.Filters.ExtProc {
		p, what := b.processorOf(f.StatPrefix), fmt.Sprintf("ExtProc for the StatPrefix %q", f.StatPrefix)
		own := &extproc.ExtProcPerRoute{Override: &extproc.ExtProcPerRoute_Disabled{Disabled: true}}
		switch {
		case p == nil && f.Mode == "disabled":
			lacks(what, "")
		case p == nil && lacks(what, closed):
			return unavailable(r)
		case p != nil && f.Mode != "disabled" && f.Overrides != nil:
			mode, err := p.mode(f.Overrides.Processing)
			if b.note(err, "a rule of an http-route has %s%s", what, closed) {
				return unavailable(r)
			}
			own.Override = &extproc.ExtProcPerRoute_Overrides{Overrides: &extproc.ExtProcOverrides{ProcessingMode: mode}}
		}
		settings[processorFilter(f.StatPrefix)] = b.pack(own)
	}
	routes := b.apiRoutes(r)
	for _, one := range routes {
		one.TypedPerFilterConfig = settings
	}
	return routes
}

// asksUsually tells whether the server of builtin/ext-authz decides where no rule says otherwise.
func (b *builder) asksUsually() bool {
	return b.API == nil || b.API.Entry == nil || b.API.Entry.ExtAuthz == nil || b.API.Entry.ExtAuthz.Enabled
}

// argumentsOf are those of the extensions of a name that an API gateway has.
func (b *builder) argumentsOf(name string) (all []map[string]any) {
	for _, fields := range b.Registration.Config.EnvoyExtensions {
		var x entry.EnvoyExtension
		var a common
		if fill(fields, &x) == nil && x.Name == name && fill(x.Arguments, &a) == nil &&
			a.ProxyType == catalog.KindAPIGateway {
			all = append(all, x.Arguments)
		}
	}
	return all
}

// processorOf is the processor of an API gateway that has a StatPrefix; nil: there is none.
func (b *builder) processorOf(prefix string) *processor {
	for _, arguments := range b.argumentsOf(entry.ExtProcExtension) {
		var a struct{ Config processor }
		if fill(arguments, &a) == nil && a.Config.StatPrefix == prefix {
			return &a.Config
		}
	}
	return nil
}
