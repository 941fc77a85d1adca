package envoy

import (
	"errors"
	"slices"
	"strings"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkrbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/state"
)

// errRawPorts is about resources that operators wrote. They would lead to the default port.
var errRawPorts = errors.New("it does not support named ports, so it is skipped")

// namedPorts lets a public listener serve the named ports of the service, with the same rules as the default one.
func (b *builder) namedPorts(l *listener.Listener, http bool) {
	c, protocol := &b.Registration.Config, b.settings.protocol()
	if len(c.LocalServicePorts) == 0 {
		return
	}
	for _, p := range c.LocalServicePorts {
		app := localApp + "_" + strings.ToLower(p.Name)
		b.addLocal(b.serviceCluster(app, p.Port, protocol))
		one := b.publicChain(http, app)
		one.FilterChainMatch = &listener.FilterChainMatch{ApplicationProtocols: []string{state.PortProtocol(p.Name)}}
		locked := b.guards.has(one.TransportSocket.GetTypedConfig())
		if one.TransportSocket = b.offering(one.TransportSocket, state.PortProtocol(p.Name)); locked {
			b.guards.add(one.TransportSocket.GetTypedConfig())
		}
		if m, at := manager(one); m != nil && speaksHTTP2(protocol) {
			m.CodecType = hcm.HttpConnectionManager_HTTP2 // else Envoy takes any protocol but "h2" for HTTP/1
			one.Filters[at] = b.network(one.Filters[at].Name, m)
		}
		l.FilterChains = append(l.FilterChains, one)
	}
	unknown := chain(b.nowhere("unknown_port"))
	unknown.FilterChainMatch = &listener.FilterChainMatch{ApplicationProtocols: []string{state.AnyPort}}
	l.FilterChains = append(l.FilterChains, unknown)
	reads := b.readsNames()
	if open := int32(b.openPort()); open > 0 { // it would wait for clients that wait for the service
		reads.FilterDisabled = &listener.ListenerFilterChainMatchPredicate{
			Rule: &listener.ListenerFilterChainMatchPredicate_DestinationPortRange{
				DestinationPortRange: &types.Int32Range{Start: open, End: open + 1}}}
	}
	l.ListenerFilters = append(l.ListenerFilters, reads)
}

// offering is a socket with TLS that offers these protocols, and no others.
func (b *builder) offering(s *core.TransportSocket, protocols ...string) *core.TransportSocket {
	m, _ := s.GetTypedConfig().UnmarshalNew() // nil if it could not be encoded, and pack has noted that
	context, ok := m.(interface {
		proto.Message
		GetCommonTlsContext() *tls.CommonTlsContext
	})
	if !ok || context.GetCommonTlsContext() == nil {
		return s
	}
	context.GetCommonTlsContext().AlpnProtocols = protocols
	return b.socket(context)
}

// refusing has a filter chain close the connections to some ports.
func (b *builder) refusing(ports []int, c *listener.FilterChain) *listener.FilterChain {
	if len(ports) == 0 {
		return c
	}
	policy := &rbac.Policy{Principals: []*rbac.Principal{{Identifier: &rbac.Principal_Any{Any: true}}}}
	for _, port := range ports {
		policy.Permissions = append(policy.Permissions,
			&rbac.Permission{Rule: &rbac.Permission_DestinationPort{DestinationPort: uint32(port)}})
	}
	c.Filters = slices.Insert(c.Filters, 0, b.network("envoy.filters.network.rbac", &networkrbac.RBAC{
		StatPrefix: "port_without_name.",
		Rules:      &rbac.RBAC{Action: rbac.RBAC_DENY, Policies: map[string]*rbac.Policy{"named-ports": policy}}}))
	return c
}
