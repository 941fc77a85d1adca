package local

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// overlapping are changes that concern the same check.
var overlapping = map[string]func(*State) error{
	"fail":        func(l *State) error { return l.SetTTL(0, "c", catalog.HealthCritical, "") },
	"pass":        func(l *State) error { return l.SetTTL(0, "c", catalog.HealthPassing, "") },
	"to db":       func(l *State) error { return l.AddCheck(0, ttlCheck("c", "db")) },
	"to the node": func(l *State) error { return l.AddCheck(0, ttlCheck("c", "")) },
	"remove":      func(l *State) error { return l.RemoveCheck(0, "c") },
	"add web":     func(l *State) error { return l.AddService(0, webService(ttlCheck("c", ""))) },
	"rename web":  func(l *State) error { return l.AddService(0, ServiceDefinition{ID: "web", Name: "www"}) },
	"remove web":  func(l *State) error { return l.RemoveService(0, "web") },
	"remove db":   func(l *State) error { return l.RemoveService(0, "db") },
}

// Any three changes reach the catalog without a full sync, while earlier ones are held back, in flight or overtaken.
func TestOverlappingChangesNeedNoFullSync(t *testing.T) {
	t.Parallel()
	names := sortedKeys(overlapping)
	n := len(names)
	for i := range n * n * n {
		changes := []string{names[i/n/n], names[i/n%n], names[i%n]}
		for _, delivery := range []string{"paused", "oldest first", "newest first"} {
			w := synced(t)
			w.t = labelled{t, fmt.Sprintf("%q, %s", changes, delivery)}
			if delivery == "paused" {
				w.local.Pause()
			}
			for _, name := range changes {
				if err := overlapping[name](w.local); err != nil {
					require.ErrorAs(w.t, err, new(*NotFoundError))
				}
			}
			want := w.checkIDs()
			w.local.Resume(0)
			for w.drain(); delivery == "newest first" && len(w.ops) > 1; {
				w.reply(len(w.ops)-1, delivered)
			}
			w.serve()
			w.advance(time.Second)
			w.requireInSync()
			require.Equal(w.t, want, w.checkIDs())
		}
	}
}

// labelled names the case in each failure. Thousands of subtests would drown the output.
type labelled struct {
	*testing.T
	label string
}

func (l labelled) Errorf(format string, args ...any) {
	l.T.Error(l.label, fmt.Sprintf(format, args...))
}

func TestOutputThatChangesInFlightFollows(t *testing.T) {
	t.Parallel()
	for _, interval := range []time.Duration{-1, time.Second} {
		w := synced(t)
		w.local.cfg.CheckUpdateInterval = interval
		w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, "first"))
		w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, "second"))
		w.serve()
		require.Equal(t, interval < 0, w.oracle.checks["c"].Output == "second")
		w.advance(2 * time.Second)
		require.Equal(t, "second", w.oracle.checks["c"].Output)
	}
}

func TestNodeIsClaimedOnceAndWithinTheBound(t *testing.T) {
	t.Parallel()
	for _, bound := range []int{1, 4} {
		w := synced(t)
		w.local.cfg.MaxInFlight = bound
		w.do(w.local.RemoveCheck(0, "c"))
		w.local.SetMeta(0, map[string]string{"rack": "b"})
		w.do(w.local.RemoveService(0, "db"))
		require.Len(t, w.ops, min(bound, 2))
		w.serve()
		w.requireInSync()
		require.Equal(t, "b", w.oracle.node.Meta["rack"])
	}
}

func TestMetadataThatChangesInFlightFollows(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.local.SetMeta(0, map[string]string{"rack": "b"})
	w.local.SetMeta(0, map[string]string{"rack": "c"})
	w.serve()
	require.Equal(t, "c", w.oracle.node.Meta["rack"])

	w.do(w.local.SetTTL(0, "c", catalog.HealthWarning, ""))
	w.local.SetMeta(0, map[string]string{"rack": "d"})
	w.drain()
	w.reply(1, delivered)
	w.serve()
	require.Equal(t, "d", w.oracle.node.Meta["rack"], "the write of the check came last, with the old metadata")
}

func TestCheckThatReturnsDuringItsRemovalStartsAnew(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveCheck(0, "c"))
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "c", TTL: time.Hour}))
	w.serve()
	require.Equal(t, catalog.HealthCritical, w.oracle.checks["c"].Status)
}

func TestCheckThatMovesIsWrittenOnlyWithItsNewService(t *testing.T) {
	t.Parallel()
	for _, removed := range []bool{false, true} {
		w := synced(t)
		w.local.Pause()
		w.do(w.local.AddCheck(0, ttlCheck("x", "")))
		w.do(w.local.AddService(0, ServiceDefinition{Name: "new", Checks: []CheckDefinition{ttlCheck("x", "")}}))
		if removed {
			w.do(w.local.RemoveCheck(0, "x"))
		}
		w.local.Resume(0)
		w.drain()
		require.Len(t, w.ops, 1, "two writes for one service could overtake each other")
	}
}

func TestRemovalOfACheckCountsOnlyForItsOwnService(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.RemoveCheck(0, "c"))
	w.do(w.local.AddCheck(0, ttlCheck("c", "db")))
	w.do(w.local.RemoveCheck(0, "c"))
	w.reply(0, delivered)
	require.Len(t, w.ops, 1)
	require.Equal(t, "c", w.ops[0].Command.(*catalog.Deregister).CheckID)
}
