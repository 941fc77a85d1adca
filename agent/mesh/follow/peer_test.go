package follow

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// withoutMeshRead is an agent whose client may not list the exported services.
type withoutMeshRead struct{ *fake }

func (a withoutMeshRead) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read != nil {
		if _, ok := req.Read.Query.(*catalog.ExportedQuery); ok {
			return &wire.Response{Code: wire.Denied, Err: "Permission denied"}
		}
	}
	return a.fake.Do(ctx, req)
}

// A mesh gateway needs mesh:read only for the calls of peers. So the log asks for it once there is a peer.
func TestGatewayThatMayNotReadExports(t *testing.T) {
	t.Parallel()
	for _, denied := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := start(t)
			a.services["gw"] = &catalog.NodeService{Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}
			var agent Agent = a
			if denied {
				agent = withoutMeshRead{a}
			}
			var log strings.Builder
			warns := func() bool {
				time.Sleep(time.Minute)
				synctest.Wait()
				return strings.Contains(log.String(), "mesh:read")
			}
			cfg := Config{Datacenter: "dc1", Node: "n1", Log: hclog.New(&hclog.LoggerOptions{Output: &log})}
			follow(t, New(t.Context(), cfg, agent), Key{ID: "gw"})
			require.False(t, warns())
			a.apply(&catalog.WritePeering{Peering: catalog.Peering{ID: "id", Name: "west", State: catalog.PeeringActive}})
			a.apply(&catalog.WriteTrust{PeeringID: "id", Trust: catalog.Trust{Peer: "west", Domain: "w.consul",
				Roots: []string{"PEM"}}})
			require.Equal(t, denied, warns())
		})
	}
}
