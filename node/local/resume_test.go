package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A check without a result keeps the catalog's status over a restart, unless the node has failed meanwhile.
func TestChecksResumeAfterShortRestart(t *testing.T) {
	t.Parallel()
	const written, passing, critical = 10, catalog.HealthPassing, catalog.HealthCritical
	serf := func(status, notes string, created, modified uint64) *catalog.HealthCheck {
		return &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: status, Notes: notes,
			RaftIndex: catalog.RaftIndex{CreateIndex: created, ModifyIndex: modified}}
	}
	for name, c := range map[string]struct {
		serf         *catalog.HealthCheck
		result, want string
	}{
		"the node never failed":       {serf(passing, "", written+1, written+1), "", passing},
		"it failed before that write": {serf(passing, "", 1, written-1), "", passing},
		"it replaces Consul's agent":  {serf(passing, catalog.SerfSwitchedNotes, 1, written+1), "", passing},
		"it has failed and is back":   {serf(passing, "", 1, written+1), "", critical},
		"it has failed":               {serf(critical, "", 1, written-1), "", critical},
		"there is a result":           {serf(passing, "", 1, 1), critical, critical},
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
			w.tick()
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
