package envoy

import (
	"cmp"
	"maps"
	"slices"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// Closures are the problems of a sidecar or API gateway that loses listeners to a required extension, or to its own
// public listener. Unlike Check, it sees the registration and all entries together. Without a registration, pass only
// the kind and the names: the sidecar then calls whatever its extensions need.
func Closures(entries entry.Entries, s *catalog.NodeService, registered bool) []string {
	const custom = "envoy_public_listener_json"
	c := catalog.MergeCentralConfig(entries, s).Proxy.Config()
	all := make([]entry.EnvoyExtension, len(c.EnvoyExtensions))
	mayClose := c.Config[custom] != nil
	for i, fields := range c.EnvoyExtensions {
		mayClose = fill(fields, &all[i]) != nil || all[i].Required || mayClose
	}
	if !mayClose {
		return nil
	}
	p := trialProxy(s.Kind, s.Service)
	if g, ok := entries.Entry(catalog.KindAPIGateway, s.Service).(*entry.APIGateway); ok && s.Kind != catalog.KindProxy {
		p = trialAPI(g, trialRoute())
	}
	r := &p.Registration
	r.ID, r.Config = s.Service, c
	if d, ok := entries.Entry("proxy-defaults", "global").(*entry.ProxyDefaults); ok {
		for i := range d.EnvoyExtensions {
			r.GlobalExtensions = append(r.GlobalExtensions, len(s.Proxy.Config().EnvoyExtensions)+i)
		}
	}
	for _, u := range c.Upstreams {
		protocol, _ := u.Config["protocol"].(string)
		p.Upstreams = append(p.Upstreams, &state.Upstream{Upstream: u,
			Chain: trialChain(u.DestinationName, cmp.Or(protocol, "tcp"))})
	}
	if s.Kind != catalog.KindProxy {
		behind(p, "http", p.Consulted())
	} else if !registered || c.Mode == "transparent" {
		callsFor(p, all)
	}
	got, problems := Build(p)
	r.Config.EnvoyExtensions, r.Config.Config = nil, maps.Clone(c.Config)
	delete(r.Config.Config, custom)
	plain, usual := Build(p)
	if url := TypeURL(&listener.Listener{}); len(got[url]) >= len(plain[url]) {
		return nil
	}
	return slices.DeleteFunc(problems, func(text string) bool { return slices.Contains(usual, text) })
}
