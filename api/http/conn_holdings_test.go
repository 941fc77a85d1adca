package httpapi

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// What an answer takes in memory grows with what it has, whatever its type.
func TestFootprint(t *testing.T) {
	t.Parallel()
	entry := &catalog.DirEntry{Value: make([]byte, 1000)}
	for _, c := range []struct {
		answer any
		want   int
	}{
		{nil, 0}, {entry, 0}, {true, 0}, {(*catalog.NodeServices)(nil), 0},
		{[]*catalog.DirEntry{entry, entry}, 2 * (keySize + 1000)},
		{&catalog.TxnAnswer{Results: []catalog.TxnResult{{KV: entry}, {}}}, keySize + 1000},
		{[]string{"a", "b"}, 2 * keySize},
		{&catalog.NodeServices{Services: map[string]*catalog.NodeService{"a": nil, "b": nil}}, 2 * entrySize},
		{[]*catalog.Node{{}, {}}, 2 * entrySize},
		{map[string][]string{"a": nil, "b": nil}, 2 * entrySize},
		{[]*catalog.HealthCheck{{Output: "12345"}, {Notes: "678"}}, 2*entrySize + 8},
		{[]*catalog.CheckServiceNode{{Checks: []*catalog.HealthCheck{{Output: "12"}}}}, 3*entrySize + 2},
		{[]*catalog.NodeOverview{{Services: []*catalog.NodeService{{}}, Checks: []*catalog.HealthCheck{{}}}}, 3 * entrySize},
	} {
		require.Equal(t, c.want, footprint(c.answer), "%T", c.answer)
	}
}

// When there are too many connections, the one goes whose client has been late for longest.
func TestMostSilent(t *testing.T) {
	t.Parallel()
	all := map[*conn]struct{}{}
	since := func(late time.Duration) *conn {
		c := &conn{}
		c.behind.Store(int64(clock() - late))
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
