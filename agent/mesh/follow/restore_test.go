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
	"concord/catalog/entry"
)

// restorable is an agent whose answers name their epoch, and whose reads end after their wait.
type restorable struct {
	*fake
	restores atomic.Uint64
}

func (a *restorable) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read == nil {
		return a.fake.Do(ctx, req)
	}
	waiting, cancel := context.WithTimeout(ctx, req.Read.Wait)
	defer cancel()
	resp := a.fake.Do(waiting, req)
	if resp.Answer == nil {
		resp = a.fake.Do(ctx, &wire.Request{Read: &wire.Read{Query: req.Read.Query}})
	}
	if resp.Answer != nil {
		resp.Answer.Epoch = catalog.Epoch{Cluster: 1, Restore: a.restores.Load()}
	}
	return resp
}

func startRestorable(t *testing.T) (*restorable, *Follower) {
	inner, _ := start(t)
	a := &restorable{fake: inner}
	return a, New(t.Context(), Config{Datacenter: "dc1", Node: "n1"}, a)
}

func TestImportsOutlastARestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, f := startRestorable(t)
		a.services["gw"] = &catalog.NodeService{Kind: catalog.KindMeshGateway, ID: "gw", Service: "gw"}
		a.local("web", catalog.ProxyConfig{DestinationServiceName: "web",
			Upstreams: []catalog.Upstream{{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 1}}})
		a.peerWithEast()
		gateway, sidecar := follow(t, f, Key{ID: "gw"}), follow(t, f, Key{ID: "web"})
		have := func(wait time.Duration, n int, why string) {
			t.Helper()
			u := after(wait, sidecar).Upstreams[0]
			require.Len(t, u.Endpoints[u.Chain.Nodes[u.Chain.StartNode].Resolver.Target], n, why)
			require.Len(t, after(0, gateway).Ways()["db.default.default.west.external.e.consul"], n, why)
		}
		restore := func() {
			a.restores.Add(1)
			a.importDB("", "")
		}
		a.importDB("", "", "passing", "passing")
		have(time.Second, 2, "at first")
		restore()
		have(refillTime/2, 2, "the peer has not sent them again yet")
		a.importDB("", "", "passing")
		have(time.Second, 1, "what it sends counts at once")
		a.importDB("", "")
		have(time.Second, 0, "and so does a later removal")

		a.importDB("", "", "passing")
		have(time.Minute, 1, "before the next restore")
		restore()
		have(refillTime+time.Second, 0, "the peer never sends them again")
	})
}

func TestBindingsOutlastARestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, f := startRestorable(t)
		a.services["gw"] = &catalog.NodeService{Kind: catalog.KindAPIGateway, ID: "gw", Service: "gw"}
		bound := catalog.ConfigEntry{Kind: entry.Bound, Name: "gw", Text: "{}"}
		a.apply(&catalog.BindGateways{Entries: []catalog.ConfigEntry{bound}})
		v := follow(t, f, Key{ID: "gw"})
		require.NotNil(t, after(time.Second, v).API.Bound)
		a.restores.Add(1)
		bound.Text, bound.ModifyIndex = "", a.index
		a.apply(&catalog.BindGateways{Entries: []catalog.ConfigEntry{bound}})
		require.NotNil(t, after(time.Second, v).API.Bound, "the leader has not bound the routes again yet")
		require.Nil(t, after(refillTime, v).API.Bound)
	})
}
