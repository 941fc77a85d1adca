package httpapi

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// partsFake answers queries with the indexes that they have now. Reads of instances are from an older state.
type partsFake struct {
	fake
	intentions uint64
}

func (f *partsFake) As(string) endpoint.Agent { return f }

func (f *partsFake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	a, applied := &catalog.Answer{Index: 5}, uint64(20)
	switch req.Read.Query.(type) {
	case *catalog.GatewayServicesQuery:
		a.Value, applied = []*catalog.GatewayService{}, 8
	case *catalog.IntentionsQuery:
		a.Value, a.Index = []*catalog.Intention{}, f.intentions
	}
	if req.Read.MinIndex >= a.Index {
		<-ctx.Done()
		return &wire.Response{Code: wire.Unknown, Err: "gone"}
	}
	return &wire.Response{Answer: a, Applied: applied}
}

// A client that waits for an answer made of two reads gets it when the second one changes. The index promises nothing
// that the older of the two states may lack.
func TestAnswersOfSeveralReads(t *testing.T) {
	t.Parallel()
	const path = "/v1/internal/ui/gateway-intentions/edge"
	w := serve(t, &partsFake{intentions: 7}, "GET", path, "")
	require.Equal(t, "7", w.Header().Get("X-Consul-Index"))
	w = serve(t, &partsFake{intentions: 9}, "GET", path+"?index=7", "")
	require.Equal(t, 200, w.Code, w.Body)
	require.Equal(t, "8", w.Header().Get("X-Consul-Index"), "the gateway may lead to other services since 8")
}

// The services of a deleted peer may have had the highest index of all parts.
func TestTheIndexOfAListWithPeersCountsTheirDeletion(t *testing.T) {
	t.Parallel()
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		if _, ok := req.Read.Query.(*catalog.PeeringsQuery); ok {
			return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.Peering{}, Index: 9}, Applied: 20}
		}
		return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.NodeOverview{}, Index: 5}, Applied: 20}
	}}
	require.Equal(t, "9", serve(t, f, "GET", "/v1/internal/ui/services", "").Header().Get("X-Consul-Index"))
}
