package envoy

import (
	"testing"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpoint "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// A program with gRPC refuses some of what an Envoy knows. The test in conformance asks gRPC itself.
func TestDirect(t *testing.T) {
	t.Parallel()
	const target = "api.default.default.dc1"
	all, problems := Build(&state.Proxy{Datacenter: "dc1", Registration: state.Registration{Kind: state.KindDirect},
		Upstreams: []*state.Upstream{{Upstream: catalog.Upstream{DestinationName: "api:80"},
			Endpoints: map[string][]state.Endpoint{target: {{Address: "10.0.0.1", Port: 80, Healthy: true, Weight: 1}}},
			Chain: &entry.Chain{Protocol: "grpc", StartNode: "resolver:" + target, Nodes: map[string]*entry.ChainNode{
				"resolver:" + target: {Type: "resolver", Name: target, LoadBalancer: &entry.LoadBalancer{Policy: "maglev"},
					Resolver: &entry.ChainResolver{Target: target, ConnectTimeout: 1}}},
				Targets: map[string]*entry.ChainTarget{target: {ID: target, Service: "api", Name: "api.dc1"}}}}}})
	require.Empty(t, problems)
	c := all[TypeURL((*cluster.Cluster)(nil))]["api.dc1"].(*cluster.Cluster)
	require.Equal(t, cluster.Cluster_RING_HASH, c.LbPolicy)
	require.Nil(t, c.TransportSocket)
	group := all[TypeURL((*endpoint.ClusterLoadAssignment)(nil))]["api.dc1"].(*endpoint.ClusterLoadAssignment).Endpoints[0]
	require.Equal(t, uint32(1), group.LoadBalancingWeight.Value)
	require.NotNil(t, all[TypeURL((*listener.Listener)(nil))]["api:80"].(*listener.Listener).ApiListener)
}

// A program with a certificate connects by it, and has rules for its own listeners. gRPC refuses a listener or a
// cluster that has the certificates themselves.
func TestDirectWithCertificate(t *testing.T) {
	t.Parallel()
	const target = "api.default.default.dc1"
	p := &state.Proxy{Datacenter: "dc1", TrustDomain: "t.consul",
		Registration:     state.Registration{Kind: state.KindDirect, Service: "web"},
		ProgramListeners: []state.ProgramListener{{Name: "grpc/server?address=[::]:80", Address: "[::]:80"}, {Name: "bad", Address: "x"}},
		Upstreams: []*state.Upstream{{Upstream: catalog.Upstream{DestinationName: "api"},
			Chain: &entry.Chain{Protocol: "grpc", StartNode: "resolver:" + target, Nodes: map[string]*entry.ChainNode{
				"resolver:" + target: {Type: "resolver", Name: target,
					Resolver: &entry.ChainResolver{Target: target, ConnectTimeout: 1}}},
				Targets: map[string]*entry.ChainTarget{target: {ID: target, Service: "api", Name: "api.dc1",
					Datacenter: "dc1"}}}}}}
	all, problems := Build(p)
	require.Len(t, problems, 1)
	require.Contains(t, problems[0], "the address of bad")
	out := &tls.UpstreamTlsContext{}
	socket := all[TypeURL((*cluster.Cluster)(nil))]["api.dc1"].(*cluster.Cluster).TransportSocket
	require.NoError(t, socket.GetTypedConfig().UnmarshalTo(out))
	//lint:ignore SA1019 gRPC does not know the field that replaces it
	names := out.CommonTlsContext.GetValidationContext().MatchSubjectAltNames
	require.Equal(t, "spiffe://t.consul/ns/default/dc/dc1/svc/api", names[0].GetExact())
	server := all[TypeURL((*listener.Listener)(nil))]["grpc/server?address=[::]:80"].(*listener.Listener)
	require.Equal(t, "::", server.Address.GetSocketAddress().Address)
	in := &tls.DownstreamTlsContext{}
	require.NoError(t, server.FilterChains[0].TransportSocket.GetTypedConfig().UnmarshalTo(in))
	require.True(t, in.RequireClientCertificate.Value)
	require.Empty(t, in.CommonTlsContext.TlsCertificates)
}
