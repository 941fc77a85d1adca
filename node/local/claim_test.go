package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
)

// withHiddenRecords has the instance db2 of db and its check in the catalog alone. The agent's token may remove them, but not
// read them, and the token for its files may write db and web.
func withHiddenRecords(t *testing.T) *guardedCatalog {
	g := newGuardedCatalog(t, ofNode)
	g.hideServices()
	g.grant("files", catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "db"}, {ServiceName: "web"}}})
	tokens := g.l.Tokens()
	tokens.Configured = string(tokenNamed("files"))
	g.l.SetTokens(g.now, tokens)
	g.addWeb("w1")
	g.addWeb("w2")
	require.Empty(t, g.apply(&catalog.Register{Node: "n1", SkipNodeUpdate: true,
		Service: &catalog.NodeService{ID: "db2", Service: "db"},
		Check:   &catalog.HealthCheck{CheckID: "health", ServiceID: "db2", Status: catalog.HealthPassing}}).Err)
	return g
}

func (g *guardedCatalog) addWeb(id string, checks ...CheckDefinition) {
	require.NoError(g, g.l.AddService(g.now, ServiceDefinition{ID: id, Name: "web", Token: tokenNamed("web"), Checks: checks}))
	g.serve()
}

func (g *guardedCatalog) addHealth(service string) {
	require.NoError(g, g.l.AddCheck(g.now, CheckDefinition{Name: "health", ServiceID: service, TTL: time.Hour,
		Token: tokenNamed("web")}))
	g.serve()
}

// restartWithDisk starts the agent again with what it would have saved.
func (g *guardedCatalog) restartWithDisk() {
	p, cfg := Persisted{Ports: g.l.ports}, g.l.cfg
	for _, s := range g.l.Services() {
		p.Services = append(p.Services, s.Definition)
	}
	for _, c := range g.l.Checks() {
		p.Checks = append(p.Checks, c.Definition)
	}
	cfg.Tokens = g.l.Tokens()
	g.l = New(cfg, prng.New(1), g.now)
	g.l.Restore(g.now, p)
}

func TestAClientChangesNoHiddenRecordByItsID(t *testing.T) {
	t.Parallel()
	failing := CheckDefinition{ID: "fails", TTL: time.Hour, Status: catalog.HealthCritical}
	removeService := func(g *guardedCatalog) { require.NoError(g, g.l.RemoveService(g.now, "db2")) }
	removeCheck := func(g *guardedCatalog) { require.NoError(g, g.l.RemoveCheck(g.now, "health")) }
	for name, c := range map[string]struct{ first, then func(*guardedCatalog) }{
		"deregister the service": {func(g *guardedCatalog) { g.addWeb("db2") }, removeService},
		"fail the service":       {func(g *guardedCatalog) { g.addWeb("db2") }, func(g *guardedCatalog) { g.addWeb("db2", failing) }},
		"maintain the service": {func(g *guardedCatalog) { g.addWeb("db2") }, func(g *guardedCatalog) {
			require.NoError(g, g.l.Maintenance(g.now, "db2", true, "", tokenNamed("web")))
		}},
		"let a standby take the ID": {func(g *guardedCatalog) { g.addWeb("DB2"); g.addWeb("db2") }, func(g *guardedCatalog) {
			removeService(g)
			g.serve()
			require.NoError(g, g.l.RemoveService(g.now, "DB2"))
		}},
		"deregister the check": {func(g *guardedCatalog) { g.addHealth("w1") }, removeCheck},
		"move the check":       {func(g *guardedCatalog) { g.addHealth("w1") }, func(g *guardedCatalog) { g.addHealth("w2") }},
		"fail the check": {func(g *guardedCatalog) { g.addHealth("w1") }, func(g *guardedCatalog) {
			require.NoError(g, g.l.SetTTL(g.now, "health", catalog.HealthCritical, "down"))
		}},
	} {
		for _, order := range []string{"after the denial", "before the denial", "after a restart"} {
			t.Run(name+" "+order, func(t *testing.T) {
				g := withHiddenRecords(t)
				db := &catalog.HealthServiceQuery{Service: "db"}
				before := g.read(db).Value
				require.Len(t, before, 1)
				if order == "before the denial" {
					g.l.Pause()
				}
				if c.first(g); order == "after a restart" {
					g.restartWithDisk()
				}
				c.then(g)
				g.l.Resume(g.now)
				g.advance(5 * time.Minute)
				require.Equal(t, before, g.read(db).Value)
			})
		}
	}
}

func TestADeletedClaimLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	g := withHiddenRecords(t)
	g.addWeb("db2", ttlCheck("c", ""))
	g.addHealth("w1")
	require.Equal(t, DeniedClaims{Services: []string{"db2"}, Checks: []string{"c", "health"}}, g.l.ports.Denied)
	require.NoError(t, g.l.RemoveService(g.now, "db2"))
	require.NoError(t, g.l.RemoveCheck(g.now, "health"))
	g.serve()
	require.Len(t, g.l.services, 2)
	require.Empty(t, g.l.checks)
	require.Empty(t, g.l.claims)
	require.True(t, g.l.ports.empty())
	g.advance(5 * time.Minute)
	require.Empty(t, g.denials())
}

// A scheduler often deletes the token of a service before it deregisters the service.
func TestAgentRemovesItsHiddenRecordsAfterTheirTokenIsGone(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		g := withHiddenRecords(t)
		g.addWeb("w1", ttlCheck("c", ""))
		if g.revoke("web"); restart {
			g.restartWithDisk()
		}
		g.advance(5 * time.Minute)
		require.NoError(t, g.l.RemoveCheck(g.now, "c"))
		require.NoError(t, g.l.RemoveService(g.now, "w2"))
		g.serve()
		require.NotContains(t, g.read(&catalog.NodeServicesQuery{Node: "n1"}).Value.(*catalog.NodeServices).Services, "w2")
		for _, c := range g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value.([]*catalog.HealthCheck) {
			require.NotEqual(t, "c", c.CheckID)
		}
	}
}

func TestADeniedClaimEndsWhenItsIDIsFree(t *testing.T) {
	t.Parallel()
	g := withHiddenRecords(t)
	g.addWeb("db2")
	require.Empty(t, g.apply(&catalog.Deregister{Node: "n1", ServiceID: "db2"}).Err)
	g.advance(5 * time.Minute)
	require.Contains(t, g.healthy(), "db2")
	require.True(t, g.l.ports.empty())
	g.revoke("web")
	require.NoError(t, g.l.RemoveService(g.now, "db2"))
	g.serve()
	require.NotContains(t, g.healthy(), "db2")
}
