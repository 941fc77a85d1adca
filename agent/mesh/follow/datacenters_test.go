package follow

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// rejoining is an agent whose server knows dc2 only while it is in the WAN pool.
type rejoining struct {
	*fake
	alone atomic.Bool
}

func (a *rejoining) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if _, lists := req.Procedure.(*wire.Datacenters); lists && !a.alone.Load() {
		return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "dc2"}}}
	}
	return a.fake.Do(ctx, req)
}

func TestGatewayKeepsADatacenterThatIsNotListed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		inner, _ := start(t)
		a := &rejoining{fake: inner}
		a.services["gw"] = &catalog.NodeService{Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}
		v := follow(t, New(t.Context(), Config{Datacenter: "dc1", Node: "n1"}, a), Key{ID: "gw"})
		require.Contains(t, after(time.Hour, v).MeshGateway.Datacenters, "dc2")
		a.alone.Store(true)
		require.Contains(t, after(keepDatacenter/2, v).MeshGateway.Datacenters, "dc2")
		require.Empty(t, after(keepDatacenter, v).MeshGateway.Datacenters)
	})
}
