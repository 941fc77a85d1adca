package local

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/acl"
)

var ofDB = catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "db"}}}

// configure defines db and web, each with the token of its name. The check health is of one of them, or of the node.
func (g *guardedCatalog) configure(owner, status string, services ...string) {
	check := CheckDefinition{ID: "health", TTL: time.Hour, Status: status}
	var defs []ServiceDefinition
	for _, name := range services {
		defs = append(defs, ServiceDefinition{Name: name, Token: tokenNamed(name)})
		if name == owner {
			defs[len(defs)-1].Checks = []CheckDefinition{check}
		}
	}
	var ofNode []CheckDefinition
	if owner == "" {
		check.Token = tokenNamed("node")
		ofNode = append(ofNode, check)
	}
	require.NoError(g, g.l.LoadConfigServices(g.now, defs, ofNode))
}

func newMove(t *testing.T) *guardedCatalog {
	g := newGuardedCatalog(t, ofNode)
	g.grant("db", ofDB)
	g.grant("node", ofNode)
	g.restart()
	return g
}

// health returns the catalog's record of the check that moves.
func (g *guardedCatalog) health() *catalog.HealthCheck {
	all := g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value.([]*catalog.HealthCheck)
	i := slices.IndexFunc(all, func(c *catalog.HealthCheck) bool { return c.CheckID == "health" })
	require.GreaterOrEqual(g, i, 0)
	return all[i]
}

func TestCheckMovesBetweenOwnersWithNarrowTokens(t *testing.T) {
	t.Parallel()
	for _, status := range []string{catalog.HealthPassing, catalog.HealthCritical} {
		for _, c := range []struct {
			from, to string
			before   []string
		}{{"db", "web", []string{"db", "web"}}, {"db", "web", []string{"db"}}, {"", "web", []string{"web"}},
			{"", "web", nil}, {"db", "", []string{"db"}}} {
			for _, restart := range []bool{false, true} {
				g := newMove(t)
				g.configure(c.from, status, c.before...)
				g.serve()
				require.Equal(t, c.from, g.health().ServiceID)
				if restart {
					g.l = New(g.l.cfg, g.l.rng, g.now)
				}
				g.configure(c.to, status, "db", "web")
				g.serve() // no time passes, so it needs no further full sync
				require.Equal(t, c.to, g.health().ServiceID, "%+v", c)
				require.Equal(t, status, g.health().Status)
				require.Len(t, g.read(&catalog.NodeServicesQuery{Node: "n1"}).Value.(*catalog.NodeServices).Services, 2)
				require.Empty(t, g.denials(), "%+v", c)
			}
		}
	}
}

// The sessions that depend on the check would end with its deregistration.
func TestTokenForBothOwnersMovesACheckWithoutAGap(t *testing.T) {
	t.Parallel()
	g := newMove(t)
	g.grant("both", catalog.Grants{ServiceIdentities: slices.Concat(ofDB.ServiceIdentities, ofWeb.ServiceIdentities)})
	g.configure("", catalog.HealthPassing, "db", "web")
	require.NoError(t, g.l.RemoveCheck(g.now, "health"))
	require.NoError(t, g.l.AddCheck(g.now, CheckDefinition{Name: "health", ServiceID: "db", TTL: time.Hour}))
	g.serve()
	created := g.health().CreateIndex
	require.NoError(t, g.l.AddCheck(g.now, CheckDefinition{Name: "health", ServiceID: "web", TTL: time.Hour,
		Token: tokenNamed("both")}))
	g.serve()
	require.Equal(t, "web", g.health().ServiceID)
	require.Equal(t, created, g.health().CreateIndex)
}

func TestMoveWithoutTheAgentsToken(t *testing.T) {
	t.Parallel()
	g := newMove(t)
	g.configure("db", catalog.HealthPassing, "db", "web")
	g.serve()
	g.revoke("agent")
	g.advance(3 * time.Minute)
	g.configure("web", catalog.HealthPassing, "db", "web")
	g.serve()
	require.Equal(t, "web", g.health().ServiceID, "the former owner's token removes it")

	g.revoke("web")
	g.configure("db", catalog.HealthPassing, "db", "web")
	g.advance(3 * time.Minute)
	require.Equal(t, "web", g.health().ServiceID, "no token may remove it")
	require.True(t, slices.ContainsFunc(g.l.Denials(), func(d Denial) bool {
		return d.Role == RoleAgent && d.Subject == `the removal of the check "health"`
	}), g.l.Denials())

	g.grant("agent", ofNode)
	g.advance(3 * time.Minute)
	require.Equal(t, "db", g.health().ServiceID)
}

// hideServices restarts the agent with a token that may write its node, and read no service.
func (g *guardedCatalog) hideServices() {
	rules := acl.NewRules()
	rules.Add(acl.Node, "n1", acl.Rule{Policy: acl.MayWrite})
	policy := catalog.Policy{ID: accessorOf("policy"), Name: "only-the-node", Compiled: rules}
	require.Empty(g, g.apply(&catalog.WritePolicy{Create: true, Policy: policy}).Err)
	g.revoke("agent")
	g.grant("agent", catalog.Grants{Policies: []catalog.Link{{ID: policy.ID}}})
	g.restart()
}

func TestMoveThatTheFullSyncCannotSee(t *testing.T) {
	t.Parallel()
	g := newMove(t)
	g.configure("db", catalog.HealthPassing, "db", "web")
	g.serve()
	g.hideServices()
	g.configure("web", catalog.HealthPassing, "db", "web")
	g.serve()
	require.Equal(t, "web", g.health().ServiceID)
}

// The agent would never remove this check by itself, so it must not lend its token for that.
func TestAClientEvictsNoCheckThatTheAgentDoesNotKnow(t *testing.T) {
	t.Parallel()
	g := newMove(t)
	g.hideServices()
	require.NoError(t, g.l.LoadConfigServices(g.now, []ServiceDefinition{{Name: "web", Token: tokenNamed("web")}}, nil))
	g.serve()
	require.Empty(t, g.apply(&catalog.Register{Node: "n1", SkipNodeUpdate: true, Service: &catalog.NodeService{Service: "db"},
		Check: &catalog.HealthCheck{CheckID: "health", ServiceID: "db"}}).Err)
	require.NoError(t, g.l.AddCheck(g.now, CheckDefinition{Name: "health", ServiceID: "web", TTL: time.Hour,
		Token: tokenNamed("web")}))
	g.advance(3 * time.Minute)
	require.Equal(t, "db", g.health().ServiceID)
	require.Contains(t, g.denials(), `check: the check "health"`)
}

// The servers deny an ID that looks like another owner's in the words of a move, but no deregistration helps.
func TestDenialThatOutlastsTheEvictionIsReported(t *testing.T) {
	t.Parallel()
	g := newMove(t)
	web := []ServiceDefinition{{Name: "web", Token: tokenNamed("web")}}
	checks := []CheckDefinition{{ID: "disk", TTL: time.Hour, Token: tokenNamed("node")},
		{Name: "diſk", ServiceID: "web", TTL: time.Hour, Status: catalog.HealthPassing}}
	require.NoError(t, g.l.LoadConfigServices(g.now, web, checks[:1]))
	g.serve()
	require.NoError(t, g.l.LoadConfigServices(g.now, web, checks))
	g.advance(3 * time.Minute)
	require.Len(t, g.denials(), 1)
	require.Len(t, g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value, 1)
}
