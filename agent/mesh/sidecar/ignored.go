package sidecar

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// ignoredKeys are the documented keys of a Config that the built-in proxy does not read, besides those for Envoy.
var ignoredKeys = []string{"balance_inbound_connections", "balance_outbound_connections", "xds_fetch_timeout_ms",
	"local_service_address", "upstreams"}

// heededKeys are the keys for Envoy that the built-in proxy reads too.
var heededKeys = []string{"envoy_gateway_bind_addresses", "envoy_gateway_bind_tagged_addresses",
	"envoy_gateway_no_default_bind", "envoy_server_header_name", "envoy_suppress_envoy_headers"}

// warnOfIgnored logs the settings that the proxy does not act on, whenever they are others than before.
func (p *Proxy) warnOfIgnored(s *state.Proxy) {
	now := strings.Join(ignored(s), ", ")
	if now != p.ignored && now != "" {
		p.log.Warn("some settings have no effect on the built-in proxy", "settings", now)
	}
	p.ignored = now
}

// ignored returns their names, sorted.
func ignored(s *state.Proxy) []string {
	set := map[string]bool{}
	note := func(is bool, name string) {
		if is {
			set[name] = true
		}
	}
	configs := []map[string]any{s.Registration.Config.Config}
	for _, u := range s.AllUpstreams() {
		configs = append(configs, u.Config)
		// A gateway reports a function itself, because it closes the route.
		note(s.Registration.Kind == catalog.KindProxy && u.Chain != nil &&
			slices.ContainsFunc(u.Chain.EnvoyExtensions, isFunction), "the AWS Lambda function of an upstream")
	}
	for _, config := range configs {
		for key := range config {
			heeded := slices.Contains(heededKeys, strings.Replace(key, "envoy_mesh_gateway_", "envoy_gateway_", 1))
			note(slices.Contains(ignoredKeys, key) || strings.HasPrefix(key, "envoy_") && !heeded, key)
		}
	}
	if g := s.MeshGateway; g != nil {
		note(configs[0]["connect_timeout_ms"] != nil, "connect_timeout_ms")
		for _, served := range g.Services {
			if r := served.Resolver; r != nil {
				note(r.ConnectTimeout != 0, "ConnectTimeout of a service-resolver")
				note(r.LoadBalancer != nil, "LoadBalancer of a service-resolver")
			}
		}
	} else {
		note(newNormalization(s).InsecureDisablePathNormalization, "InsecureDisablePathNormalization")
	}
	for _, provider := range s.JWTProviders {
		if keys := provider.JSONWebKeySet; keys != nil && keys.Remote != nil {
			cluster := cmp.Or(keys.Remote.JWKSCluster, &entry.JWKSCluster{})
			note(keys.Remote.FetchAsynchronously, "FetchAsynchronously of a jwt-provider")
			note(keys.Remote.RetryPolicy != nil, "RetryPolicy of a jwt-provider")
			note(cluster.DiscoveryType != "", "DiscoveryType of a jwt-provider")
			note(cluster.ConnectTimeout != 0, "ConnectTimeout of a jwt-provider")
		}
	}
	return slices.Sorted(maps.Keys(set))
}
