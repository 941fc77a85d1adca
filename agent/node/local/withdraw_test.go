package local

import (
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
	"concord/store"
	"concord/store/memstore"
)

// guardedCatalog is the real catalog, with ACLs that deny by default.
type guardedCatalog struct {
	*testing.T
	l      *State
	now    time.Duration
	db     *memstore.Store
	index  uint64
	writes []Op // that were allowed
}

func accessorOf(name string) string {
	return fmt.Sprintf("00000000-0000-4000-8000-%012x", crc32.ChecksumIEEE([]byte(name)))
}

func tokenNamed(name string) []byte { return fingerprint(accessorOf(name + " secret")) }

var (
	ofNode = catalog.Grants{NodeIdentities: []catalog.NodeIdentity{{NodeName: "n1", Datacenter: "dc1"}}}
	ofWeb  = catalog.Grants{ServiceIdentities: []catalog.ServiceIdentity{{ServiceName: "web"}}}
	ofBoth = catalog.Grants{NodeIdentities: ofNode.NodeIdentities, ServiceIdentities: ofWeb.ServiceIdentities}
)

// newGuardedCatalog has an agent with a passing instance of web, which has the token web and a check that runs.
func newGuardedCatalog(t *testing.T, agent catalog.Grants) *guardedCatalog {
	g := &guardedCatalog{T: t, db: memstore.Open(memstore.NewDisk())}
	g.grant("agent", agent)
	g.grant("web", ofWeb)
	g.restart()
	require.NoError(t, g.l.AddService(0, probedWeb("web")))
	g.result(catalog.HealthPassing)
	require.Equal(t, []string{"web"}, g.healthy())
	return g
}

func probedWeb(token string) ServiceDefinition {
	return ServiceDefinition{Name: "web", Port: 80, Token: tokenNamed(token),
		Checks: []CheckDefinition{{ID: "probe", TCP: "x:1", Interval: time.Second}}}
}

func (g *guardedCatalog) restart(services ...ServiceDefinition) {
	cfg := testConfig()
	cfg.Tokens = Tokens{Agent: string(tokenNamed("agent")), Configured: catalog.Fingerprint(""),
		Default: catalog.Fingerprint("")}
	g.l = New(cfg, prng.New(1), g.now)
	g.l.Pause()
	g.l.Restore(g.now, Persisted{Services: services})
	g.l.Resume(g.now)
	g.serve()
}

func (g *guardedCatalog) apply(cmd catalog.Command) catalog.Result {
	g.index++
	b := g.db.NewBatch()
	r, _, err := catalog.Apply(b, g.index, cmd, nil)
	require.NoError(g, err)
	require.NoError(g, b.Commit(store.NoSync))
	return r
}

func (g *guardedCatalog) grant(name string, grants catalog.Grants) {
	require.Empty(g, g.apply(&catalog.WriteToken{Create: true,
		Token: catalog.Token{AccessorID: accessorOf(name), SecretID: accessorOf(name + " secret"), Grants: grants}}).Err)
}

func (g *guardedCatalog) revoke(name string) {
	require.Empty(g, g.apply(&catalog.DeleteToken{AccessorID: accessorOf(name)}).Err)
}

func (g *guardedCatalog) read(q catalog.Query) catalog.Answer {
	snap, err := g.db.NewSnapshot()
	require.NoError(g, err)
	defer snap.Close()
	a, err := catalog.Run(snap, q)
	require.NoError(g, err)
	return a
}

func (g *guardedCatalog) serve() {
	for ops, rounds := g.l.Output().Requests, 0; len(ops) > 0; ops = g.l.Output().Requests {
		rounds++
		require.Less(g, rounds, 100, "the syncs do not end")
		for _, op := range ops {
			if op.After == 0 {
				g.l.Replied(g.now, op.ID, g.reply(op))
			}
		}
	}
}

func (g *guardedCatalog) reply(op Op) (r Reply) {
	client := catalog.Client{Token: op.Token, Datacenter: "dc1"}
	if op.Command != nil {
		if r.Result = g.apply(&catalog.Guarded{Client: client, Command: op.Command}); r.Result.OK {
			g.writes = append(g.writes, op)
		}
	}
	for _, q := range op.Queries {
		rights := g.read(&catalog.RightsQuery{Client: client}).Value.(*catalog.Rights)
		a, err := catalog.Redact(rights, time.Time{}, q, g.read(q))
		if err != nil {
			return Reply{Err: err, Denied: true}
		}
		r.Answers = append(r.Answers, a)
	}
	return r
}

func (g *guardedCatalog) advance(d time.Duration) {
	end := g.now + d
	for g.serve(); g.l.NextDeadline() <= end; g.serve() {
		g.now = g.l.NextDeadline()
		g.l.Tick(g.now)
	}
	g.now = end
}

func (g *guardedCatalog) result(status string) {
	require.NoError(g, g.l.UpdateCheck(g.now, "probe", status, ""))
	g.serve()
}

// healthy lists the instances in the catalog that no critical check concerns.
func (g *guardedCatalog) healthy() (ids []string) {
	checks := g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value.([]*catalog.HealthCheck)
	for _, id := range sortedKeys(g.read(&catalog.NodeServicesQuery{Node: "n1"}).Value.(*catalog.NodeServices).Services) {
		if !slices.ContainsFunc(checks, func(c *catalog.HealthCheck) bool {
			return c.Status == catalog.HealthCritical && (c.ServiceID == "" || c.ServiceID == id)
		}) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (g *guardedCatalog) denials() (all []string) {
	for _, d := range g.l.Denials() {
		all = append(all, string(d.Role)+": "+d.Subject)
	}
	return all
}

func TestAgentTokenReportsTheStatusAndNothingElse(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofBoth)
	g.revoke("web")
	g.result(catalog.HealthCritical)
	require.Empty(t, g.healthy())
	g.result(catalog.HealthPassing)
	require.Equal(t, []string{"web"}, g.healthy())

	moved, second := probedWeb("web"), ServiceDefinition{ID: "second", Name: "web", Token: tokenNamed("web")}
	moved.Port = 666
	require.NoError(t, g.l.AddService(g.now, moved))
	require.NoError(t, g.l.AddService(g.now, second))
	require.NoError(t, g.l.AddCheck(g.now, CheckDefinition{Name: "new", TTL: time.Hour, Status: catalog.HealthPassing,
		Token: tokenNamed("web")}))
	g.advance(5 * time.Minute)
	require.Equal(t, []string{"web"}, g.healthy())
	require.Equal(t, 80, g.read(&catalog.NodeServicesQuery{Node: "n1"}).Value.(*catalog.NodeServices).Services["web"].Port)
	require.Len(t, g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value, 1)
	require.Equal(t, []string{`service: the service "second"`, `service: the service "web"`, `check: the check "new"`},
		g.denials())
}

func TestWithdrawnServiceReturnsWithItsToken(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.revoke("web")
	g.result(catalog.HealthCritical)
	require.Empty(t, g.healthy())
	g.result(catalog.HealthPassing)
	g.advance(5 * time.Minute)
	require.Empty(t, g.healthy())
	require.Equal(t, []string{`service: the service "web"`}, g.denials())
	g.grant("web", ofWeb)
	g.advance(2 * time.Minute)
	require.Equal(t, []string{"web"}, g.healthy())
	require.Empty(t, g.denials())
}

// After a restart checks are critical until their first result, and so are the aliases of sidecars.
func TestRestartWithdrawsOnlyWhatFails(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	alias := ServiceDefinition{ID: "alias", Name: "web", Token: tokenNamed("web"),
		Checks: []CheckDefinition{{AliasService: "web"}}}
	require.NoError(t, g.l.AddService(0, alias))
	g.serve()
	g.revoke("web")
	g.restart(probedWeb("web"), alias)
	g.advance(3 * time.Second)
	g.result(catalog.HealthPassing)
	g.advance(5 * time.Minute)
	require.Equal(t, []string{"alias", "web"}, g.healthy())

	g.restart(probedWeb("web"), alias)
	g.result(catalog.HealthCritical)
	g.advance(resultPoll)
	require.Empty(t, g.healthy())
}

func TestFailingNodeWithoutTokens(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	maintain := func(on bool) {
		require.NoError(t, g.l.Maintenance(g.now, "", on, "", tokenNamed("gone")))
		g.serve()
	}
	for _, agentToken := range []bool{true, false} {
		if !agentToken {
			g.revoke("agent")
		}
		maintain(true)
		require.Empty(t, g.healthy())
		g.writes = nil
		g.advance(5 * time.Minute)
		for _, op := range g.writes {
			if r, ok := op.Command.(*catalog.Register); ok {
				require.Nil(t, r.Service, "a full sync brings it back for a moment")
			}
		}
		maintain(false)
		require.Equal(t, []string{"web"}, g.healthy())
	}
}

// A denied change of a service holds back neither a check with a token of its own, nor a failure.
func TestDeniedWriteHoldsBackNoOther(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.grant("monitor", ofWeb)
	g.revoke("web")
	g.revoke("agent")
	changed := probedWeb("web")
	changed.Port++
	require.NoError(t, g.l.AddService(0, changed))
	require.NoError(t, g.l.AddCheck(0, CheckDefinition{Name: "own", ServiceID: "web", TTL: time.Hour,
		Status: catalog.HealthPassing, Token: tokenNamed("monitor")}))
	g.serve()
	require.Len(t, g.read(&catalog.NodeChecksQuery{Node: "n1"}).Value, 2)
	g.result(catalog.HealthCritical)
	require.Empty(t, g.healthy())
}

func TestNoTokenIsLeft(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.revoke("web")
	g.revoke("agent")
	g.result(catalog.HealthCritical)
	before := g.index
	g.advance(10 * time.Minute)
	require.LessOrEqual(t, g.index-before, uint64(10*7), "each token is tried once a minute for each write")
	require.Equal(t, []string{"agent: its node", `service: the service "web"`, `agent: the removal of the service "web"`},
		g.denials())
	require.NoError(t, g.l.RemoveService(g.now, "web"))
	g.advance(5 * time.Minute)
	require.Equal(t, []string{"web"}, g.healthy())
	g.grant("agent", ofNode)
	g.advance(g.l.cfg.RetryIntervalMax)
	require.Empty(t, g.healthy())
	require.Empty(t, g.denials())
}

// as makes a client's change, and returns who the history would name for each write that follows.
func (g *guardedCatalog) as(token string, change func() error) (authors []string) {
	g.writes = nil
	g.l.Note("client")
	g.l.Caller(string(tokenNamed(token)))
	require.NoError(g, change())
	g.l.Await(func() {})
	g.serve()
	for _, op := range g.writes {
		author := "another token"
		if op.Unattributed {
			author = "nobody"
		} else if op.Token == string(tokenNamed(token)) {
			author = token
		}
		authors = append(authors, author)
	}
	return authors
}

func TestHeartbeatNeedsAValidTokenToPass(t *testing.T) {
	t.Parallel()
	for _, agent := range []catalog.Grants{ofNode, ofBoth} {
		g := newGuardedCatalog(t, agent)
		g.grant("new", ofWeb)
		beat := func(status string) func() error {
			return func() error { return g.l.SetTTL(g.now, "ttl", status, "") }
		}
		require.NoError(t, g.l.AddCheck(0, CheckDefinition{Name: "ttl", ServiceID: "web", TTL: time.Hour,
			Status: catalog.HealthPassing}))
		g.serve()
		g.revoke("web")
		require.Equal(t, []string{"nobody"}, g.as("web", beat(catalog.HealthCritical)))
		require.Empty(t, g.as("web", beat(catalog.HealthPassing)))
		g.advance(5 * time.Minute)
		require.Empty(t, g.healthy())
		require.NotContains(t, g.as("new", beat(catalog.HealthPassing)), "another token")
		require.Equal(t, []string{"web"}, g.healthy())
	}
}

func TestMergedChangesNameNobody(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.grant("ops", ofWeb)
	g.l.Pause()
	g.as("ops", func() error { return g.l.Maintenance(0, "web", true, "", tokenNamed("ops")) })
	changed := probedWeb("web")
	changed.Port++
	require.Equal(t, []string{"nobody"}, g.as("web", func() error {
		defer g.l.Resume(0)
		return g.l.AddService(0, changed)
	}))
	require.Equal(t, []string{"ops"}, g.as("ops", func() error { return g.l.RemoveService(0, "web") }))
}

// failingNode returns an agent that has withdrawn web, because it may not write the failure of the node's check disk.
func failingNode(t *testing.T) *guardedCatalog {
	g := newGuardedCatalog(t, ofNode)
	g.revoke("agent")
	require.NoError(t, g.l.AddCheck(g.now, ttlCheck("disk", "")))
	require.NoError(t, g.l.SetTTL(g.now, "disk", catalog.HealthCritical, ""))
	g.serve()
	require.Empty(t, g.healthy())
	return g
}

func TestServicesFollowEachUnseenFailureOfTheNode(t *testing.T) {
	t.Parallel()
	g := failingNode(t)
	require.NoError(t, g.l.SetTTL(g.now, "disk", catalog.HealthPassing, ""))
	g.serve()
	require.Equal(t, []string{"web"}, g.healthy())
	require.NoError(t, g.l.SetTTL(g.now, "disk", catalog.HealthCritical, ""))
	g.serve()
	require.Empty(t, g.healthy())
}

func TestCheckThatNoLongerFailsTheNodeHoldsBackNoService(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*State) error{
		"it passes":       func(l *State) error { return l.SetTTL(0, "disk", catalog.HealthPassing, "") },
		"it is removed":   func(l *State) error { return l.RemoveCheck(0, "disk") },
		"it moves to web": func(l *State) error { return l.AddCheck(0, ttlCheck("disk", "web")) },
	} {
		g := failingNode(t)
		require.NoError(t, change(g.l))
		require.NoError(t, g.l.AddService(0, ServiceDefinition{ID: "second", Name: "web", Token: tokenNamed("web")}))
		g.serve()
		require.Contains(t, g.healthy(), "second", name)
	}
}

func TestCheckThatWaitsForAResultDoesNotFail(t *testing.T) {
	t.Parallel()
	probe := func(service string) CheckDefinition {
		return CheckDefinition{Name: "probe", ServiceID: service, TCP: "x:1", Interval: time.Second}
	}
	for name, x := range map[string]struct {
		check, untried CheckDefinition
		fails          bool
	}{
		"a TTL check":                   {CheckDefinition{TTL: time.Hour}, probe(""), true},
		"an alias of another node":      {CheckDefinition{AliasNode: "other"}, probe("db"), false},
		"an alias whose node waits":     {CheckDefinition{AliasService: "web"}, probe(""), false},
		"an alias of a missing service": {CheckDefinition{AliasService: "gone"}, probe("db"), true},
	} {
		w := synced(t)
		x.check.Name = "x"
		w.do(w.local.RemoveCheck(0, "c"))
		w.do(w.local.AddCheck(0, x.untried))
		w.do(w.local.AddCheck(0, x.check))
		require.Equal(t, x.fails, w.local.fails(w.local.check("x")), name)
	}
}

func TestAliasOfAnotherNodeWaitsForNoLocalCheck(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "probe", TCP: "x:1", Interval: time.Second}))
	w.do(w.local.AddCheck(0, farAlias("x", "other", "gone")))
	w.advance(0)
	require.True(t, w.local.fails(w.local.check("x")))
}

func TestFullSyncTellsWhichStatusTheAgentsTokenMayReport(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofBoth)
	g.result(catalog.HealthCritical)
	g.revoke("web")
	g.restart(probedWeb("web"))
	g.result(catalog.HealthPassing)
	require.Equal(t, []string{"web"}, g.healthy())
}

func TestHeartbeatBringsBackAServiceThatWasWithdrawnAfterARestart(t *testing.T) {
	t.Parallel()
	g, web := newGuardedCatalog(t, ofBoth), probedWeb("web")
	web.Checks = []CheckDefinition{ttlCheck("probe", "")}
	g.restart(web)
	g.result(catalog.HealthPassing)
	g.revoke("web")
	g.revoke("agent")
	g.grant("agent", ofNode)
	g.result(catalog.HealthCritical)
	require.IsType(t, &catalog.Deregister{}, g.writes[len(g.writes)-1].Command)
	g.grant("client", ofWeb)
	g.l.Caller(string(tokenNamed("client")))
	g.result(catalog.HealthPassing)
	require.Equal(t, []string{"web"}, g.healthy())
}
