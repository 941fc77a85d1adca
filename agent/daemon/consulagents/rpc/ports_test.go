package rpc_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An agent of Consul 1.22 has a service with named ports without a Port. It must find no difference when it compares,
// and all others get the default port.
func TestNamedPorts(t *testing.T) {
	t.Parallel()
	l := newSite(t).line()
	_, err := l.call("Catalog.Register", obj{"ID": "aaaaaaaa-1111-1111-1111-111111111111", "Node": "c1",
		"Address": "127.0.0.9", "NodeMeta": obj{"consul-network-segment": ""}, "Service": obj{"Service": "shop",
			"Ports": []obj{{"Name": "admin", "Port": 81}, {"Name": "web", "Port": 80, "Default": true}}}})
	require.NoError(t, err)
	for compares, want := range map[bool]int{true: 0, false: 80} {
		got := read[struct {
			NodeServices struct {
				Services []struct {
					Port  int
					Ports []struct{ Name string }
				}
			}
		}](t, l, "Catalog.NodeServiceList", obj{"Node": "c1", "AllowStale": compares}).NodeServices.Services[0]
		require.Equal(t, want, got.Port)
		require.Len(t, got.Ports, 2)
	}
}
