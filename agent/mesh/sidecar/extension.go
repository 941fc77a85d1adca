package sidecar

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/text/decode"
)

var errGuarded = errors.New("the proxy accepts no connections in that direction, because only Envoy can run the extension")

// extension is what the built-in proxy has to know about one that only Envoy can run.
type extension struct {
	Name      string
	Required  bool
	Arguments struct {
		ProxyType, ListenerType, Listener string
		Config                            struct{ FailureModeAllow bool }
	}
}

func readExtension(fields map[string]any) (x extension, err error) {
	_, err = decode.Options{Weak: true, AnySpelling: true, Flat: true}.Into(&x, fields)
	return x, err
}

// directions tell which listeners an extension is for.
func (x *extension) directions() (inbound, outbound bool) {
	named := strings.ToLower(cmp.Or(x.Arguments.ListenerType, x.Arguments.Listener))
	return named != "outbound", named == "outbound" || named == "any" && x.Name == entry.ExtProcExtension
}

// withoutExtensions names the extensions that an Envoy would run as this sidecar. It closes and returns the listeners at
// which no request may pass unseen by the server of one, and fails if there are any.
func (p *Proxy) withoutExtensions(s *state.Proxy) (closed []address, err error) {
	for _, fields := range s.Registration.Config.EnvoyExtensions {
		x, unreadable := readExtension(fields)
		switch {
		case cmp.Or(x.Arguments.ProxyType, catalog.KindProxy) != catalog.KindProxy:
		case x.Name == entry.ExtAuthzExtension,
			x.Name == entry.ExtProcExtension && (unreadable != nil || x.Required || !x.Arguments.Config.FailureModeAllow):
			inbound, outbound := x.directions()
			if inbound || unreadable != nil {
				at := inboundAddresses(s)
				closed, err = append(closed, at...), errors.Join(err, x.refusal("inbound", at))
			}
			if outbound || unreadable != nil {
				at := outboundAddresses(s)
				closed, err = append(closed, at...), errors.Join(err, x.refusal("outbound", at))
			}
		default:
			p.log.Warn("an extension has no effect, because only Envoy can run it: use connect envoy",
				"extension", x.Name)
		}
	}
	for _, at := range closed { // even if the rest of the state cannot be used
		if p.listeners[at] != nil {
			p.retire(at)
		}
	}
	return closed, err
}

func without(wanted services, closed []address) services {
	for _, at := range closed {
		delete(wanted, at)
	}
	return wanted
}

// refusal says why the listeners of a direction are closed. Without any, the extension has not failed.
func (x *extension) refusal(direction string, closed []address) error {
	if len(closed) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w %s: remove it from EnvoyExtensions, or use connect envoy", direction, errGuarded, x.Name)
}

func inboundAddresses(s *state.Proxy) (all []address) {
	if at, ok := publicAddress(s); ok {
		all = append(all, at)
	}
	for i := range s.Registration.Config.Expose.Paths {
		all = append(all, exposedAddress(s, &s.Registration.Config.Expose.Paths[i]))
	}
	return all
}

func outboundAddresses(s *state.Proxy) []address {
	all := transparentAddresses(&s.Registration)
	for _, u := range s.AllUpstreams() {
		all = append(all, upstreamAddresses(&s.Registration, &u.Upstream)...)
	}
	return all
}

// extended names an extension that an Envoy would run as this gateway. It may be what keeps others out.
func extended(r *state.Registration) error {
	for _, fields := range r.Config.EnvoyExtensions {
		if x, err := readExtension(fields); err != nil || x.Arguments.ProxyType == r.Kind && x.meets(r.Kind) {
			return fmt.Errorf("the gateway accepts no connections, because only Envoy can run its extension %s: "+
				"remove it from EnvoyExtensions, or use connect envoy", x.Name)
		}
	}
	return nil
}

// meets tells whether a kind of gateway has listeners that an extension may be for. Those of ingress and API gateways
// are outbound, but they are also where requests come in for a server that decides about them.
func (x *extension) meets(kind string) bool {
	inbound, outbound := x.directions()
	switch x.Name {
	case entry.ExtAuthzExtension, entry.ExtProcExtension:
		return inbound || kind != catalog.KindTerminatingGateway
	case "builtin/lua", "builtin/wasm", "builtin/otel-access-logging":
		if kind == catalog.KindTerminatingGateway {
			return inbound
		}
		return outbound
	}
	return true
}
