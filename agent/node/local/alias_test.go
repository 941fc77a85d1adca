package local

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func farAlias(id, node, service string) CheckDefinition {
	return CheckDefinition{Name: id, AliasNode: node, AliasService: service, Status: catalog.HealthWarning}
}

func TestAliasIgnoresFailedAndOutdatedPolls(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		meanwhile func(*world)
		want      string
	}{
		"it fails":        {func(w *world) { w.reply(0, dropped) }, "warning: "},
		"another node":    {func(w *world) { w.do(w.local.AddCheck(0, farAlias("a", "third", "far"))) }, "warning: "},
		"another service": {func(w *world) { w.do(w.local.AddCheck(0, farAlias("a", "other", "db"))) }, "warning: "},
		"it is removed":   {func(w *world) { w.do(w.local.RemoveCheck(0, "a")) }, ": "},
		"another token":   {func(w *world) { w.local.SetTokens(w.now, Tokens{Default: "other"}) }, "warning: "},
		"the node is gone": {func(w *world) { w.respond(Reply{Answers: []catalog.Answer{{}, {}}}) },
			"critical: Node other could not be found"},
	} {
		w := start(t, testConfig())
		w.do(w.local.AddCheck(0, farAlias("a", "other", "far")))
		w.serve()
		w.tick()
		x.meanwhile(w)
		w.serve()
		c, _ := w.local.Check("a")
		require.Equal(t, x.want, c.Check.Status+": "+c.Check.Output, name)
	}
}

func TestPollWithoutRoomIsRetried(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.MaxInFlight = 1
	w := start(t, cfg)
	w.do(w.local.AddCheck(0, farAlias("a", "other", "far")))
	w.do(w.local.AddCheck(0, farAlias("b", "other", "far")))
	w.advance(0)
	require.Contains(t, w.status("b"), catalog.HealthWarning)
	w.advance(aliasBusy)
	require.Equal(t, catalog.HealthPassing, w.oracle.checks["b"].Status)
}

func TestAliasPollsWithItsOwnTokenIfTheAgentsIsDenied(t *testing.T) {
	t.Parallel()
	w, alias := start(t, testConfig()), farAlias("a", "other", "far")
	w.tick()
	w.respond(Reply{Answers: []catalog.Answer{{Filtered: true}, {}}})
	require.Len(t, w.local.Denials(), 1)
	alias.Token = []byte("own")
	w.do(w.local.AddCheck(w.now, alias))
	w.serve()
	w.tick()
	require.Equal(t, "own", w.ops[0].Token)
}

// Each alias quotes the output of the other, so without a bound they would go on until the outputs are full.
func TestCircleOfAliasesEndsAfterAFewRounds(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "a", ServiceID: "web", AliasService: "db"}))
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "b", ServiceID: "db", AliasService: "web"}))
	require.Less(t, strings.Count(w.status("a"), "Aliased check"), 10)
}

// withFarService adds the node "other", whose service db has a warning. The token "narrow" may not read that node.
func withFarService(t *testing.T, agent catalog.Grants) *guardedCatalog {
	g := newGuardedCatalog(t, agent)
	g.grant("narrow", ofNode)
	require.Empty(t, g.apply(&catalog.Register{Node: "other", Address: "10.0.0.9",
		Service: &catalog.NodeService{ID: "db", Service: "db"}, Checks: []*catalog.HealthCheck{{Node: "other",
			CheckID: "db", Name: "db", ServiceID: "db", Status: catalog.HealthWarning, Output: "private"}}}).Err)
	return g
}

func (g *guardedCatalog) aliasAfterPoll() string {
	g.advance(2 * g.l.cfg.AliasInterval)
	c, _ := g.l.Check("a")
	return c.Check.Status + ": " + c.Check.Output
}

const (
	farWarning = `warning: Aliased check "db" failing: private`
	farAdvice  = ". Register the check with a token that has node:read on other and service:read on that service"
	farHidden  = "critical: Node other could not be found, or ACLs hide it" + farAdvice
	farDenied  = "critical: The aliased node or service cannot be read: ACL not found" + farAdvice
)

func TestAliasReadsWithTheTokenOfItsOwner(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		agent          catalog.Grants
		service, check []byte
		api, file      string
	}{
		"the service's token": {ofNode, tokenNamed("web"), nil, farWarning, farWarning},
		"the check's token":   {ofNode, tokenNamed("narrow"), tokenNamed("web"), farWarning, farWarning},
		"a narrow token":      {ofBoth, tokenNamed("web"), tokenNamed("narrow"), farHidden, farWarning},
		"no token":            {ofBoth, nil, nil, farHidden, farWarning},
		"a deleted token":     {ofBoth, tokenNamed("gone"), nil, farDenied, farWarning},
		"no token may":        {ofNode, tokenNamed("gone"), nil, farDenied, farDenied},
	} {
		def := ServiceDefinition{Name: "web", Token: x.service,
			Checks: []CheckDefinition{{ID: "a", AliasNode: "other", AliasService: "db", Token: x.check}}}
		g := withFarService(t, x.agent)
		require.NoError(t, g.l.LoadConfigServices(g.now, []ServiceDefinition{def}, nil))
		require.Equal(t, x.file, g.aliasAfterPoll(), "%s, from a file", name)
		require.NoError(t, g.l.AddService(g.now, def))
		require.Equal(t, x.api, g.aliasAfterPoll(), "%s, from the API", name)
		g.restart(def)
		require.Equal(t, x.api, g.aliasAfterPoll(), "%s, restored", name)
	}
}

func TestAliasFailsWithItsToken(t *testing.T) {
	t.Parallel()
	g, alias := withFarService(t, ofBoth), farAlias("a", "other", "db")
	for _, token := range []string{"first", "second"} {
		g.grant(token, ofBoth)
		alias.Token = tokenNamed(token)
		require.NoError(t, g.l.AddCheck(g.now, alias))
		require.Equal(t, farWarning, g.aliasAfterPoll())
		g.revoke(token)
		require.Equal(t, farDenied, g.aliasAfterPoll())
	}
}

func TestSeparateAliasBorrowsNoTokenFromItsService(t *testing.T) {
	t.Parallel()
	g, alias := withFarService(t, ofBoth), farAlias("a", "other", "db")
	web := ServiceDefinition{Name: "web", Token: tokenNamed("web")}
	require.NoError(t, g.l.AddService(g.now, web))
	alias.ServiceID = "web"
	require.NoError(t, g.l.AddCheck(g.now, alias))
	require.Equal(t, farHidden, g.aliasAfterPoll())
	g.restart(web)
	g.l.Restore(g.now, Persisted{Checks: []CheckDefinition{alias}})
	require.Equal(t, farHidden, g.aliasAfterPoll())
	g.l.SetTokens(g.now, Tokens{Default: string(tokenNamed("web"))})
	require.Equal(t, farWarning, g.aliasAfterPoll())
}

func TestAliasFollowsARemoteCheckWithItsOwnID(t *testing.T) {
	t.Parallel()
	for node, want := range map[string]string{"other": "critical", "N1": "passing"} {
		w := start(t, testConfig())
		w.oracle.other = map[string]*catalog.HealthCheck{"c": {CheckID: "c", Status: catalog.HealthCritical}}
		w.do(w.local.AddCheck(0, CheckDefinition{Name: "c", AliasNode: node}))
		w.advance(time.Minute)
		require.Equal(t, want, w.oracle.checks["c"].Status, node)
	}
}
