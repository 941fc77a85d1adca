package local

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverriddenTagsLastUntilTheDefinitionHasOthers(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		edit func(*ServiceDefinition)
		want string
	}{
		"no change":    {func(*ServiceDefinition) {}, "primary"},
		"another port": {func(d *ServiceDefinition) { d.Port++ }, "primary"},
		"other tags":   {func(d *ServiceDefinition) { d.Tags = []string{"new"} }, "new"},
		"another name": {func(d *ServiceDefinition) { d.Name = "cache" }, "defined"},
		"no override":  {func(d *ServiceDefinition) { d.EnableTagOverride = false }, "defined"},
	} {
		for _, left := range []bool{true, false} {
			def := ServiceDefinition{ID: "db", Name: "db", Tags: []string{"defined"}, EnableTagOverride: true}
			w := start(t, testConfig())
			w.do(w.local.LoadConfigServices(0, []ServiceDefinition{def}, nil))
			w.serve()
			w.oracle.services["db"].Tags = []string{"primary"}
			w.fullSync()
			if left {
				w.oracle = newOracle()
			}
			x.edit(&def)
			w.local = New(testConfig(), w.local.rng, w.now)
			w.do(w.local.LoadConfigServices(w.now, []ServiceDefinition{def}, nil))
			w.local.Restore(w.now, Persisted{Tags: []SavedTags{*w.disk[persistKey{PersistTags, "db"}].Tags}})
			w.serve()
			require.Equal(t, []string{x.want}, w.oracle.services["db"].Tags, "%s, left: %v", name, left)

			w.oracle.services["db"].Tags = nil
			w.fullSync()
			require.Equal(t, def.EnableTagOverride, w.oracle.services["db"].Tags == nil, name)
			w.do(w.local.RemoveService(w.now, "db"))
			require.Empty(t, w.disk, name)
		}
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
}
