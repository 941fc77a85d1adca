package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// neverPassing lets 20 s pass, and fails if the catalog has web as passing after any write. The servers take the
// request with the given position among those in flight.
func (w *world) neverPassing(pick func(n int) int) {
	for end := w.now + 20*time.Second; w.now < end; w.tick() {
		for w.drain(); len(w.ops) > 0; {
			w.reply(pick(len(w.ops)), delivered)
			passing := w.oracle.services["web"] != nil
			for _, c := range w.oracle.checks {
				passing = passing && c.Status == catalog.HealthPassing
			}
			require.False(w.t, passing)
		}
	}
	require.Contains(w.t, w.oracle.services, "web")
}

func TestUnhealthyInstanceIsNeverPassingWhileItReturns(t *testing.T) {
	t.Parallel()
	nodeCheck := func(status string) func(*State) error {
		return func(l *State) error {
			return l.AddCheck(0, CheckDefinition{Name: "disk", TTL: time.Hour, Status: status})
		}
	}
	for cause, spoil := range map[string]func(*State) error{
		"node maintenance":    func(l *State) error { return l.Maintenance(0, "", true, "", nil) },
		"service maintenance": func(l *State) error { return l.Maintenance(0, "web", true, "", nil) },
		"a critical node":     nodeCheck(catalog.HealthCritical),
		"a node that warns":   nodeCheck(catalog.HealthWarning),
	} {
		for way, bringBack := range map[string]func(*world){
			"a full sync":    func(w *world) { w.local.ServerUp(0) },
			"a registration": func(w *world) { w.do(w.local.AddService(0, ServiceDefinition{Name: "web", Port: 1})) },
			"a new check":    func(w *world) { w.do(w.local.AddCheck(0, ttlCheck("new", "web"))) },
		} {
			t.Run(cause+"/"+way, func(t *testing.T) {
				for _, pick := range []func(int) int{func(int) int { return 0 }, func(n int) int { return n - 1 }} {
					w := synced(t)
					w.do(spoil(w.local))
					w.serve()
					w.oracle = newOracle()
					bringBack(w)
					w.neverPassing(pick)
				}
			})
		}
	}
}

func TestReplacedCheckLeavesNoHealthyMoment(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"", "web"} {
		w := start(t, testConfig())
		for _, id := range []string{"first", "second"} {
			w.do(w.local.LoadConfigServices(w.now, []ServiceDefinition{webService()},
				[]CheckDefinition{{ID: id, ServiceID: service, TTL: time.Hour}}))
			w.neverPassing(func(int) int { return 0 })
		}
	}
}

func TestNoServiceReturnsWhileNoTokenMayDrainTheNode(t *testing.T) {
	t.Parallel()
	g := newGuardedCatalog(t, ofNode)
	g.revoke("agent")
	g.apply(&catalog.Deregister{Node: "n1", ServiceID: "web"})
	g.l, g.writes = New(g.l.cfg, g.l.rng, 0), nil
	require.NoError(t, g.l.AddService(0, ServiceDefinition{Name: "web", Token: tokenNamed("web")}))
	require.NoError(t, g.l.Maintenance(0, "", true, "", nil))
	g.advance(5 * time.Minute)
	require.Empty(t, g.writes)
	require.NoError(t, g.l.Maintenance(g.now, "", false, "", nil))
	g.serve()
	require.Equal(t, []string{"web"}, g.healthy())
}

func TestRefusedFailureOfTheNodeWithdrawsItsServices(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.Maintenance(0, "", true, "", nil))
	w.respond(Reply{Result: catalog.Result{Err: "too large"}})
	w.serve()
	require.Empty(t, w.oracle.services)
	w.advance(time.Second)
	w.requireInSync()
}
