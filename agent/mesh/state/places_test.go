package state

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestEntranceHosts(t *testing.T) {
	t.Parallel()
	const only, two = `"envoy_gateway_no_default_bind":true,`, `{"a":{"Address":"10.0.0.2","Port":1},` +
		`"b":{"address":"10.0.0.2","port":2}}`
	for config, want := range map[string][]string{
		``:                                      {"10.0.0.1"},
		`"bind_address":"10.0.0.9"`:             {"10.0.0.9"},
		`"envoy_gateway_bind_addresses":` + two: {"10.0.0.1", "10.0.0.2"},
		only + `"envoy_gateway_bind_addresses":` + two: {"10.0.0.2"},
		`"envoy_gateway_bind_tagged_addresses":"true"`: {"10.0.0.1", "10.0.0.3"},

		only + `"bind_address":"10.0.0.9","envoy_gateway_bind_addresses":{"a":{"Port":1}}`:     {"0.0.0.0"},
		`"envoy_mesh_gateway_no_default_bind":true,"envoy_mesh_gateway_bind_addresses":` + two: {"10.0.0.2"},
		only + `"envoy_gateway_bind_addresses":[{"a":[{"address":"10.0.0.2","port":1}]}]`:      {"10.0.0.2"},
		`"envoy_mesh_gateway_no_default_bind":true,"envoy_gateway_no_default_bind":false`:      {"10.0.0.1"},
		only + `"envoy_mesh_gateway_bind_tagged_addresses":true`:                               {"10.0.0.1", "10.0.0.3"},
	} {
		r := &Registration{Address: "10.0.0.1", TaggedAddresses: map[string]catalog.ServiceAddress{
			"lan": {Address: "10.0.0.1", Port: 1}, "wan": {Address: "10.0.0.3", Port: 1}}}
		require.NoError(t, json.Unmarshal([]byte("{"+config+"}"), &r.Config.Config))
		hosts, err := r.EntranceHosts()
		require.NoError(t, err, config)
		require.Equal(t, want, hosts, config)
	}
}
