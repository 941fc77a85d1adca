package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestReservedIDsAreRefusedInAnyCase(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.Server = true
	l := start(t, cfg).local
	checks := []CheckDefinition{{ID: "SERFhealth", Name: "c", TTL: time.Hour}}
	for _, err := range []error{
		l.AddCheck(0, checks[0]),
		l.AddCheck(0, CheckDefinition{Name: "serfhealth", TTL: time.Hour}),
		l.AddService(0, ServiceDefinition{Name: "web", Checks: checks}),
		l.AddService(0, ServiceDefinition{Name: "web", Sidecar: &ServiceDefinition{Port: 1, Checks: checks}}),
		l.AddService(0, ServiceDefinition{ID: "Consul", Name: "web"}),
	} {
		require.ErrorContains(t, err, "is reserved")
	}
	require.Empty(t, l.Services())
	require.Empty(t, l.Checks())
}

// Earlier releases accepted such a check, in files and over the API.
func TestCheckWithTheLeadersIDStandsBy(t *testing.T) {
	t.Parallel()
	checks := []CheckDefinition{{ID: "serfhealth", Name: "c", TTL: time.Hour}}
	web := []ServiceDefinition{{Name: "web", Checks: checks}}
	for name, c := range map[string]struct {
		services []ServiceDefinition
		checks   []CheckDefinition
		saved    Persisted
	}{
		"in a file": {checks: checks}, "in a file's service": {services: web},
		"saved": {saved: Persisted{Checks: checks}}, "in a saved service": {saved: Persisted{Services: web}},
	} {
		w := newWorld(t, testConfig(), 1)
		serf := &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthPassing}
		w.oracle.checks["serfhealth"] = serf
		require.NoError(t, w.local.LoadConfigServices(0, c.services, c.checks), name)
		w.local.Restore(0, c.saved)
		require.NoError(t, w.local.LoadConfigServices(0, c.services, c.checks), name)
		require.NoError(t, w.local.SetTTL(0, "serfhealth", catalog.HealthCritical, ""), name)
		w.serve()
		w.advance(3 * time.Minute)
		require.Len(t, w.local.Checks(), 1, name)
		require.True(t, w.local.Checks()[0].Standby, name)
		require.Len(t, w.oracle.services, len(c.services)+len(c.saved.Services), name)
		requireRestorable(t, w)

		require.NoError(t, w.local.RemoveCheck(w.now, "serfhealth"), name)
		w.serve()
		w.advance(3 * time.Minute)
		require.Same(t, serf, w.oracle.checks["serfhealth"], name)
		requireRestorable(t, w)
	}
}
