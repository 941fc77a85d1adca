package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

var denial = Reply{Result: catalog.Result{Err: "Permission denied", Denied: true}}

func TestDeniedWriteIsRetriedWithTheNextChange(t *testing.T) {
	t.Parallel()
	add := func(w *world) error { return w.local.AddService(0, ServiceDefinition{Name: "new"}) }
	addCheck := func(w *world) error { return w.local.AddCheck(0, ttlCheck("new", "")) }
	warn := func(w *world) error { return w.local.SetTTL(0, "new", catalog.HealthWarning, "") }
	for _, changes := range [][2]func(*world) error{{add, add}, {addCheck, addCheck}, {addCheck, warn}} {
		w := synced(t)
		w.do(changes[0](w))
		w.respond(denial)
		require.Empty(t, w.ops)
		w.do(changes[1](w))
		w.serve()
		w.requireInSync()
	}
}

func TestDeniedRemovalWaitsForTheNextFullSync(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveCheck(0, "c"))
	w.respond(denial)
	require.Empty(t, w.ops)
	require.Equal(t, []Denial{{RoleAgent, `the removal of the check "c"`, denial.Result.Err}}, w.local.Denials())
	w.fullSync()
	w.requireInSync()
}

func TestDeniedRemovalDoesNotBlockTheChecksReturn(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveCheck(0, "c"))
	w.do(w.local.AddCheck(0, ttlCheck("c", "db")))
	w.respond(denial)
	w.serve()
	w.requireInSync()
}

// The catalog is right, because another token has written it. Only a write shows that the denied one works again.
func TestFullSyncRetriesADeniedToken(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, ""))
	w.do(w.local.AddService(0, ServiceDefinition{Name: "new"}))
	for range 2 {
		w.oracle.apply(w.ops[0].Command)
		w.respond(denial)
	}
	require.Len(t, w.local.Denials(), 2)
	w.fullSync()
	require.Empty(t, w.local.Denials())
}

func TestAgentThatMayNotReadWritesEverythingAgain(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddService(0, ServiceDefinition{Name: "new", EnableTagOverride: true}))
	w.respond(denial)
	clear(w.oracle.checks)
	w.tick()
	w.respond(Reply{Err: errLost, Denied: true})
	w.serve()
	w.requireInSync()
}

func TestNoCheckTravelsWithTheTokenOfAnother(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.local.Pause()
	for _, id := range []string{"a", "b"} {
		c := ttlCheck(id, "web")
		c.Token = []byte(id)
		w.do(w.local.AddCheck(0, c))
	}
	w.local.Resume(0)
	w.drain()
	require.Len(t, w.ops[0].Command.(*catalog.Register).Checks, 1)
}

func TestAgentLendsItsTokenToAChangedCheckOnlyForAFailure(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofBoth)
	g.revoke("web")
	changed := probedWeb("web")
	changed.Checks[0].Notes = "of a revoked token"
	g.writes = nil
	require.NoError(t, g.l.AddService(g.now, changed))
	g.advance(5 * time.Minute)
	require.Empty(t, g.writes)
	g.result(catalog.HealthCritical)
	require.IsType(t, &catalog.Register{}, g.writes[0].Command)
}

func TestHeartbeatPublishesNoDefinitionOfARevokedToken(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.grant("client", ofWeb)
	g.revoke("web")
	require.NoError(t, g.l.AddService(g.now, ServiceDefinition{ID: "second", Name: "web", Token: tokenNamed("web"),
		Checks: []CheckDefinition{ttlCheck("c", "")}}))
	g.serve()
	g.l.Caller(string(tokenNamed("client")))
	require.NoError(t, g.l.SetTTL(g.now, "c", catalog.HealthPassing, ""))
	g.serve()
	require.Equal(t, []string{"web"}, g.healthy())
}

func TestCodeIsLeftOutOnlyIfTheServicesOwnTokenLacksThePermission(t *testing.T) {
	t.Parallel()
	config := catalog.ProxyConfig{DestinationServiceName: "web", Config: map[string]any{"envoy_public_listener_json": "{}"}}
	w := synced(t)
	w.local.Caller("client")
	w.do(w.local.AddService(0, ServiceDefinition{Kind: catalog.KindProxy, Name: "proxy", Port: 1, Proxy: config.Proxy()}))
	require.Equal(t, "client", w.ops[0].Token)
	w.respond(denial)
	require.NotEmpty(t, w.ops[0].Command.(*catalog.Register).Service.Proxy.Code())
	w.respond(Reply{Result: catalog.Result{Err: catalog.ErrNoToken.Error(), Denied: true}})
	require.Empty(t, w.ops)
}

func TestReplacedTokenIsNoLongerReported(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveCheck(0, "c"))
	w.respond(denial)
	w.local.SetTokens(0, w.local.Tokens())
	require.Positive(t, w.local.NextDeadline(), "the same tokens would be denied again")
	w.local.SetTokens(0, Tokens{Agent: "new"})
	require.Empty(t, w.local.Denials())
}

func TestTokenOfAClientWritesOnlyItsOwnChange(t *testing.T) {
	t.Parallel()
	for _, probed := range []bool{true, false} {
		w := synced(t)
		w.local.Caller("client")
		w.do(w.local.AddCheck(0, CheckDefinition{Name: "probe", TCP: "x:1", Interval: time.Hour}))
		w.do(w.local.AddCheck(0, CheckDefinition{Name: "ttl", TTL: time.Second, Status: catalog.HealthPassing}))
		w.local.Await(func() {})
		require.Equal(t, "client", w.ops[0].Token)
		if probed {
			w.do(w.local.UpdateCheck(0, "probe", catalog.HealthPassing, ""))
		} else {
			w.tick() // the TTL expires
		}
		w.reply(0, delivered)
		w.reply(0, delivered)
		require.Empty(t, w.ops[0].Token)
	}
}

func TestDeniedCheckDoesNotTravelWithAnother(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, ""))
	w.respond(denial)
	w.do(w.local.AddCheck(0, ttlCheck("new", "web")))
	require.Len(t, w.ops[0].Command.(*catalog.Register).Checks, 1)
}

func TestFilteredReadThatShowsTheNodeIsNoDenial(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.tick()
	node, checks := w.oracle.answer(w.ops[0].Queries[0]), w.oracle.answer(w.ops[0].Queries[1])
	node.Filtered = true
	w.respond(Reply{Answers: []catalog.Answer{node, checks}})
	require.Empty(t, w.local.Denials())
	require.Empty(t, w.ops)
}

func TestHeartbeatOverwritesNoServiceThatTheCatalogHas(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.oracle.services["web"].Tags = []string{"x"}
	w.tick()
	w.reply(0, delivered)
	w.respond(denial)
	w.local.Caller("client")
	w.do(w.local.SetTTL(w.now, "c", catalog.HealthWarning, ""))
	require.Nil(t, w.ops[0].Command.(*catalog.Register).Service)
}
