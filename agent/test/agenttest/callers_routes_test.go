package agenttest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/agent/test/routecalls"
)

// readRoutes has each GET route, without "GET /v1/".
var readRoutes = func() map[string]routecalls.Read {
	routes := map[string]routecalls.Read{}
	for _, c := range routecalls.Reads() {
		routes[strings.TrimPrefix(routeOfRequest(c.Request).Pattern, "/v1/")] = *c.Read
	}
	return routes
}()

func TestEveryReadNamesItsCallers(t *testing.T) {
	t.Parallel()
	var documented []string
	for _, r := range documentedRoutes(t) {
		if name, reads := strings.CutPrefix(r.name, "GET /v1/"); reads {
			documented = append(documented, name)
		}
	}
	assert.ElementsMatch(t, documented, slices.Collect(maps.Keys(readRoutes)), "each GET needs a Read in routecalls.All")
	assert.Len(t, routecalls.Reads(), len(readRoutes), "a GET has one Read")
	for name, r := range readRoutes {
		assert.False(t, r.Varies && (r.Streams || r.RPC != ""), "%s has other callers, so its body must be compared", name)
		assert.False(t, r.RPC == "" && r.Arg+r.Reply != "", "%s lacks its method", name)
	}
}
