package agenttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/agent/test/routecalls"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/catalogtest"
)

// notDrawn gives the reason for each route, command, procedure or query that no generator draws.
var notDrawn = map[string]string{
	"POST /v1/stream":               "It only runs the handlers of GET routes, and its response never ends.",
	"PUT /v1/snapshot/undo/{index}": "It restores as PUT /v1/snapshot does. restore_undo_test.go kills a server at each step.",

	// TestProceduresWhoseResponsesAreLost in node also has those of these that an agent forwards.
	"*wire.BootstrapPromise": "No route calls it. Servers do while they form a cluster, also under the simulator's faults.",
	"*wire.BootstrapRelease": "No route calls it. It takes a BootstrapPromise back.",
	"*wire.Introduce":        "No route calls it. It creates a new agent's token as Login does, with a write ID.",
	"*wire.SignAuthority":    "No route calls it, and it stores nothing.",
	"*wire.WhoAreYou":        "No route calls it, and it only reads.",
	"*wire.Clients":          "It only reads, and bypasses Agent.Do, where this test would see it.",
}

// A check finds nothing in what no generator draws. So this test runs the generators of TestOutcomesOfRequests and of
// catalog/catalogtest. It fails for each route other than a GET, and for each procedure, command and query, that no
// generator draws, unless notDrawn gives the reason. docs/api.md is made from the same table of routes.
func TestEverythingIsDrawn(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a dozen clusters")
	}
	t.Parallel()
	routes := documentedRoutes(t)
	all := slices.Concat(typeNames(wire.Procedures()), typeNames(catalog.Commands()), typeNames(catalog.Queries()))
	for _, r := range routes {
		if !strings.HasPrefix(r.name, "GET ") {
			all = append(all, r.name)
		}
	}
	commands, queries := catalogtest.Drawn()
	drawn := slices.Concat(drawnRequests(t, routes), typeNames(commands), typeNames(queries))
	for _, name := range all {
		if slices.Contains(drawn, name) {
			assert.Empty(t, notDrawn[name], "%s is drawn: remove it from notDrawn", name)
		} else {
			assert.NotEmpty(t, notDrawn[name], "no generator draws %s: see docs/extending.md", name)
		}
	}
	for name := range notDrawn {
		assert.True(t, slices.Contains(all, name), "%s does not exist: remove it from notDrawn", name)
	}
}

// drawnRequests makes a request of each generator. It names the routes that have succeeded, and their procedures.
func drawnRequests(t *testing.T, routes []documentedRoute) (names []string) {
	for _, group := range requestGroups {
		t.Run(group.name, func(t *testing.T) {
			Run(t, func(w *World) {
				r := &trialRunner{w: w, group: group}
				for _, g := range group.generators {
					if made := r.withoutFault(&g); made.response.OK() {
						route, _ := routeOf(w.T, routecalls.Call{Request: g.request}, routes)
						names = append(append(names, route), typeNames(made.procedures)...)
					}
				}
			})
		})
	}
	return names
}

func typeNames[T any](values []T) (names []string) {
	for _, v := range values {
		names = append(names, fmt.Sprintf("%T", v))
	}
	return names
}
