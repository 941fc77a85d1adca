package local

import (
	"errors"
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

// A full sync writes a hidden service again, and that must not take along a check that the client may not write.
func TestTheTokenOfAServiceWritesNoCheckThatAnotherClientClaims(t *testing.T) {
	t.Parallel()
	for _, status := range []string{catalog.HealthPassing, catalog.HealthCritical} {
		for _, token := range [][]byte{tokenNamed("web"), nil} {
			g := withHiddenRecords(t)
			require.NoError(t, g.l.AddService(g.now, ServiceDefinition{ID: "w3", Name: "web", Token: tokenNamed("files")}))
			g.serve()
			require.NoError(t, g.l.AddCheck(g.now, CheckDefinition{Name: "health", ServiceID: "w3", TTL: time.Hour,
				Status: status, Token: token}))
			for range 10 {
				g.advance(30 * time.Second)
				require.Equal(t, "db2", g.health().ServiceID)
				require.Contains(t, g.healthy(), "w3")
			}
		}
	}
}

// If ACLs hide nothing, a claim delays the agent's help by one full sync.
func TestAgentThatSeesAllReportsANewCheckWhoseTokenIsGone(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofBoth)
	g.revoke("web")
	g.addHealth("web")
	require.Equal(t, catalog.HealthCritical, g.health().Status)
	require.NoError(t, g.l.RemoveCheck(g.now, "health"))
	g.serve()
	require.Equal(t, []string{"web"}, g.healthy())
}

// loseReplies lets the servers apply the agent's requests, whose replies never arrive.
func (g *guardedCatalog) loseReplies() {
	for _, op := range g.l.Output().Requests {
		if op.After == 0 {
			require.True(g, g.reply(op).Result.OK)
			g.l.Replied(g.now, op.ID, Reply{Err: errors.New("timeout")})
		}
	}
}

func TestHiddenCheckMovesAfterALostReply(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.hideServices()
	g.grant("db", catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "db"}}})
	checks := []CheckDefinition{{ID: "health", TTL: time.Hour, Status: catalog.HealthPassing}}
	require.NoError(t, g.l.AddService(g.now, ServiceDefinition{ID: "w1", Name: "web", Token: tokenNamed("web"), Checks: checks}))
	g.loseReplies()
	require.NoError(t, g.l.AddService(g.now, ServiceDefinition{Name: "db", Token: tokenNamed("db"), Checks: checks}))
	g.advance(time.Minute)
	require.Equal(t, "db", g.health().ServiceID)
}

func TestHiddenSidecarIsRemovedWithItsOwnTokenAfterALostReply(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.hideServices()
	g.grant("edge", catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "web"}, {ServiceName: "edge"}}})
	require.NoError(t, g.l.AddService(g.now, ServiceDefinition{ID: "w1", Name: "web", Port: 80, Token: tokenNamed("web"),
		Sidecar: &ServiceDefinition{Name: "edge", Port: 21000, Token: tokenNamed("edge")}}))
	g.loseReplies()
	g.l.Caller(string(tokenNamed("web")))
	require.NoError(t, g.l.RemoveService(g.now, "w1"))
	g.advance(time.Minute)
	require.Equal(t, []string{"web"}, sortedKeys(g.read(&catalog.NodeServicesQuery{Node: "n1"}).Value.(*catalog.NodeServices).Services))
}

func TestFullSyncWithTheAnonymousTokenEndsNoClaim(t *testing.T) {
	t.Parallel()
	g := withHiddenRecords(t)
	require.Empty(t, g.apply(&catalog.WriteToken{Create: true,
		Token: catalog.Token{AccessorID: catalog.AnonymousID, SecretID: catalog.AnonymousSecret}}).Err)
	tokens := g.l.Tokens()
	tokens.Agent = catalog.Fingerprint("")
	g.l.SetTokens(g.now, tokens)
	g.addWeb("db2")
	g.advance(5 * time.Minute)
	require.NoError(t, g.l.RemoveService(g.now, "db2"))
	g.serve()
	require.Contains(t, g.healthy(), "db2")
}
