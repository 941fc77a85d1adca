package local

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverriddenTagsLastOnlyInTheCatalog(t *testing.T) {
	t.Parallel()
	defs := []ServiceDefinition{{Name: "db", Tags: []string{"replica"}, EnableTagOverride: true}}
	for left, want := range map[bool]string{true: "replica", false: "primary"} {
		w := start(t, testConfig())
		w.do(w.local.LoadConfigServices(0, defs, nil))
		w.serve()
		w.oracle.services["db"].Tags = []string{"primary"}
		w.fullSync()
		require.Empty(t, w.disk)
		if left {
			w.oracle = newOracle()
		}
		w.local = New(testConfig(), w.local.rng, w.now)
		w.do(w.local.LoadConfigServices(w.now, defs, nil))
		w.serve()
		require.Equal(t, []string{want}, w.oracle.services["db"].Tags)
	}
}

func TestFullSyncDoesNotUndoNewTagsOfTheDefinition(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	for _, tag := range []string{"primary", "replica"} {
		w.tick() // a full sync is in flight
		w.do(w.local.AddService(w.now, ServiceDefinition{Name: "db", Tags: []string{tag}, EnableTagOverride: true}))
		w.serve()
		require.Equal(t, []string{tag}, w.oracle.services["db"].Tags)
	}
	w.oracle.services["db"].Tags = nil
	w.fullSync()
	require.Empty(t, w.oracle.services["db"].Tags, "others may change them again")
}
