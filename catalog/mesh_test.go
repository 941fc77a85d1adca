package catalog

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProxyInSnakeCase(t *testing.T) {
	t.Parallel()
	var snake, camel Proxy
	require.NoError(t, json.Unmarshal([]byte(`{"destination_service_name":"a_b","config":{"bind_port":1},
		"mesh_gateway":{"mode":"local"},"expose":{"paths":[{"listener_port":2}]},
		"upstreams":[{"destination_name":"db","config":{"connect_timeout_ms":3}}]}`), &snake))
	require.NoError(t, json.Unmarshal([]byte(`{"DestinationServiceName":"a_b","Config":{"bind_port":1},
		"MeshGateway":{"Mode":"local"},"Expose":{"Paths":[{"ListenerPort":2}]},
		"Upstreams":[{"DestinationName":"db","Config":{"connect_timeout_ms":3}}]}`), &camel))
	require.Equal(t, camel, snake)
	for text, want := range map[string]string{`{"local_service_prot":1}`: `unknown field "localserviceprot"`,
		`{"local_service_port":1,"LocalServicePort":2}`: `unknown field "local_service_port"`} {
		require.ErrorContains(t, json.Unmarshal([]byte(text), &snake), want)
	}
}
