package envoy

import (
	"cmp"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	bridge "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_http1_bridge/v3"
	grpcstats "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_stats/v3"
	router "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	snicluster "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_cluster/v3"
	tcp "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// network is a filter for connections.
func (b *builder) network(name string, config proto.Message) *listener.Filter {
	return &listener.Filter{Name: name, ConfigType: &listener.Filter_TypedConfig{TypedConfig: b.pack(config)}}
}

// first is a filter that sees a connection before the filter chain is chosen.
func (b *builder) first(name string, config proto.Message) *listener.ListenerFilter {
	return &listener.ListenerFilter{Name: name,
		ConfigType: &listener.ListenerFilter_TypedConfig{TypedConfig: b.pack(config)}}
}

// filter is one for HTTP requests.
func (b *builder) filter(name string, config proto.Message) *hcm.HttpFilter {
	return &hcm.HttpFilter{Name: name, ConfigType: &hcm.HttpFilter_TypedConfig{TypedConfig: b.pack(config)}}
}

// pipe passes connections on to a cluster as they are.
func (b *builder) pipe(prefix, to string) *listener.Filter {
	return b.network("envoy.filters.network.tcp_proxy", &tcp.TcpProxy{StatPrefix: prefix, AccessLog: b.accessLog(),
		ClusterSpecifier: &tcp.TcpProxy_Cluster{Cluster: to}})
}

// byName passes connections on to the cluster that they name by SNI.
func (b *builder) byName(prefix string) []*listener.Filter {
	return []*listener.Filter{b.network("envoy.filters.network.sni_cluster", &snicluster.SniCluster{}), b.pipe(prefix, "")}
}

// httpOptions says how a listener takes requests over HTTP.
type httpOptions struct {
	protocol string
	prefix   string // of its statistics
	// The routes are in the listener itself, or in a resource of that name.
	routes *route.RouteConfiguration
	named  string

	headersKB uint32 // the limit for the headers of a request; 0: that of the proxy

	filters []*hcm.HttpFilter // those before the router
	tracing *hcm.HttpConnectionManager_Tracing
	change  func(*hcm.HttpConnectionManager) // for what only this listener has
}

// requests takes requests over HTTP.
func (b *builder) requests(d *httpOptions) *listener.Filter {
	m := &hcm.HttpConnectionManager{StatPrefix: d.prefix, Tracing: d.tracing, AccessLog: b.accessLog(),
		CodecType:      hcm.HttpConnectionManager_AUTO,
		UpgradeConfigs: []*hcm.HttpConnectionManager_UpgradeConfig{{UpgradeType: "websocket"}}}
	if d.tracing == nil { // requests that others trace are traced on
		m.Tracing = &hcm.HttpConnectionManager_Tracing{RandomSampling: &types.Percent{}}
	}
	if d.routes != nil {
		m.RouteSpecifier = &hcm.HttpConnectionManager_RouteConfig{RouteConfig: d.routes}
	} else {
		m.RouteSpecifier = &hcm.HttpConnectionManager_Rds{Rds: &hcm.Rds{RouteConfigName: d.named, ConfigSource: b.ads()}}
	}
	if kb := cmp.Or(d.headersKB, b.settings.MaxRequestHeadersKB); kb > 0 {
		m.MaxRequestHeadersKb = wrapperspb.UInt32(kb)
	}
	if speaksHTTP2(d.protocol) {
		m.Http2ProtocolOptions = &core.Http2ProtocolOptions{}
	}
	if d.protocol == "grpc" {
		m.HttpFilters = append(m.HttpFilters,
			b.filter("envoy.filters.http.grpc_stats", &grpcstats.FilterConfig{
				PerMethodStatSpecifier: &grpcstats.FilterConfig_StatsForAllMethods{StatsForAllMethods: wrapperspb.Bool(true)}}),
			b.filter("envoy.filters.http.grpc_http1_bridge", &bridge.Config{}))
	}
	m.HttpFilters = append(append(m.HttpFilters, d.filters...), b.filter("envoy.filters.http.router", &router.Router{}))
	if d.change != nil {
		d.change(m)
	}
	return b.network("envoy.filters.network.http_connection_manager", m)
}

// ads says that a resource refers to others, which come over the same stream.
func (b *builder) ads() *core.ConfigSource {
	c := &core.ConfigSource{ResourceApiVersion: core.ApiVersion_V3,
		ConfigSourceSpecifier: &core.ConfigSource_Ads{Ads: &core.AggregatedConfigSource{}}}
	if ms := b.settings.XDSFetchTimeoutMs; ms != nil {
		c.InitialFetchTimeout = durationpb.New(time.Duration(max(0, *ms)) * time.Millisecond)
	}
	return c
}

// everything routes all requests to one cluster.
func everything(name, host string, a *route.RouteAction) *route.RouteConfiguration {
	return &route.RouteConfiguration{Name: name, VirtualHosts: []*route.VirtualHost{{Name: host, Domains: []string{"*"},
		Routes: []*route.Route{{Match: anyRequest(), Action: &route.Route_Route{Route: a}}}}}}
}

func anyRequest() *route.RouteMatch {
	return &route.RouteMatch{PathSpecifier: &route.RouteMatch_Prefix{Prefix: "/"}}
}

func toCluster(name string) *route.RouteAction {
	return &route.RouteAction{ClusterSpecifier: &route.RouteAction_Cluster{Cluster: name}}
}
