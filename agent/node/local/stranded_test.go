package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestServiceWithoutAnyTokenIsStrandedWhileItFails(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	state := func(id string) [2]bool {
		s, _ := g.l.Stranded(100)
		fails, gone := s.Of(id)
		return [2]bool{fails, gone}
	}
	g.revoke("agent")
	g.revoke("web")
	g.advance(3 * time.Minute)
	require.Zero(t, state("web"), "it is healthy")

	g.result(catalog.HealthCritical)
	for range 2 {
		require.Equal(t, [2]bool{true, false}, state("WEB"))
		require.Zero(t, state("db"))
		g.advance(3 * time.Minute)
	}
	names, leftOut := g.l.Stranded(5)
	require.Empty(t, names)
	require.Equal(t, 1, leftOut)

	g.result(catalog.HealthPassing)
	require.Zero(t, state("web"))

	require.NoError(t, g.l.RemoveService(g.now, "web"))
	g.serve()
	require.Equal(t, [2]bool{false, true}, state("web"))
}

// The catalog may have another client's record under the ID.
func TestClaimedServiceIsNeverStranded(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.revoke("agent")
	g.advance(3 * time.Minute)
	require.NoError(t, g.l.AddService(g.now, ServiceDefinition{Name: "db", Token: tokenNamed("unknown"),
		Checks: []CheckDefinition{{TTL: time.Second}}}))
	g.advance(time.Minute)
	stranded, _ := g.l.Stranded(100)
	require.Empty(t, stranded)
}

// A leader of concord.7 leaves the check in the catalog.
func TestAgentWithATokenRemovesTheLeadersCheck(t *testing.T) {
	t.Parallel()
	w := synced(t)
	check := StrandedCheck("web")
	w.oracle.checks[check.CheckID] = check
	w.advance(3 * time.Minute)
	require.NotContains(t, w.oracle.checks, check.CheckID)
}
