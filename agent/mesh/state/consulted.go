package state

import (
	"cmp"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// Consulted are the services that the extensions of a proxy call, or fetch their code from. They are upstreams of an
// API gateway and of a transparent sidecar, with or without instances. Other sidecars name them in their registration.
func (p *Proxy) Consulted() (names []string) {
	r := &p.Registration
	sidecar := r.Kind == catalog.KindProxy && r.Config.Mode == "transparent"
	if !sidecar && r.Kind != catalog.KindAPIGateway {
		return nil
	}
	for _, x := range r.Config.EnvoyExtensions {
		arguments := below(x, "arguments")
		if kind, _ := below(arguments, "proxytype").(string); cmp.Or(kind, catalog.KindProxy) != r.Kind {
			continue
		}
		// A sidecar skips an optional processor that it cannot reach. With a cluster for it, requests would fail instead.
		if sidecar && below(x, "name") == entry.ExtProcExtension && below(x, "required") != true {
			continue
		}
		for _, server := range []any{below(arguments, "config", "grpcservice", "target"),
			below(arguments, "config", "httpservice", "target"),
			below(arguments, "pluginconfig", "vmconfig", "code", "remote", "httpuri")} {
			if name, _ := below(server, "service", "name").(string); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// below is the value at the end of some keys, in any spelling; nil: there is none.
func below(v any, keys ...string) any {
	for _, wanted := range keys {
		fields, _ := v.(map[string]any)
		v = nil
		for key, inner := range fields {
			if spelling.Key(key) == spelling.Key(wanted) {
				v = inner
			}
		}
	}
	return v
}
