package envoy

import (
	"errors"
	"slices"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httprbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkrbac "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	snicluster "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_cluster/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
)

// Services are behind listeners that want a certificate of the mesh, and ask the intentions. Operators write such
// listeners, and extensions change them. So each one is looked at when it is complete, and one with a gap is left out.

const httpRules = "envoy.filters.http.rbac"

// guards keep others out.
type guards struct {
	listeners []string        // the names of those that need guards
	made      map[string]bool // sockets and rules as they are encoded
}

func (g *guards) add(part *anypb.Any) {
	if g.made == nil {
		g.made = map[string]bool{}
	}
	g.made[string(part.GetValue())] = true
}

func (g *guards) has(part *anypb.Any) bool { return part != nil && g.made[string(part.Value)] }

// addGuarded adds a listener that needs guards.
func (b *builder) addGuarded(l *listener.Listener) {
	b.guards.listeners = append(b.guards.listeners, l.Name)
	b.add(l)
}

// lock lets in who has a certificate of the mesh. Without one of its own, or without roots, nobody can tell.
func (b *builder) lock(leaf *authority.Leaf, protocol string, a *state.Access) *core.TransportSocket {
	s := b.inbound(leaf, protocol, a)
	if leaf != nil && len(b.Roots) > 0 {
		b.guards.add(s.GetTypedConfig())
	}
	return s
}

// connections decides which services may connect.
func (b *builder) connections(a state.Access) *listener.Filter {
	rules, _ := b.rules(a, false)
	f := b.network("envoy.filters.network.rbac", &networkrbac.RBAC{StatPrefix: "connect_authz", Rules: rules})
	b.guards.add(f.GetTypedConfig())
	return f
}

// permitted decides which requests a service gets.
func (b *builder) permitted(a state.Access) []*hcm.HttpFilter {
	rules, byLine := b.rules(a, true)
	f := b.filter(httpRules, &httprbac.RBAC{Rules: rules})
	b.guards.add(f.GetTypedConfig())
	read, hide := b.tokens(a)
	if len(byLine) > 0 {
		read = append(read, b.lineReader(byLine))
	}
	return append(append(read, f), hide...)
}

// checkGuards leaves out the listeners that would let others in.
func (b *builder) checkGuards() {
	all := b.out[TypeURL(&listener.Listener{})]
	for _, name := range b.guards.listeners {
		if l, is := all[name].(*listener.Listener); is && b.note(b.gap(l), "the listener %q is skipped", name) {
			delete(all, name)
		}
	}
}

// gap says how others could get around the certificates or the intentions.
func (b *builder) gap(l *listener.Listener) error {
	addresses := []*core.Address{l.Address}
	for _, a := range l.AdditionalAddresses {
		addresses = append(addresses, a.Address)
	}
	isUDP := func(a *core.Address) bool { return a.GetSocketAddress().GetProtocol() == core.SocketAddress_UDP }
	switch {
	case l.UdpListenerConfig != nil || slices.ContainsFunc(addresses, isUDP):
		return errors.New("it accepts UDP, on which intentions are not enforced")
	case l.ApiListener != nil:
		return errors.New("it has an api_listener, which does not require mTLS")
	case l.FcdsConfig != nil:
		return errors.New("its filter chains are loaded dynamically (fcds_config): define them in the listener")
	case l.UseOriginalDst.GetValue():
		return errors.New("it hands connections to other listeners (use_original_dst), which may not require mTLS")
	}
	for _, c := range chainsOf(l) {
		if err := b.chainGap(c); err != nil {
			return err
		}
	}
	return nil
}

// chainsOf are all filter chains of a listener.
func chainsOf(l *listener.Listener) []*listener.FilterChain {
	if l.DefaultFilterChain == nil {
		return l.FilterChains
	}
	return append(slices.Clone(l.FilterChains), l.DefaultFilterChain)
}

// chainGap says how others could get through a filter chain without a certificate or the rules.
func (b *builder) chainGap(c *listener.FilterChain) error {
	if port := b.openPort(); port > 0 && c.FilterChainMatch.GetDestinationPort().GetValue() == port {
		return nil
	}
	last := len(c.Filters) - 1
	if last < 0 || b.leadsNowhere(c) { // Envoy closes a connection for which there are no filters
		return nil
	}
	if !b.guards.has(c.TransportSocket.GetTypedConfig()) {
		return errors.New("a filter chain does not require mTLS with a mesh certificate")
	}
	if slices.ContainsFunc(c.Filters[:last], func(f *listener.Filter) bool { return b.guards.has(f.GetTypedConfig()) }) {
		return nil
	}
	m, at := manager(c)
	if m == nil || at != last {
		return errors.New("a filter chain does not enforce intentions")
	}
	for _, filters := range filtersOf(m) {
		if !slices.ContainsFunc(*filters, func(f *hcm.HttpFilter) bool {
			return !f.Disabled && b.guards.has(f.GetTypedConfig())
		}) {
			return errors.New("a filter chain does not enforce intentions on each request")
		}
	}
	return b.routeGap(m)
}

// nowhere closes connections.
func (b *builder) nowhere(prefix string) *listener.Filter {
	f := b.pipe(prefix, "")
	b.guards.add(f.GetTypedConfig())
	return f
}

// leadsNowhere tells whether a filter chain ends so. Only another filter could choose a cluster after all.
func (b *builder) leadsNowhere(c *listener.FilterChain) bool {
	return b.guards.has(c.Filters[len(c.Filters)-1].GetTypedConfig()) &&
		!slices.ContainsFunc(c.Filters, func(f *listener.Filter) bool {
			return f.GetTypedConfig().MessageIs(&snicluster.SniCluster{})
		})
}

// filtersOf are the lists of filters for requests: the usual one, and those of upgrades such as to a WebSocket.
func filtersOf(m *hcm.HttpConnectionManager) []*[]*hcm.HttpFilter {
	all := []*[]*hcm.HttpFilter{&m.HttpFilters}
	for _, u := range m.UpgradeConfigs {
		if len(u.Filters) > 0 {
			all = append(all, &u.Filters)
		}
	}
	return all
}

// routeGap says how a route could switch off the rules. The routes are in the listener, or come over the same stream.
func (b *builder) routeGap(m *hcm.HttpConnectionManager) error {
	routes := []proto.Message{&hcm.HttpConnectionManager{RouteSpecifier: m.RouteSpecifier}}
	if named := b.out[TypeURL(&route.RouteConfiguration{})][m.GetRds().GetRouteConfigName()]; named != nil {
		routes = append(routes, named)
	}
	for _, r := range routes {
		if err := protorange.Range(r.ProtoReflect(), routeFault); err != nil {
			return err
		}
	}
	return nil
}

// routeFault says what is wrong with a value in routes.
func routeFault(at protopath.Values) error {
	last := at.Index(-1)
	if last.Step.Kind() == protopath.MapIndexStep && last.Step.MapIndex().String() == httpRules &&
		at.Index(-2).Step.FieldDescriptor().Name() == "typed_per_filter_config" {
		return errors.New("a route overrides " + httpRules + ", which is the filter that enforces intentions: " +
			"give your own filter another name")
	}
	if m, is := last.Value.Interface().(protoreflect.Message); is {
		if from, is := m.Interface().(*core.ConfigSource); is && from.GetAds() == nil && from.GetSelf() == nil {
			return errors.New("its routes are loaded dynamically, and could disable intentions: " +
				"define them in the listener")
		}
	}
	return nil
}
