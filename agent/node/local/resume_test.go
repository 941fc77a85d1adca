package local

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A check without a result keeps the catalog's status over a restart, unless the node is critical.
func TestChecksResumeAfterShortRestart(t *testing.T) {
	t.Parallel()
	const written, passing, critical = 10, catalog.HealthPassing, catalog.HealthCritical
	serf := func(status string, created, modified uint64) *catalog.HealthCheck {
		return &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: status,
			RaftIndex: catalog.RaftIndex{CreateIndex: created, ModifyIndex: modified}}
	}
	for name, c := range map[string]struct {
		serf         *catalog.HealthCheck
		result, want string
	}{
		"the node never failed":       {serf(passing, written+1, written+1), "", passing},
		"it failed before that write": {serf(passing, 1, written-1), "", passing},
		"it has failed and is back":   {serf(passing, 1, written+1), "", passing},
		"it has failed":               {serf(critical, 1, written-1), "", critical},
		"there is a result":           {serf(passing, 1, 1), critical, critical},
	} {
		t.Run(name, func(t *testing.T) {
			services := []ServiceDefinition{webService(CheckDefinition{ID: "http", HTTP: "http://x", Interval: time.Hour})}
			alias := []CheckDefinition{{ID: "alias", AliasService: "web"}}
			before := newWorld(t, testConfig(), 1)
			require.NoError(t, before.local.LoadConfigServices(0, services, alias))
			require.NoError(t, before.local.UpdateCheck(0, "http", passing, "200 OK"))
			before.serve()
			stored := before.oracle
			stored.checks["http"].ModifyIndex, stored.checks["alias"].ModifyIndex = written, written
			stored.checks["serfhealth"], stored.writes = c.serf, 0

			w := newWorld(t, testConfig(), 1)
			w.oracle = stored
			require.NoError(t, w.local.LoadConfigServices(0, services, alias))
			if c.result != "" {
				require.NoError(t, w.local.UpdateCheck(0, "http", c.result, "refused"))
			}
			w.serve()
			require.Equal(t, c.want, stored.checks["http"].Status)
			require.Equal(t, c.want, stored.checks["alias"].Status)
			require.Equal(t, c.want == passing, stored.writes == 0)

			require.NoError(t, w.local.UpdateCheck(0, "http", critical, "refused"))
			w.serve()
			require.Equal(t, critical, stored.checks["http"].Status, "the first result counts")
		})
	}
}

func TestCheckResumesOnlyItsOwnStatusAndOnlyAtTheStart(t *testing.T) {
	t.Parallel()
	probe := CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Hour}
	for name, x := range map[string]struct {
		check  CheckDefinition
		before func(*world)
		want   string
	}{
		"an alias":           {CheckDefinition{ID: "c", AliasNode: "other"}, func(*world) {}, "passing: "},
		"a TTL check":        {CheckDefinition{ID: "c", TTL: time.Hour}, func(*world) {}, "critical: "},
		"of another service": {probe, func(w *world) { w.oracle.checks["c"].ServiceID = "db" }, "critical: "},
		"of another node":    {probe, func(w *world) { w.oracle.node.ID = "other" }, "critical: "},
		"a later sync": {probe, func(w *world) {
			w.serve()
			w.oracle.checks["c"].Status = catalog.HealthWarning
			w.fullSync()
		}, "passing: "},
	} {
		w := newWorld(t, testConfig(), 1)
		w.oracle = synced(t).oracle
		w.oracle.checks["serfhealth"] = &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthPassing}
		w.do(w.local.AddService(0, webService(x.check)))
		x.before(w)
		w.serve()
		require.Equal(t, x.want, w.status("c"), name)
	}
}

// restartedWith returns a new agent with this check of web, which has a status in the catalog. Nothing is served yet.
func restartedWith(t *testing.T, check CheckDefinition, stored string) *world {
	w := newWorld(t, testConfig(), 1)
	w.oracle = synced(t).oracle
	w.oracle.checks["serfhealth"] = &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthPassing}
	w.oracle.checks["c"].Status, check.ID = stored, "c"
	w.do(w.local.LoadConfigServices(0, []ServiceDefinition{webService(check)},
		[]CheckDefinition{{ID: "alias", AliasService: "web"}}))
	return w
}

func TestResumedStatusExpiresWithoutAResult(t *testing.T) {
	t.Parallel()
	for _, stored := range []string{catalog.HealthPassing, catalog.HealthWarning} {
		w := restartedWith(t, CheckDefinition{TCP: "x:1", Interval: time.Hour, Timeout: time.Hour,
			SuccessBeforePassing: 3, FailuresBeforeCritical: 4, DeregisterCriticalServiceAfter: time.Minute}, stored)
		expect := func(status string) {
			w.serve()
			require.Equal(t, status, w.oracle.checks["c"].Status)
			require.Equal(t, status, w.oracle.checks["alias"].Status)
		}
		w.serve()
		w.advance(firstResultWait - 1)
		expect(stored)
		w.advance(1)
		expect(catalog.HealthCritical)
		w.advance(10 * time.Minute)
		w.do(w.local.UpdateCheck(w.now, "c", catalog.HealthPassing, ""))
		expect(catalog.HealthPassing)
	}
}

func TestCheckThatStartsAsPassingHasItsTimeout(t *testing.T) {
	t.Parallel()
	const passing, warning, critical = catalog.HealthPassing, catalog.HealthWarning, catalog.HealthCritical
	for name, x := range map[string]struct {
		check CheckDefinition
		wait  time.Duration
	}{
		"a long timeout":  {CheckDefinition{TCP: "x:1", Status: passing, Timeout: time.Minute}, 61 * time.Second},
		"a short timeout": {CheckDefinition{TCP: "x:1", Status: passing, Timeout: time.Second}, 8 * time.Second},
		"the default":     {CheckDefinition{TCP: "x:1", Status: passing}, 11 * time.Second},
		"a script":        {CheckDefinition{Args: []string{"x"}, Status: passing}, 31 * time.Second},
		"another status":  {CheckDefinition{TCP: "x:1", Status: warning, Timeout: time.Minute}, 8 * time.Second},
	} {
		x.check.ID, x.check.Name, x.check.ServiceID, x.check.Interval = "c", "c", "web", time.Hour
		with, without := []ServiceDefinition{webService(x.check)}, []ServiceDefinition{webService()}
		for source, load := range map[string]func(*world){
			"configured":             func(w *world) { w.do(w.local.LoadConfigServices(0, with, nil)) },
			"saved with its service": func(w *world) { w.local.Restore(0, Persisted{Services: with}) },
			"saved alone": func(w *world) {
				w.local.Restore(0, Persisted{Services: without, Checks: []CheckDefinition{x.check}})
			},
		} {
			for _, stored := range []string{passing, warning, critical} {
				cfg := testConfig()
				cfg.ScriptChecks = true
				w := newWorld(t, cfg, 1)
				w.oracle = restartedWith(t, CheckDefinition{TTL: time.Hour}, stored).oracle
				load(w)
				w.serve()
				w.advance(x.wait - 1)
				require.Equal(t, stored, w.oracle.checks["c"].Status, "%s, %s", name, source)
				w.advance(1)
				require.Equal(t, critical, w.oracle.checks["c"].Status, "%s, %s", name, source)
				if stored != critical {
					require.Contains(t, w.status("c"), "within "+x.wait.String())
				}
			}
		}
	}
}

func TestNewDefinitionDoesNotShortenTheWaitForAResult(t *testing.T) {
	t.Parallel()
	check := CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Hour, Status: catalog.HealthPassing, Timeout: math.MaxInt64}
	w := restartedWith(t, check, catalog.HealthPassing)
	w.advance(time.Minute)
	check.Timeout = time.Second
	w.do(w.local.LoadConfigServices(w.now, []ServiceDefinition{webService(check)}, nil))
	w.advance(time.Minute)
	require.Equal(t, catalog.HealthPassing, w.oracle.checks["c"].Status)
}

// Its registration may be long ago. But the next start still needs the initial status.
func TestSavedCheckIsCriticalAndKeepsItsDefinition(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	w.local.Restore(0, Persisted{Services: []ServiceDefinition{webService(
		CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Hour, Status: catalog.HealthPassing},
		CheckDefinition{ID: "other", TTL: time.Hour})}})
	w.serve()
	require.Equal(t, catalog.HealthCritical, w.oracle.checks["c"].Status)
	w.do(w.local.RemoveCheck(0, "other"))
	require.Equal(t, catalog.HealthPassing, w.disk[persistKey{PersistService, "web"}].Service.Checks[0].Status)
}

func TestLateFirstSyncResumesNothing(t *testing.T) {
	t.Parallel()
	for initial, wait := range map[string]time.Duration{"": firstResultWait, catalog.HealthPassing: 11 * time.Second} {
		w := restartedWith(t, CheckDefinition{TCP: "x:1", Interval: time.Hour, Status: initial}, catalog.HealthPassing)
		w.advance(wait)
		require.Equal(t, catalog.HealthCritical, w.oracle.checks["c"].Status)
	}
}

func TestResumedAliasExpiresIfItsPollsFail(t *testing.T) {
	t.Parallel()
	w := restartedWith(t, CheckDefinition{AliasNode: "other"}, catalog.HealthPassing)
	for w.serve(); w.now < firstResultWait; w.tick() {
		require.Equal(t, "passing: ", w.status("c"))
		for len(w.ops) > 0 {
			w.reply(0, dropped)
		}
	}
	require.Contains(t, w.status("c"), "critical: The check has had no result")
}

func TestHangingCheckWithoutATokenWithdrawsItsService(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.revoke("web")
	g.restart(probedWeb("web"))
	g.advance(firstResultWait + resultPoll)
	require.Empty(t, g.healthy())
}
