package sidecar

import (
	"cmp"
	"errors"
	"fmt"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/decode"
	"concord/mesh/state"
)

var errGuarded = errors.New("the proxy accepts no connections, because only Envoy can run its extension")

// withoutExtensions names the extensions that an Envoy would run as this sidecar. It fails if no request may pass
// unseen by the server of one.
func (p *Proxy) withoutExtensions(r *state.Registration) error {
	for _, fields := range r.Config.EnvoyExtensions {
		var x struct {
			Name      string
			Required  bool
			Arguments struct {
				ProxyType string
				Config    struct{ FailureModeAllow bool }
			}
		}
		_, err := decode.Options{Weak: true, AnySpelling: true, Flat: true}.Into(&x, fields)
		switch {
		case cmp.Or(x.Arguments.ProxyType, catalog.KindProxy) != catalog.KindProxy:
		case x.Name == entry.ExtAuthzExtension,
			x.Name == entry.ExtProcExtension && (err != nil || x.Required || !x.Arguments.Config.FailureModeAllow):
			return fmt.Errorf("%w %s: remove it from EnvoyExtensions, or use connect envoy", errGuarded, x.Name)
		default:
			p.log.Warn("an extension has no effect, because only Envoy can run it: use connect envoy",
				"extension", x.Name)
		}
	}
	return nil
}
