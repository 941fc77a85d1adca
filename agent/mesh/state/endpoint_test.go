package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestEndpoint(t *testing.T) {
	t.Parallel()
	node := &catalog.Node{Address: "10.0.0.1", TaggedAddresses: map[string]string{"wan": "192.0.2.1"}}
	weights := &catalog.Weights{Passing: 500, Warning: 3}
	for _, c := range []struct {
		what        string
		service     catalog.NodeService
		checks      []string
		wan, strict bool
		want        Endpoint
	}{
		{what: "no checks", service: catalog.NodeService{Port: 80},
			want: Endpoint{Address: "10.0.0.1", Port: 80, Healthy: true, Weight: 1}},
		{what: "its own address and a great weight", service: catalog.NodeService{Address: "10.0.0.2", Weights: weights},
			checks: []string{"passing"}, want: Endpoint{Address: "10.0.0.2", Healthy: true, Weight: 128}},
		{what: "a warning", service: catalog.NodeService{Weights: weights}, checks: []string{"warning", "passing"},
			want: Endpoint{Address: "10.0.0.1", Healthy: true, Weight: 3}},
		{what: "a warning where all must pass", service: catalog.NodeService{Weights: weights}, checks: []string{"warning"},
			strict: true, want: Endpoint{Address: "10.0.0.1", Weight: 3}},
		{what: "no weight with a warning", service: catalog.NodeService{Weights: &catalog.Weights{Passing: 1}},
			checks: []string{"warning"}, want: Endpoint{Address: "10.0.0.1", Weight: 1}},
		{what: "critical", service: catalog.NodeService{}, checks: []string{"critical", "passing"},
			want: Endpoint{Address: "10.0.0.1", Weight: 1}},
		{what: "another datacenter", service: catalog.NodeService{Port: 80}, wan: true,
			want: Endpoint{Address: "192.0.2.1", Port: 80, Healthy: true, Weight: 1}},
		{what: "another datacenter, with a port there", wan: true, service: catalog.NodeService{Address: "10.0.0.2", Port: 80,
			TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.2", Port: 8080}}},
			want: Endpoint{Address: "192.0.2.2", Port: 8080, Healthy: true, Weight: 1}},
	} {
		i := &catalog.CheckServiceNode{Node: node, Service: &c.service}
		for _, status := range c.checks {
			i.Checks = append(i.Checks, &catalog.HealthCheck{Status: status})
		}
		require.Equal(t, c.want, EndpointOf(i, c.wan, c.strict), c.what)
	}
}
