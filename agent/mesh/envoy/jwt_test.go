package envoy

import (
	"testing"
	"time"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	tls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

func TestEnvoyFetchesKeysAsTheBuiltInProxyDoes(t *testing.T) {
	t.Parallel()
	r := &entry.RemoteJWKS{URI: "https://localhost:8443/keys"}
	fetch := remoteKeys("idp", r)
	require.Equal(t, 5*time.Second, fetch.HttpUri.Timeout.AsDuration())
	require.Equal(t, 10*time.Minute, fetch.CacheDuration.AsDuration())

	b := &builder{Proxy: &state.Proxy{Authorities: "testdata/ca.pem"}, out: Resources{}}
	b.keysOf(&entry.JWTProvider{Head: entry.Head{Name: "idp"}, JSONWebKeySet: &entry.JSONWebKeySet{Remote: r}})
	c := b.out[TypeURL(&cluster.Cluster{})][keysCluster("idp")].(*cluster.Cluster)
	require.Equal(t, cluster.Cluster_LOGICAL_DNS, c.GetType())
	require.Equal(t, cluster.Cluster_ALL, c.DnsLookupFamily)
	var client tls.UpstreamTlsContext
	require.NoError(t, c.TransportSocket.GetTypedConfig().UnmarshalTo(&client))
	require.Equal(t, tls.TlsParameters_TLSv1_3, client.CommonTlsContext.GetTlsParams().GetTlsMaximumProtocolVersion())
}
