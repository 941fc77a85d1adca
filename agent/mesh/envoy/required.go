package envoy

import (
	"errors"
	"maps"
	"slices"
	"strings"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"concord/catalog"
	"concord/catalog/entry"
)

// This file decides when an extension has failed, and which listeners the failure of a required one closes.

// directions is a set of the directions of traffic.
type directions int

const (
	inward directions = 1 << iota
	outward
)

var errNoListener = errors.New("no listener matches it")

// directionOf is the one that an argument names. Extensions are inbound by default.
func directionOf(argument string) directions {
	if strings.EqualFold(argument, "outbound") {
		return outward
	}
	return inward
}

// declared is the direction that a listener states, if any.
func declared(l *listener.Listener) directions {
	switch l.TrafficDirection {
	case core.TrafficDirection_INBOUND:
		return inward
	case core.TrafficDirection_OUTBOUND:
		return outward
	}
	return 0
}

// carries tells whether a listener has traffic in one of some directions. One that an operator wrote need not state
// its direction, and must not escape a required extension for that.
func (b *builder) carries(m proto.Message, d directions) bool {
	switch b.origins[idOf(m)].role {
	case publicRole, exposedRole:
		return d&inward != 0
	case callingRole:
		return d&outward != 0
	}
	own := declared(m.(*listener.Listener))
	return own == 0 && d != 0 || own&d != 0
}

// decides tells whether an extension asks a server that may refuse requests.
func (x *extension) decides() bool {
	return x.Name == entry.ExtAuthzExtension || x.Name == entry.ExtProcExtension
}

// protects are the directions whose traffic may depend on an extension.
func (b *builder) protects(x *extension) directions {
	switch {
	case x.Name == overrideExtension && x.failedPatches != 0:
		return x.failedPatches
	case x.unreadable, x.Name == overrideExtension, extensions[x.Name] == nil && x.direction() == "",
		b.Ingress != nil && x.decides(): // Envoy calls these listeners outbound, but clients from outside come in there
		return inward | outward
	}
	return b.directionsFor(x)
}

// idle tells whether the proxy has no traffic that an extension is for, so that it cannot have failed. A gateway has
// one direction only, and its operator has to learn of an extension for the other.
func (b *builder) idle(x *extension) bool {
	if b.strict || x.Name == overrideExtension {
		return false
	}
	for _, m := range b.out[TypeURL(&listener.Listener{})] {
		exposed := b.origins[idOf(m)].role == exposedRole
		if b.Registration.Kind != catalog.KindProxy || !exposed && b.carries(m, b.protects(x)) {
			return false
		}
	}
	return true
}

// forOtherProtocol tells whether a script for requests has come to a proxy that has only connections, or the reverse. A
// listener of the script's protocol that the script did not reach is no such case.
func (b *builder) forOtherProtocol(x *extension, forRequests bool) bool {
	if !b.expectsAnyProtocol(x) || x.decides() {
		return false
	}
	fits := func(c *listener.FilterChain) bool { return hasRequests(c) == forRequests }
	some := false
	for _, m := range b.out[TypeURL(&listener.Listener{})] {
		if b.origins[idOf(m)].role == exposedRole || !b.carries(m, b.directionsFor(x)) {
			continue
		}
		if some = true; slices.ContainsFunc(chainsOf(m.(*listener.Listener)), fits) {
			return false
		}
	}
	return some
}

// expectsAnyProtocol tells whether the author of an extension cannot know the protocols that it meets: it is for all
// services, or for upstreams that come and go, or it selects upstreams by its Protocol. Otherwise the wrong protocol is
// a mistake, which must not let callers pass unchecked.
func (b *builder) expectsAnyProtocol(x *extension) bool {
	return x.global || b.Registration.Kind == catalog.KindProxy && b.directionsFor(x) == outward &&
		(b.Registration.Config.Mode == "transparent" || x.Name == wasmExtension)
}

func hasRequests(c *listener.FilterChain) bool {
	m, _ := manager(c)
	return m != nil
}

// shut removes the listeners that must not run without an extension, because it may be what keeps others out.
func (b *builder) shut(x *extension) {
	maps.DeleteFunc(b.out[TypeURL(&listener.Listener{})], func(_ string, m proto.Message) bool {
		return b.carries(m, b.protects(x))
	})
}
