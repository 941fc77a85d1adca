package agenttest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type place struct {
	Node  string
	Coord struct {
		Vec           []float64
		Error, Height float64
	}
}

func TestCoordinates(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		client := c.Clients[0]
		for _, a := range c.Agents() {
			a.awaitLen("/v1/coordinate/nodes", 4)
		}
		w.await("coordinates that are sure of themselves", func() bool {
			return !slices.ContainsFunc(get[[]place](client, "/v1/coordinate/nodes"), func(at place) bool {
				return len(at.Coord.Vec) != 8 || at.Coord.Error >= 1.5 || at.Coord.Height <= 0
			})
		})
		require.Len(w, get[[]place](client, "/v1/coordinate/node/s1"), 1)
		require.Equal(w, 404, client.Try("GET", "/v1/coordinate/node/nobody", "").Status)
		require.NotNil(w, get[map[string]any](client, "/v1/agent/self")["Coord"])

		for _, a := range c.Agents() {
			a.Put("/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
		}
		for _, a := range c.Agents() {
			a.awaitLen("/v1/health/service/web", 4)
			require.Equal(w, a.Name, get[[]place](a, "/v1/catalog/nodes?near=_agent")[0].Node)
			require.Equal(w, a.Name, get[[]place](a, "/v1/catalog/service/web?near=_agent")[0].Node)
			require.Equal(w, a.Name, get[[]place](client, "/v1/health/state/any?near="+a.Name)[0].Node)
			require.Equal(w, a.Name, get[[]struct{ Node place }](a, "/v1/health/service/web?near=_agent")[0].Node.Node)
		}

		require.Regexp(w, `^Estimated s1 <-> s2 rtt: \d+\.\d{3} ms \(using LAN coordinates\)\n$`, client.run("rtt", "s1", "s2"))
		require.Regexp(w, `^Estimated s3 <-> c1 rtt: \d+\.\d{3} ms \(using LAN coordinates\)\n$`, client.run("rtt", "s3"))
		awaitWANRoundTrip(c.Servers[0], "s1.dc1", "s2.dc1")

		// A node without an agent has a coordinate if a client sets one.
		client.Put("/v1/catalog/register", `{"Node": "printer", "Address": "10.0.0.9"}`)
		client.Put("/v1/coordinate/update",
			`{"Node": "printer", "Coord": {"Vec": [1, 0, 0, 0, 0, 0, 0, 0], "Error": 0.1, "Height": 0.001}}`)
		client.awaitLen("/v1/coordinate/node/printer", 1)
		far := get[[]place](client, "/v1/catalog/nodes?near=_agent")
		require.Equal(w, "printer", far[len(far)-1].Node)
		require.Equal(w, "printer", get[[]place](client, "/v1/catalog/nodes?near=printer")[0].Node)
	})
}

func awaitWANRoundTrip(a *Agent, from, to string) {
	a.w.Helper()
	var out string
	a.w.await("coordinates in the WAN pool", func() bool {
		var code int
		out, code = a.CLI("rtt", "-wan", from, to)
		return code == 0
	})
	require.Regexp(a.w, `^Estimated `+from+` <-> `+to+` rtt: \d+\.\d{3} ms \(using WAN coordinates\)\n$`, out)
}

// locatesOtherDatacenter sees the servers of both datacenters in the space of the WAN pool.
func locatesOtherDatacenter(w *World, a *Agent) {
	var maps []struct {
		Datacenter  string
		Coordinates []place
	}
	w.await("coordinates of all servers", func() bool {
		a.JSON("/v1/coordinate/datacenters", &maps)
		return len(maps) == 2 && len(maps[0].Coordinates) == 3 && len(maps[1].Coordinates) == 3
	})
	require.Equal(w, "dc2", maps[1].Datacenter)
	require.Equal(w, "dc2-s1", maps[1].Coordinates[0].Node)
	awaitWANRoundTrip(a, "dc1-s2.dc1", "dc2-s3.dc2")
}
