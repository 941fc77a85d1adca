package sidecar

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// An agent that has just restarted may not know an upstream's endpoints yet.
func TestUnknownEndpointsKeepTheLastOnes(t *testing.T) {
	t.Parallel()
	for _, prepared := range []bool{false, true} {
		w := newWorld(t, domain)
		api, web := w.sidecar("api", echo(t), "tcp"), w.sidecar("web", echo(t), "tcp")
		w.run(api)
		u, at := calls(w, web, "tcp", "api", api)
		if prepared {
			u.Chain, u.Identities = nil, []string{api.Leaf.ServiceURI}
			u.Endpoints = map[string][]state.Endpoint{"": endpoints(api)}
		}
		p := w.run(web)
		with := func(list []state.Endpoint) {
			next, changed := *web, *u
			changed.Endpoints, changed.Identities = map[string][]state.Endpoint{}, nil
			for id := range u.Endpoints {
				changed.Endpoints[id] = list
			}
			next.Upstreams, next.Leaf = []*state.Upstream{&changed}, w.leaf("web")
			require.NoError(t, p.Set(&next))
		}
		with(nil)
		require.False(t, refused(at))
		with([]state.Endpoint{})
		require.True(t, refused(at))
	}
}

// Otherwise a gateway would go on dialling the last instances of an exported service that is gone.
func TestExportWithoutAServiceIsKnownToBeEmpty(t *testing.T) {
	t.Parallel()
	s := meshGateway(t)
	s.MeshGateway.Exported = []*catalog.Exported{{Service: "api", Peers: []string{"west"}}}
	require.Equal(t, map[string][]state.Endpoint{catalog.PeerServerName("api", "west", domain): {}}, s.Ways())
}
