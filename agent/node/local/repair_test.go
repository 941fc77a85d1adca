package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func ttlCheck(id, service string) CheckDefinition {
	return CheckDefinition{ID: id, Name: id, ServiceID: service, TTL: 24 * time.Hour, Status: catalog.HealthPassing}
}

// synced returns an agent whose services web and db, and web's check c, are in the catalog.
func synced(t *testing.T) *world {
	w := start(t, testConfig())
	w.do(w.local.AddService(0, webService(ttlCheck("c", ""))))
	w.do(w.local.AddService(0, ServiceDefinition{Name: "db"}))
	w.serve()
	return w
}

// do takes the result of an input that must succeed. Its requests stay in flight.
func (w *world) do(err error) {
	require.NoError(w.t, err)
	w.drain()
}

// respond ends the oldest request without asking the catalog.
func (w *world) respond(r Reply) {
	require.NotEmpty(w.t, w.ops)
	id := w.ops[0].ID
	w.ops = w.ops[1:]
	w.local.Replied(w.now, id, r)
	w.drain()
}

// tick goes to the next deadline. Its requests stay in flight.
func (w *world) tick() {
	w.now = w.local.NextDeadline()
	w.local.Tick(w.now)
	w.drain()
}

// fullSync lets a full sync happen now.
func (w *world) fullSync() {
	w.local.ServerUp(w.now)
	w.advance(serverUpPerNode)
}

func TestFullSyncRepairsTheCatalog(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*oracle){
		"a lost check":         func(o *oracle) { delete(o.checks, "c") },
		"another status":       func(o *oracle) { o.checks["c"].Status = catalog.HealthWarning },
		"another exposed port": func(o *oracle) { o.checks["c"].ExposedPort = 1 },
		"other tags":           func(o *oracle) { o.services["web"].Tags = []string{"x"} },
		"other ports":          func(o *oracle) { o.services["web"].Ports = catalog.Ports{{Port: 1}} },
	} {
		for _, deferred := range []string{"", "an output that waits"} {
			w, want := synced(t), synced(t).oracle
			w.do(w.local.SetTTL(0, "c", catalog.HealthPassing, deferred))
			damage(w.oracle)
			w.fullSync()
			want.checks["c"].Output = deferred
			require.Equal(t, want.services, w.oracle.services, name)
			require.Equal(t, want.checks, w.oracle.checks, name)
		}
	}
}

func TestFullSyncRepairsAnOutputAndAServiceWithTagOverride(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddService(0, ServiceDefinition{Name: "db", EnableTagOverride: true}))
	w.serve()
	w.oracle.checks["c"].Output = "of another client"
	delete(w.oracle.services, "db")
	w.fullSync()
	w.requireInSync()
}

func TestFullSyncSparesOnlyTheServersOwnService(t *testing.T) {
	t.Parallel()
	for server, kept := range map[bool][]string{false: nil, true: {"consul"}} {
		cfg := testConfig()
		cfg.Server = server
		w := start(t, cfg)
		w.oracle.services = map[string]*catalog.NodeService{"consul": {ID: "consul"}, "other": {ID: "other"}}
		w.oracle.checks = map[string]*catalog.HealthCheck{"consul": {CheckID: "consul", ServiceID: "consul"}, "other": {CheckID: "other"}}
		w.fullSync()
		require.Equal(t, kept, sortedKeys(w.oracle.services))
		require.Equal(t, kept, sortedKeys(w.oracle.checks))
	}
}

func TestRefusalForALostServiceBringsItBack(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, ttlCheck("second", "web")))
	clear(w.oracle.services)
	clear(w.oracle.checks)
	w.respond(Reply{Result: catalog.Result{Err: `Unknown service ID "web"`}})
	require.Nil(t, w.ops[0].Command.(*catalog.Register).Service, "it claims its node first")
	w.serve()
	require.Empty(t, w.oracle.services, "and pauses")
	w.advance(w.local.cfg.RetryInterval)
	require.Len(t, w.oracle.checks, 2)
}

func TestBackoffStartsOverAfterASuccess(t *testing.T) {
	t.Parallel()
	for _, failure := range []Reply{{Err: errLost}, {Result: catalog.Result{Err: "refused"}}} {
		w := synced(t)
		for port := range 3 {
			w.do(w.local.AddService(w.now, ServiceDefinition{Name: "db", Port: 1 + port}))
			w.respond(failure)
			w.serve()
			w.advance(w.local.cfg.RetryInterval)
			w.requireInSync()
		}
	}
}

func TestWriteWithAnUnknownOutcomeIsFollowedByAFullSync(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveService(0, "db"))
	w.reply(0, ackLost)
	w.tick()
	require.NotEmpty(t, w.ops[0].Queries)
}

func TestFullSyncIsRetriedAfterAMalformedResponse(t *testing.T) {
	t.Parallel()
	for _, answers := range [][]catalog.Answer{nil, {{Value: 1}, {}}, {{}, {Value: 1}}} {
		w := synced(t)
		for range 3 {
			w.tick()
			w.respond(Reply{Answers: answers})
			require.Empty(t, w.ops)
			require.LessOrEqual(t, w.local.NextDeadline(), w.now+w.local.cfg.RetryInterval)
			w.advance(w.local.cfg.RetryInterval)
		}
	}
}

func TestNewServerEndsTheBackoffAndDelaysNothing(t *testing.T) {
	t.Parallel()
	w := synced(t)
	for range 5 {
		w.tick()
		w.reply(0, dropped)
	}
	w.local.ServerUp(w.now)
	w.tick()
	w.reply(0, dropped)
	require.LessOrEqual(t, w.local.NextDeadline(), w.now+w.local.cfg.RetryInterval)
	for _, timer := range []string{"the retry", "the next full sync"} {
		w.now = w.local.NextDeadline()
		w.local.ServerUp(w.now)
		require.Equal(t, w.now, w.local.NextDeadline(), timer)
		w.advance(0)
	}
}

func TestFailedWatchIsRenewedByAFullSync(t *testing.T) {
	t.Parallel()
	for _, r := range []Reply{{}, {Err: errLost}, {Err: errLost, Denied: true}} {
		w := synced(t)
		w.oracle.index = 7
		w.fullSync()
		w.fullSync()
		require.Len(t, w.watches, 1)
		w.local.Replied(w.now, w.watches[0].ID, r)
		w.advance(watchSpacing)
		require.Equal(t, r.Denied, len(w.watches) == 2, "a denied token is reported soon")
		w.fullSync()
		require.Len(t, w.watches, 2)
	}
}

func TestRemovedCheckGoesWhereverTheCatalogHasIt(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.oracle.checks["c"].ServiceID = "db"
	w.tick()
	w.do(w.local.RemoveService(w.now, "web"))
	w.serve()
	require.Empty(t, w.oracle.checks)
}

func TestFullSyncThatIsDueOutlastsTheClaim(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.local.SetMeta(0, nil)
	clear(w.oracle.checks)
	w.tick()
	w.serve()
	w.requireInSync()
}

func TestConfiguredCheckWaitsForItsService(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	for _, id := range []string{"gone", "c"} {
		w.do(w.local.LoadConfigServices(0, nil, []CheckDefinition{ttlCheck(id, "web")}))
	}
	require.Empty(t, w.checkIDs())
	w.do(w.local.AddService(0, webService()))
	require.Equal(t, []string{"c/web"}, w.checkIDs())
	w.do(w.local.LoadConfigServices(0, nil, []CheckDefinition{ttlCheck("d", "web")}))
	require.Equal(t, []string{"d/web"}, w.checkIDs())
}

func TestLostCheckIsNotAttributedToWhoeverRegistersItsService(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, ""))
	w.do(w.local.SetTTL(0, "c", catalog.HealthPassing, ""))
	w.respond(Reply{Result: catalog.Result{Err: "Unknown service ID"}})
	w.serve()
	w.local.Caller("client")
	w.do(w.local.AddService(0, webService()))
	require.Len(t, w.ops[0].Command.(*catalog.Register).Checks, 1)
	require.True(t, w.ops[0].Unattributed)
}

func TestRefusedCheckLeavesTheServiceWithItsIDInSync(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, ttlCheck("web", "")))
	w.respond(Reply{Result: catalog.Result{Err: "refused"}})
	web, _ := w.local.Service("web")
	require.True(t, web.InSync)
}
