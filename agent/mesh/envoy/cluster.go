package envoy

import (
	"cmp"
	"crypto/x509"
	"errors"
	"math"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	upstreamhttp "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	types "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// fixedCluster leads to one address.
func (b *builder) fixedCluster(name string, at *core.Address, protocol string) *cluster.Cluster {
	c := &cluster.Cluster{Name: name, ConnectTimeout: durationpb.New(usualTimeout),
		ClusterDiscoveryType: &cluster.Cluster_Type{Type: cluster.Cluster_STATIC},
		LoadAssignment: &endpoint.ClusterLoadAssignment{ClusterName: name, Endpoints: []*endpoint.LocalityLbEndpoints{{
			LbEndpoints: []*endpoint.LbEndpoint{{HostIdentifier: &endpoint.LbEndpoint_Endpoint{
				Endpoint: &endpoint.Endpoint{Address: at}}}}}}}}
	if speaksHTTP2(protocol) { // a client that speaks HTTP/1 gets through with that, too
		b.speak(c, &upstreamhttp.HttpProtocolOptions{
			UpstreamProtocolOptions: &upstreamhttp.HttpProtocolOptions_UseDownstreamProtocolConfig{
				UseDownstreamProtocolConfig: &upstreamhttp.HttpProtocolOptions_UseDownstreamHttpConfig{
					HttpProtocolOptions: &core.Http1ProtocolOptions{}, Http2ProtocolOptions: &core.Http2ProtocolOptions{}}}})
	}
	return c
}

// speak sets how a cluster speaks HTTP.
func (b *builder) speak(c *cluster.Cluster, o *upstreamhttp.HttpProtocolOptions) {
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{string(proto.MessageName(o)): b.pack(o)}
}

// speakHTTP2 has a cluster speak HTTP/2 only.
func (b *builder) speakHTTP2(c *cluster.Cluster) {
	only := &upstreamhttp.HttpProtocolOptions_ExplicitHttpConfig{
		ProtocolConfig: &upstreamhttp.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{
			Http2ProtocolOptions: &core.Http2ProtocolOptions{}}}
	b.speak(c, &upstreamhttp.HttpProtocolOptions{
		UpstreamProtocolOptions: &upstreamhttp.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: only}})
}

// discovered leads to instances that Envoy is told apart from the cluster.
func (b *builder) discovered(name string, timeout time.Duration) *cluster.Cluster {
	return &cluster.Cluster{Name: name, ConnectTimeout: durationpb.New(timeout),
		ClusterDiscoveryType: &cluster.Cluster_Type{Type: cluster.Cluster_EDS},
		EdsClusterConfig:     &cluster.Cluster_EdsClusterConfig{EdsConfig: b.ads()},
		OutlierDetection:     &cluster.OutlierDetection{}}
}

// limits bound the connections and requests to a cluster.
func limits(l *entry.UpstreamLimits) *cluster.CircuitBreakers {
	if l == nil {
		return &cluster.CircuitBreakers{}
	}
	number := func(n int) *wrapperspb.UInt32Value {
		if n == 0 {
			return nil
		}
		return wrapperspb.UInt32(uint32(min(int64(n), math.MaxUint32)))
	}
	most := decide.LimitsOf(l)
	return &cluster.CircuitBreakers{Thresholds: []*cluster.CircuitBreakers_Thresholds{{
		MaxConnections: number(most.Connections), MaxPendingRequests: number(most.Pending),
		MaxRequests: number(most.Requests)}}}
}

// passiveHealth says when an instance that fails gets nothing for a while.
func passiveHealth(h *entry.PassiveHealthCheck) *cluster.OutlierDetection {
	o := &cluster.OutlierDetection{}
	if h == nil {
		return o
	}
	if h.Interval > 0 {
		o.Interval = durationpb.New(h.Interval)
	}
	if h.MaxFailures > 0 {
		o.Consecutive_5Xx = wrapperspb.UInt32(h.MaxFailures)
	}
	if h.Consecutive5xx != nil {
		o.Consecutive_5Xx = wrapperspb.UInt32(*h.Consecutive5xx)
	}
	if h.ConsecutiveGatewayFailure != nil {
		o.ConsecutiveGatewayFailure = wrapperspb.UInt32(*h.ConsecutiveGatewayFailure)
	}
	if h.EnforcingConsecutiveGatewayFailure != nil {
		o.EnforcingConsecutiveGatewayFailure = wrapperspb.UInt32(min(*h.EnforcingConsecutiveGatewayFailure, 100))
	}
	if h.EnforcingConsecutive5xx != nil {
		o.EnforcingConsecutive_5Xx = wrapperspb.UInt32(min(*h.EnforcingConsecutive5xx, 100))
	}
	if h.MaxEjectionPercent != nil {
		o.MaxEjectionPercent = wrapperspb.UInt32(min(*h.MaxEjectionPercent, 100))
	}
	if h.BaseEjectionTime != nil && *h.BaseEjectionTime > 0 {
		o.BaseEjectionTime = durationpb.New(*h.BaseEjectionTime)
	}
	return o
}

// choose sets how a cluster chooses among its instances.
func choose(c *cluster.Cluster, l *entry.LoadBalancer) {
	if l == nil {
		return
	}
	switch l.Policy {
	case "random":
		c.LbPolicy = cluster.Cluster_RANDOM
	case "least_request":
		c.LbPolicy = cluster.Cluster_LEAST_REQUEST
		if s := l.LeastRequestConfig; s != nil && s.ChoiceCount == 1 { // nothing is compared, and Envoy wants 2 or more
			c.LbPolicy = cluster.Cluster_RANDOM
		} else if s != nil && s.ChoiceCount > 1 {
			c.LbConfig = &cluster.Cluster_LeastRequestLbConfig_{LeastRequestLbConfig: &cluster.Cluster_LeastRequestLbConfig{
				ChoiceCount: wrapperspb.UInt32(s.ChoiceCount)}}
		}
	case "ring_hash":
		c.LbPolicy = cluster.Cluster_RING_HASH
		if s := l.RingHashConfig; s != nil {
			c.LbConfig = &cluster.Cluster_RingHashLbConfig_{RingHashLbConfig: ring(s)}
		}
	case "maglev":
		c.LbPolicy = cluster.Cluster_MAGLEV
	}
}

// Envoy's default for the least size of a hash ring, and the greatest size that it takes.
const usualRing, largestRing = 1024, 8 << 20

// ring bounds the size of a hash ring. 0 means "not set": with a minimum of 0, Envoy's ring would be empty.
func ring(s *entry.RingHashConfig) *cluster.Cluster_RingHashLbConfig {
	r, most := &cluster.Cluster_RingHashLbConfig{}, min(cmp.Or(s.MaximumRingSize, largestRing), largestRing)
	if s.MaximumRingSize > 0 {
		r.MaximumRingSize = wrapperspb.UInt64(most)
	}
	if s.MinimumRingSize > 0 || most < usualRing {
		r.MinimumRingSize = wrapperspb.UInt64(min(cmp.Or(s.MinimumRingSize, usualRing), most))
	}
	return r
}

// noPanic keeps a cluster from using unhealthy instances when most are unhealthy.
func noPanic() *cluster.Cluster_CommonLbConfig {
	return &cluster.Cluster_CommonLbConfig{HealthyPanicThreshold: &types.Percent{}}
}

// keysOf leads to the web server with the keys of a provider of tokens.
func (b *builder) keysOf(p *entry.JWTProvider) {
	if p.JSONWebKeySet == nil || p.JSONWebKeySet.Remote == nil {
		return
	}
	r := p.JSONWebKeySet.Remote
	at, err := url.Parse(r.URI)
	if b.note(err, "the URI of jwt-provider %q", p.Name) {
		return
	}
	port, _ := strconv.Atoi(at.Port()) // the URL has digits or nothing there
	secure := at.Scheme == "https"
	if port == 0 && secure {
		port = 443
	}
	c := b.fixedCluster(keysCluster(p.Name), address(at.Hostname(), cmp.Or(port, 80)), "")
	how := cmp.Or(r.JWKSCluster, &entry.JWKSCluster{})
	kind, known := cluster.Cluster_DiscoveryType_value[how.DiscoveryType]
	if !known {
		kind = int32(cluster.Cluster_STRICT_DNS)
	}
	c.ClusterDiscoveryType = &cluster.Cluster_Type{Type: cluster.Cluster_DiscoveryType(kind)}
	c.DnsLookupFamily = b.families(cluster.Cluster_V4_PREFERRED) // many machines have no way out with IPv6
	if !known && at.Hostname() == "localhost" {
		tryEachAddress(c)
	}
	c.ConnectTimeout = durationpb.New(cmp.Or(max(0, how.ConnectTimeout), usualTimeout))
	if secure {
		c.TransportSocket, err = b.toServer(at.Hostname(), how.TLSCertificates)
		if b.note(err, "jwt-provider %q: its tokens are refused", p.Name) {
			return // without the cluster there are no keys
		}
	}
	b.add(c)
}

// Errors about servers outside the mesh whose certificate an Envoy could not check. It would take that of anybody then.
var (
	errNoAuthorities = errors.New("this host has no system CA bundle: set SSL_CERT_FILE")
	errNoInstances   = errors.New("CaCertificateProviderInstance is not supported: use TrustedCA")
	errNotTrusted    = errors.New("TrustedCA has no certificate")
)

// toServer encrypts connections to a server outside the mesh.
func (b *builder) toServer(host string, t *entry.JWKSTLSCertificates) (*core.TransportSocket, error) {
	trust, err := b.trustServer(host, t)
	if err != nil && !b.strict { // a server that checks an entry does not know the machines with Envoys
		return nil, err
	}
	return b.socket(&tls.UpstreamTlsContext{Sni: host, CommonTlsContext: &tls.CommonTlsContext{
		// As a client, Envoy stops at TLS 1.2 by default.
		TlsParams:             &tls.TlsParameters{TlsMaximumProtocolVersion: tls.TlsParameters_TLSv1_3},
		ValidationContextType: &tls.CommonTlsContext_ValidationContext{ValidationContext: trust}}}), nil
}

// trustServer says which certificates that server may have: those for its name, and below an authority of the entry. If
// that names none, those that the machine trusts count.
func (b *builder) trustServer(host string, t *entry.JWKSTLSCertificates) (*tls.CertificateValidationContext, error) {
	kind := tls.SubjectAltNameMatcher_DNS
	if isIP(host) {
		kind = tls.SubjectAltNameMatcher_IP_ADDRESS
	}
	v := &tls.CertificateValidationContext{
		MatchTypedSubjectAltNames: []*tls.SubjectAltNameMatcher{{SanType: kind, Matcher: exactly(host)}}}
	var ca *entry.TrustedCA
	if t != nil {
		ca = t.TrustedCA
	}
	switch {
	case ca == nil && t != nil && t.CaCertificateProviderInstance != nil:
		return v, errNoInstances
	case ca == nil && b.Authorities == "":
		return v, errNoAuthorities
	case ca == nil:
		v.TrustedCa = file(b.Authorities)
	case ca.Filename != "":
		v.TrustedCa = file(ca.Filename)
	case ca.EnvironmentVariable != "":
		v.TrustedCa = &core.DataSource{Specifier: &core.DataSource_EnvironmentVariable{
			EnvironmentVariable: ca.EnvironmentVariable}}
	default:
		text := decide.InlineCA(ca)
		if !x509.NewCertPool().AppendCertsFromPEM([]byte(text)) {
			return v, errNotTrusted
		}
		v.TrustedCa = inline(text)
	}
	return v, nil
}

// instances tells where the instances of a cluster are.
func instances(name string, list []state.Endpoint) *endpoint.ClusterLoadAssignment {
	group := &endpoint.LocalityLbEndpoints{}
	for _, e := range list {
		at := address(e.Address, e.Port)
		if e.SocketPath != "" {
			at = &core.Address{Address: &core.Address_Pipe{Pipe: &core.Pipe{Path: e.SocketPath}}}
		}
		health := core.HealthStatus_UNHEALTHY
		if e.Healthy {
			health = core.HealthStatus_HEALTHY
		}
		group.LbEndpoints = append(group.LbEndpoints, &endpoint.LbEndpoint{HealthStatus: health,
			LoadBalancingWeight: wrapperspb.UInt32(uint32(max(1, e.Weight))),
			HostIdentifier:      &endpoint.LbEndpoint_Endpoint{Endpoint: &endpoint.Endpoint{Address: at}}})
	}
	out := &endpoint.ClusterLoadAssignment{ClusterName: name}
	if len(list) > 0 {
		out.Endpoints = []*endpoint.LocalityLbEndpoints{group}
	}
	return out
}

// isIP tells whether Envoy can use an address without DNS.
func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
