package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Each endpoint for a UI sums up services by itself, from nothing but a name.
func TestSumOfAService(t *testing.T) {
	t.Parallel()
	s := &uiService{Name: "web"}
	check := &catalog.HealthCheck{Node: "n1", CheckID: "c", Status: catalog.HealthPassing}
	for _, tag := range []string{"a", "b", "a"} {
		s.add(&catalog.CheckServiceNode{Node: &catalog.Node{Node: "n1"}, Checks: []*catalog.HealthCheck{check},
			Service: &catalog.NodeService{Service: "web", Tags: []string{tag}}})
	}
	require.Equal(t, []string{"a", "b"}, s.Tags)
	require.Equal(t, []string{"n1"}, s.Nodes)
	require.Equal(t, []int{3, 1}, []int{s.InstanceCount, s.ChecksPassing})
}
