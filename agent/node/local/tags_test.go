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
		require.Equal(t, map[string][]string{"db": {"replica"}}, w.persisted().Ports.Tags)
		require.Empty(t, w.persisted().Services)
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

func TestAStartNoticesEditedTags(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		event func(*installation)
		want  string
	}{
		"no edit":       {func(*installation) {}, "primary"},
		"another order": {func(x *installation) { x.services[0].Tags = []string{"a", "v1"} }, "primary"},
		"an edit":       {func(x *installation) { x.services[0].Tags = []string{"v2"} }, "v2"},
		"an edit, and a crash before the sync": {func(x *installation) {
			x.services[0].Tags = []string{"v2"}
			x.load()
			x.drain()
			x.ops = nil // the registration never arrives
		}, "v2"},
		"an edit at the upgrade, without a record": {func(x *installation) {
			x.services[0].Tags = []string{"v2"}
			clear(x.disk)
		}, "primary"},
	} {
		x := install(t, ServiceDefinition{Name: "db", Tags: []string{"v1", "a"}, EnableTagOverride: true})
		x.oracle.services["db"].Tags = []string{"primary"}
		x.fullSync()
		c.event(x)
		x.restart()
		require.Equal(t, []string{c.want}, x.oracle.services["db"].Tags, name)

		x.oracle.services["db"].Tags = []string{"again"}
		x.restart()
		require.Equal(t, []string{"again"}, x.oracle.services["db"].Tags, "%s: an edit counts once", name)
	}
}
