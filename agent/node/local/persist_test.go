package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestUnsavedCheckIsTakenBackToTheSavedOne(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		saved CheckDefinition
		want  []string
	}{
		"of the node":           {ttlCheck("c", ""), []string{"c/"}},
		"of a service":          {ttlCheck("c", "web"), []string{"c/web"}},
		"whose service is gone": {ttlCheck("c", "gone"), nil},
		"in another case":       {ttlCheck("C", ""), []string{"C/"}},
	} {
		w := synced(t)
		if x.saved.ServiceID != "web" {
			w.do(w.local.RemoveCheck(0, "c"))
		}
		w.do(w.local.AddCheck(0, ttlCheck("c", "db")))
		record := persistKey{PersistCheck, "c"}
		w.local.TakeBack(0, w.disk[record], PersistOp{Check: &x.saved})
		require.Equal(t, x.want, w.checkIDs(), name)
		w.do(w.local.AddCheck(0, ttlCheck("c", "web")))
		require.Equal(t, "web", w.disk[record].Check.ServiceID, "the next registration is saved")
	}
}

// checkIDs lists the agent's checks as ID/SERVICE, the active ones first.
func (w *world) checkIDs() (ids []string) {
	for _, c := range w.local.Checks() {
		ids = append(ids, c.Check.CheckID+"/"+c.Check.ServiceID)
	}
	return ids
}

func TestRemovalsAndPromotionsAreNotTakenBack(t *testing.T) {
	t.Parallel()
	w, check := synced(t), ttlCheck("x", "")
	w.local.TakeBack(0, PersistOp{Kind: PersistCheck, ID: "x"}, PersistOp{Check: &check})
	require.Equal(t, []string{"c/web"}, w.checkIDs())
	w.do(w.local.AddCheck(0, check))
	saved := PersistOp{Standby: Standby{Services: []ServiceDefinition{{ID: "web"}}, Checks: []CheckDefinition{check}}}
	w.local.TakeBack(0, w.disk[persistKey{PersistCheck, "x"}], saved)
	w.local.TakeBack(0, w.disk[persistKey{PersistService, "web"}], saved)
	require.Equal(t, []string{"c/web", "x/"}, w.checkIDs())
}

func TestRestoreLeavesOutWhatNoLongerFits(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.Server = true
	w := newWorld(t, cfg, 1)
	w.do(w.local.LoadConfigServices(0, nil, []CheckDefinition{ttlCheck("file", "")}))
	w.local.Restore(0, Persisted{
		Services: []ServiceDefinition{{Name: "consul"}, webService()},
		Checks: []CheckDefinition{ttlCheck("orphan", "consul"), ttlCheck("file", "web"), ttlCheck("FILE", "web"),
			ttlCheck("expired", "web"), ttlCheck("odd", ""), {Name: "probe", TCP: "x:1", Interval: time.Hour}},
		States: map[string]CheckState{"expired": {Status: catalog.HealthPassing}, "odd": {Status: "odd", Remaining: time.Hour},
			"probe": {Status: catalog.HealthPassing, Remaining: time.Hour}},
	})
	require.Equal(t, []string{"expired/web", "file/", "file:of:web/web", "odd/", "probe/", "FILE/web"}, w.checkIDs())
	for _, id := range []string{"expired", "odd", "probe"} {
		require.Equal(t, "critical: ", w.status(id), id)
	}
}

func TestRemovalsReachTheDisk(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, ttlCheck("alone", "")))
	w.do(w.local.RemoveCheck(0, "alone"))
	w.do(w.local.RemoveCheck(0, "c"))
	w.do(w.local.RemoveService(0, "db"))
	require.Len(t, w.disk, 1)
	require.Empty(t, w.disk[persistKey{PersistService, "web"}].Service.Checks)
}

func TestRestoredStandbyDisplacesNoConfiguredService(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	w.do(w.local.LoadConfigServices(0, []ServiceDefinition{webService()}, nil))
	w.local.Restore(0, Persisted{Standby: Standby{Services: []ServiceDefinition{{Name: "WEB"}}}})
	w.serve()
	w.advance(time.Second)
	require.Equal(t, "web", w.oracle.services["web"].ID)
}

func TestLostStatesFailOnlyTTLChecks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	probe := CheckDefinition{Name: "probe", TCP: "x:1", Interval: time.Hour, Status: catalog.HealthPassing}
	w.do(w.local.LoadConfigServices(0, nil, []CheckDefinition{probe, ttlCheck("ttl", "")}))
	w.local.Restore(0, Persisted{StatesLost: true})
	require.Equal(t, "passing: ", w.status("probe"))
	require.Equal(t, "critical: ", w.status("ttl"))
}
