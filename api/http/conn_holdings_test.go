package httpapi

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// When there are too many connections, the one goes whose client has been late for longest.
func TestMostSilent(t *testing.T) {
	t.Parallel()
	all := map[*conn]struct{}{}
	since := func(late time.Duration) *conn {
		c := &conn{}
		c.lateSince.Store(int64(clock() - late))
		all[c] = struct{}{}
		return c
	}
	all[&conn{}] = struct{}{} // the server has to act
	since(time.Minute)
	longest := since(time.Hour)
	require.Same(t, longest, mostSilent(maps.Keys(all), 0))
	require.Nil(t, mostSilent(maps.Keys(all), 90*time.Minute))
}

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
