package local

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestClientOfARivalCannotChangeTheActiveOne(t *testing.T) {
	t.Parallel()
	w := synced(t)
	l := w.local
	w.do(l.AddService(0, ServiceDefinition{Name: "WEB", Checks: []CheckDefinition{ttlCheck("C", "")}}))
	w.do(l.SetTTL(0, "c", catalog.HealthCritical, ""))
	require.Equal(t, "passing: ", w.status("C"))
	w.do(l.RemoveService(0, "web"))
	require.Error(t, l.RemoveService(0, "web"), "the client repeats its deregistration")
	require.Error(t, l.RemoveCheck(0, "c"))
	require.Equal(t, []string{"C/WEB"}, w.checkIDs())
}

func TestDisplacedServiceReturnsWhenItsRivalGoes(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddService(0, ServiceDefinition{Name: "WEB"}))
	w.do(w.local.UpdateCheck(0, "c", catalog.HealthPassing, "a late result"))
	w.serve()
	require.Empty(t, w.oracle.checks)
	w.do(w.local.RemoveService(0, "WEB"))
	w.serve()
	require.Equal(t, []string{"c/web"}, w.checkIDs())
	require.Equal(t, catalog.HealthCritical, w.oracle.checks["c"].Status)
}

func TestOnlyTheAPIDisplacesACheck(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.LoadConfigServices(0, nil, []CheckDefinition{ttlCheck("C", "")}))
	require.Equal(t, []string{"c/web", "C/"}, w.checkIDs())
	w.do(w.local.AddCheck(0, ttlCheck("C", "")))
	require.Equal(t, []string{"C/", "c/web"}, w.checkIDs())
}

func TestRivalsKeepTheirRolesOverARestart(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddService(0, ServiceDefinition{Name: "WEB"}))
	saved := w.disk[persistKey{PersistService, "web"}]
	w = newWorld(t, testConfig(), 1)
	w.local.Restore(0, Persisted{Services: []ServiceDefinition{*saved.Service}, Standby: saved.Standby})
	displaced, _ := w.local.Service("web")
	require.True(t, displaced.Standby)
}
