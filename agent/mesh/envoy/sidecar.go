package envoy

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headers "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	originaldst "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/original_dst/v3"
	limit "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/connection_limit/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/catalog"
	"concord/catalog/entry"
)

const (
	publicListener = "public_listener"
	exposedPath    = "exposed_path_"
)

// sidecar adds all that the proxy of a service needs.
func (b *builder) sidecar() {
	b.localCluster()
	b.public()
	for _, p := range b.Registration.Config.Expose.Paths {
		b.expose(p)
	}
	for _, p := range b.providersOf(b.Access) {
		b.keysOf(p)
	}
	for _, u := range b.AllUpstreams() {
		b.upstream(u)
	}
	b.transparent()
}

// localCluster leads to the service itself.
func (b *builder) localCluster() {
	defer b.buildFor(origin{role: publicRole})()
	if b.custom(b.settings.LocalClusterJSON, "envoy_local_cluster_json", &cluster.Cluster{}, nil) {
		return
	}
	c := &b.Registration.Config
	local := b.serviceCluster(localApp, c.LocalServicePort, b.settings.protocol())
	if c.LocalServiceSocketPath != "" {
		at := &core.Address{Address: &core.Address_Pipe{Pipe: &core.Pipe{Path: c.LocalServiceSocketPath}}}
		local = b.fixedCluster(localApp, at, b.settings.protocol())
	}
	b.addLocal(local)
}

// addLocal adds a cluster that leads to the service itself, with the bounds of such clusters.
func (b *builder) addLocal(local *cluster.Cluster) {
	local.ConnectTimeout = durationpb.New(milliseconds(b.settings.LocalConnectTimeoutMs))
	if n := b.settings.MaxInboundConnections; n > 0 {
		local.CircuitBreakers = &cluster.CircuitBreakers{Thresholds: []*cluster.CircuitBreakers_Thresholds{{
			MaxConnections: wrapperspb.UInt32(uint32(n))}}}
	}
	b.add(local)
}

// public is where other proxies connect to.
func (b *builder) public() {
	defer b.buildFor(origin{role: publicRole})()
	s, r, http := &b.settings, &b.Registration, entry.SpeaksHTTP(b.settings.protocol())
	l := &listener.Listener{}
	if b.parse(s.PublicListenerJSON, "envoy_public_listener_json", l) {
		if len(r.Config.LocalServicePorts) > 0 {
			b.note(errRawPorts, "envoy_public_listener_json")
			return
		}
		b.guard(l, http)
		b.addGuarded(l)
		return
	}
	l = b.listen(publicListener, cmp.Or(s.BindAddress, r.Address), cmp.Or(s.BindPort, r.Port),
		core.TrafficDirection_INBOUND)
	balance(l, s.BalanceInboundConnections)
	l.FilterChains = []*listener.FilterChain{b.publicChain(http, localApp)}
	if port := b.openPort(); port > 0 {
		open := chain(b.pipe("permissive_"+publicListener, localApp))
		open.FilterChainMatch = &listener.FilterChainMatch{DestinationPort: wrapperspb.UInt32(port)}
		l.FilterChains = append(l.FilterChains, open)
		l.ListenerFilters = append(l.ListenerFilters, b.originalDestination())
	}
	b.namedPorts(l, http)
	b.addGuarded(l)
}

// publicChain leads callers to a cluster of the service, if the intentions allow it.
func (b *builder) publicChain(http bool, app string) *listener.FilterChain {
	c := chain(b.toService(http, app)...)
	if !http {
		c.Filters = slices.Insert(c.Filters, 0, b.connections(b.Access))
	}
	c.TransportSocket = b.lock(b.Leaf, b.settings.protocol(), &b.Access)
	return c
}

// openPort is the one at which the service itself also takes connections without TLS; 0: there is none.
func (b *builder) openPort() uint32 {
	c := &b.Registration.Config
	if c.Mode != "transparent" || c.MutualTLSMode != entry.Permissive {
		return 0
	}
	return uint32(max(0, c.LocalServicePort))
}

func (b *builder) originalDestination() *listener.ListenerFilter {
	return b.first("envoy.filters.listener.original_dst", &originaldst.OriginalDst{})
}

// toService passes connections or requests on to the service.
func (b *builder) toService(http bool, app string) (filters []*listener.Filter) {
	if n := b.settings.MaxInboundConnections; n > 0 {
		filters = append(filters, b.network("envoy.filters.network.connection_limit", &limit.ConnectionLimit{
			StatPrefix: "inbound_connection_limit", MaxConnections: wrapperspb.UInt64(uint64(n))}))
	}
	if !http {
		return append(filters, b.pipe(publicListener, app))
	}
	to := toCluster(app)
	within(to, decide.LocalTimeouts(b.settings.LocalRequestTimeoutMs, b.settings.LocalIdleTimeoutMs))
	routes := everything(publicListener, publicListener, to)
	return append(filters, b.requests(&httpOptions{protocol: b.settings.protocol(), prefix: publicListener, routes: routes,
		filters: b.throttle(routes, b.requestRules()), tracing: b.tracing(), change: b.readRequests}))
}

// requestRules decide which requests the service gets.
func (b *builder) requestRules() []*hcm.HttpFilter {
	filters := b.permitted(b.Access)
	if b.tellsSource() {
		filters = append(filters, b.filter("envoy.filters.http.header_to_metadata", sourceFields()))
	}
	return filters
}

// tellsSource tells whether services learn from a header who sent a request.
func (b *builder) tellsSource() bool {
	return b.Mesh == nil || b.Mesh.HTTP == nil || !b.Mesh.HTTP.SanitizeXForwardedClientCert
}

// sourceFields put the parts of the caller's identity where access logs and other filters find them.
func sourceFields() *headers.Config {
	const identity = `.*URI=spiffe://([^/]+.[^/]+)(?:/ap/([^/]+))?/ns/([^/]+)/dc/([^/]+)/svc/([^/;,]+).*`
	c := &headers.Config{}
	for i, key := range []string{"trust-domain", "partition", "namespace", "datacenter", "service"} {
		c.RequestRules = append(c.RequestRules, &headers.Config_Rule{Header: "x-forwarded-client-cert",
			OnHeaderPresent: &headers.Config_KeyValuePair{MetadataNamespace: "consul", Key: key,
				RegexValueRewrite: &matcher.RegexMatchAndSubstitute{Pattern: regex(identity), Substitution: `\` +
					strconv.Itoa(i+1)}}})
	}
	return c
}

// readRequests says how the listener of a sidecar reads requests before the rules look at them.
func (b *builder) readRequests(m *hcm.HttpConnectionManager) {
	if b.tellsSource() { // a caller without a proxy could have written anything into the header
		m.ForwardClientCertDetails = hcm.HttpConnectionManager_SANITIZE_SET
		m.SetCurrentClientCertDetails = &hcm.HttpConnectionManager_SetCurrentClientCertDetails{
			Subject: wrapperspb.Bool(true), Cert: true, Chain: true, Dns: true, Uri: true}
	}
	b.normalize(m)
}

// expose lets requests for one path in without TLS, for health checks and the like.
func (b *builder) expose(p catalog.ExposePath) {
	s, r, protocol := &b.settings, &b.Registration, cmp.Or(p.Protocol, "http")
	to := localApp
	if p.LocalPathPort != r.Config.LocalServicePort {
		to = "exposed_cluster_" + strconv.Itoa(p.LocalPathPort)
		b.add(b.serviceCluster(to, p.LocalPathPort, protocol))
	}
	short := strings.Map(func(c rune) rune {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' {
			return c
		}
		return -1
	}, p.Path)
	l := b.listen(exposedPath+short, cmp.Or(s.BindAddress, r.Address), p.ListenerPort, core.TrafficDirection_INBOUND)
	name := "exposed_path_filter_" + short + "_" + strconv.Itoa(p.ListenerPort)
	routes := everything(name, name, toCluster(to))
	routes.VirtualHosts[0].Routes[0].Match = &route.RouteMatch{PathSpecifier: &route.RouteMatch_Path{Path: p.Path}}
	only := chain(b.requests(&httpOptions{protocol: protocol, prefix: name, routes: routes}))
	if p.ParsedFromCheck { // only the agent needs it
		only.FilterChainMatch = &listener.FilterChainMatch{SourcePrefixRanges: b.checkers()}
	}
	l.FilterChains = []*listener.FilterChain{only}
	defer b.buildFor(origin{role: exposedRole})()
	b.add(l)
}

// checkers are the addresses that an agent's health checks can come from.
func (b *builder) checkers() []*core.CidrRange {
	list := []*core.CidrRange{{AddressPrefix: "127.0.0.1", PrefixLen: wrapperspb.UInt32(8)}}
	if at := b.Registration.NodeAddress; at != "" {
		list = append(list, single(at))
	}
	if b.Registration.IPv6 {
		list = append(list, single("::1"))
	}
	return list
}

// single is the range of one address.
func single(ip string) *core.CidrRange {
	bits := uint32(32)
	if strings.Contains(ip, ":") {
		bits = 128
	}
	return &core.CidrRange{AddressPrefix: ip, PrefixLen: wrapperspb.UInt32(bits)}
}
