package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Services show what they have in the mesh, and gateways that they are in it.
func TestMeshOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		service catalog.NodeService
		proxy   agentProxy
		native  bool
	}{
		{catalog.NodeService{}, "", false},
		{catalog.NodeService{Kind: catalog.KindMeshGateway}, emptyProxy, false},
		{catalog.NodeService{Kind: catalog.KindProxy, Mesh: catalog.Mesh{Proxy: `{"Mode":"x"}`}}, `{"Mode":"x"}`, false},
		{catalog.NodeService{Mesh: catalog.Mesh{Connect: catalog.Connect{Native: true}}}, "", true},
	} {
		proxy, connect := meshOf(&c.service)
		require.Equal(t, c.proxy, proxy)
		require.Equal(t, c.native, connect != nil)
	}
}
