package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// MergeCentralConfig adds to a proxy or gateway what the configuration entries say about it. What the instance says
// itself wins, then the entry of its service, then that of all proxies.
func MergeCentralConfig(state entry.Entries, s *NodeService) *NodeService {
	if s.Kind == "" {
		return s
	}
	all, _ := state.Entry("proxy-defaults", "global").(*entry.ProxyDefaults)
	service, _ := state.Entry("service-defaults", cmp.Or(s.destination(), s.Service)).(*entry.ServiceDefaults)
	all, service = cmp.Or(all, &entry.ProxyDefaults{}), cmp.Or(service, &entry.ServiceDefaults{})
	c := s.Proxy.Config()
	m := merger{state: state, upstreams: cmp.Or(service.UpstreamConfig, &entry.Upstreams{}), gateway: c.MeshGateway.Mode}

	config := maps.Clone(all.Config)
	if config == nil {
		config = map[string]any{}
	}
	setNonZero(config, "protocol", service.Protocol)
	setNonZero(config, "balance_inbound_connections", service.BalanceInboundConnections)
	setNonZero(config, "max_inbound_connections", service.MaxInboundConnections)
	setNonZero(config, "local_connect_timeout_ms", service.LocalConnectTimeoutMs)
	setNonZero(config, "local_request_timeout_ms", service.LocalRequestTimeoutMs)
	setNonZero(config, "max_request_headers_kb", service.MaxRequestHeadersKB)
	maps.Copy(config, c.Config)
	c.Config = config

	c.Mode = cmp.Or(c.Mode, service.Mode, all.Mode)
	c.MutualTLSMode = cmp.Or(c.MutualTLSMode, service.MutualTLSMode, all.MutualTLSMode)
	c.MeshGateway.Mode = cmp.Or(c.MeshGateway.Mode, service.MeshGateway.Mode, all.MeshGateway.Mode)
	c.AccessLogs = cmp.Or(c.AccessLogs, all.AccessLogs)
	own, theirs, others := &c.TransparentProxy, service.TransparentProxy, all.TransparentProxy
	own.OutboundListenerPort = cmp.Or(own.OutboundListenerPort, theirs.OutboundListenerPort, others.OutboundListenerPort)
	own.DialedDirectly = own.DialedDirectly || theirs.DialedDirectly || others.DialedDirectly
	c.Expose.Checks = c.Expose.Checks || service.Expose.Checks || all.Expose.Checks
	for _, paths := range [][]ExposePath{service.Expose.Paths, all.Expose.Paths} {
		if !slices.ContainsFunc(c.Expose.Paths, func(p ExposePath) bool { return !p.ParsedFromCheck }) {
			c.Expose.Paths = slices.Concat(c.Expose.Paths, paths)
		}
	}
	for _, x := range slices.Concat(all.EnvoyExtensions, service.EnvoyExtensions) {
		c.EnvoyExtensions = append(c.EnvoyExtensions, asMap(x))
	}
	m.rest = c.MeshGateway.Mode
	c.Upstreams = m.merge(c.Upstreams, c.Mode == "transparent")
	merged := *s
	merged.Proxy = c.Proxy()
	return &merged
}

// setNonZero sets a value that is not zero.
func setNonZero[T comparable](config map[string]any, name string, value T) {
	var zero T
	if value != zero {
		config[name] = value
	}
}

// asMap is a value as JSON has it.
func asMap(v any) (fields map[string]any) {
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &fields)
	}
	if err != nil {
		return nil
	}
	return fields
}

// merger knows what a proxy's entries say about the services that it calls.
type merger struct {
	state         entry.Entries
	upstreams     *entry.Upstreams
	gateway, rest string // the modes that the proxy has itself, and that it has with its entries

	settings []*entry.UpstreamConfig // the defaults, and then the overrides
	places   map[string][]int        // in settings, by the folded name; those without a name are for all
}

// merge completes the upstreams of a proxy. A transparent one also calls others, so it gets those of the entries, and
// "*" for the rest.
func (m *merger) merge(list []Upstream, transparent bool) []Upstream {
	m.settings = append([]*entry.UpstreamConfig{m.upstreams.Defaults}, m.upstreams.Overrides...)
	m.places = map[string][]int{}
	for i, o := range m.settings {
		if o != nil {
			name := spelling.Fold(o.Name)
			m.places[name] = append(m.places[name], i)
		}
	}
	named := map[UpstreamKey]bool{}
	for i := range list {
		if u := &list[i]; u.DestinationType != "prepared_query" {
			named[u.Key("")] = true
			m.complete(u)
		}
	}
	if !transparent {
		return list
	}
	names := []string{}
	for _, o := range m.upstreams.Overrides {
		if o != nil && o.Peer == "" && !named[LocalUpstream(o.Name)] {
			names = append(names, o.Name)
		}
	}
	if !named[LocalUpstream(anyService)] { // an agent may have added it already
		names = append(names, anyService)
	}
	for _, name := range names {
		u := Upstream{DestinationName: name, DestinationNamespace: "default", DestinationPartition: "default",
			CentrallyConfigured: true}
		m.complete(&u)
		if u.MeshGateway.Mode != "" {
			u.Config["mesh_gateway"] = u.MeshGateway
		}
		if len(u.Config) > 0 {
			list = append(list, u)
		}
	}
	return list
}

func (m *merger) complete(u *Upstream) {
	config, gateway := map[string]any{}, ""
	if u.DestinationName != anyService {
		if protocol := entry.Protocol(m.state, u.DestinationName); protocol != "tcp" {
			config["protocol"] = protocol
		}
	}
	places := slices.Concat(m.places[""], m.places[spelling.Fold(u.DestinationName)])
	slices.Sort(places)
	for _, i := range places {
		o, defaults := m.settings[i], i == 0
		if o.Peer != u.DestinationPeer && (!defaults || o.Peer != "") { // defaults without a peer are for all upstreams
			continue
		}
		gateway = cmp.Or(o.MeshGateway.Mode, gateway)
		if !defaults || u.DestinationPeer == "" { // they say nothing about what a peer's service speaks
			setNonZero(config, "protocol", o.Protocol)
		}
		setNonZero(config, "connect_timeout_ms", o.ConnectTimeoutMs)
		setNonZero(config, "envoy_listener_json", o.EnvoyListenerJSON)
		setNonZero(config, "envoy_cluster_json", o.EnvoyClusterJSON)
		setNonZero(config, "balance_outbound_connections", o.BalanceOutboundConnections)
		setNonZero(config, "limits", o.Limits)
		setNonZero(config, "passive_health_check", o.PassiveHealthCheck)
	}
	maps.Copy(config, u.Config)
	u.Config = config
	u.MeshGateway.Mode = cmp.Or(u.MeshGateway.Mode, m.gateway, gateway, m.rest)
}
