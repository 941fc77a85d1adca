package local

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
)

func TestReportFollowsTheLastChange(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.oracle.checks["serfhealth"] = &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthCritical}
	w.do(w.local.Maintenance(w.now, "", true, "", nil))
	w.reply(0, dropped)
	w.local.SetClusterSize(20_000)
	w.local.MayHaveFailed(w.now)
	w.local.Tick(w.now)
	isReport := func(op Op) bool { return op.Synced }
	for w.drain(); !slices.ContainsFunc(w.ops, isReport); w.reply(0, delivered) {
		require.NotEmpty(t, w.ops, "it syncs at once, however large the cluster is")
	}
	require.Len(t, w.ops, 1)
	w.requireInSync()
}

func TestAgentsWithoutChangesSpreadTheirSyncs(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.local.MayHaveFailed(w.now)
	require.Equal(t, w.now+watchSpacing, w.local.timers.at(timerKey{kind: timerFullSync}))
}

// cutOff returns an agent among 2,000 that has been drained or not, and has failed to sync for five minutes.
func cutOff(t *testing.T, seed uint64, drained bool) *world {
	w := synced(t)
	w.local.rng = prng.New(seed)
	w.local.SetClusterSize(2000)
	if drained {
		w.do(w.local.Maintenance(w.now, "", true, "", nil))
	}
	w.local.ServerUp(w.now)
	w.lose(5 * time.Minute)
	return w
}

// lose lets time pass in which each request fails, and returns their number.
func (w *world) lose(d time.Duration) (lost int) {
	for end := w.now + d; ; w.local.Tick(w.now) {
		for w.drain(); len(w.ops) > 0; lost++ {
			w.reply(0, dropped)
		}
		if w.now = w.local.NextDeadline(); w.now > end {
			w.now = end
			return lost
		}
	}
}

func TestDrainedHostSyncsBeforeTheLeaderStopsWaiting(t *testing.T) {
	t.Parallel()
	// Each order ends when the servers can be reached.
	for name, order := range map[string]func(w *world){
		"only a refutation": func(w *world) { w.local.MayHaveFailed(w.now) },
		"a server, then the refutation": func(w *world) {
			w.local.ServerUp(w.now)
			w.local.MayHaveFailed(w.now)
		},
		"the refutation, then a server": func(w *world) {
			w.local.MayHaveFailed(w.now)
			w.lose(time.Second)
			w.local.ServerUp(w.now)
		},
		"the refutation, and a server much later": func(w *world) {
			w.local.MayHaveFailed(w.now)
			w.lose(ComebackTime + time.Second)
			w.local.ServerUp(w.now)
		},
		"the refutation, a server that fails, and another": func(w *world) {
			w.local.MayHaveFailed(w.now)
			for range 2 {
				w.lose(ComebackTime + time.Second)
				w.local.ServerUp(w.now)
			}
		},
		"both, and a leader only when the hurry is over": func(w *world) {
			w.local.MayHaveFailed(w.now)
			w.local.ServerUp(w.now)
			w.lose(ComebackTime)
		},
		"the refutation during a request that fails late": func(w *world) {
			for len(w.ops) == 0 {
				w.now = w.local.NextDeadline()
				w.local.Tick(w.now)
				w.drain()
			}
			w.local.MayHaveFailed(w.now)
			w.now += ComebackTime
			w.reply(0, dropped)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(20) {
				w := cutOff(t, seed, true)
				order(w)
				w.serve()
				w.advance(ComebackTime - time.Second)
				w.requireInSync()
			}
		})
	}
}

func TestFleetSpreadsItsSyncsAfterARestartOfAllServers(t *testing.T) {
	t.Parallel()
	for name, agent := range map[string]func(t *testing.T, seed uint64) *world{
		"changes without a refutation": func(t *testing.T, seed uint64) *world { return cutOff(t, seed, true) },
		"a refutation without changes": func(t *testing.T, seed uint64) *world {
			w := cutOff(t, seed, false)
			w.local.MayHaveFailed(w.now)
			return w
		},
		"changes, and a refutation before the last sync": func(t *testing.T, seed uint64) *world {
			w := cutOff(t, seed, false)
			w.local.MayHaveFailed(w.now)
			w.advance(time.Minute)
			w.do(w.local.Maintenance(w.now, "", true, "", nil))
			w.lose(5 * time.Minute)
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const agents = 100
			early := 0
			for seed := range uint64(agents) {
				w := agent(t, seed)
				w.local.ServerUp(w.now)
				early += min(1, w.lose(time.Second))
			}
			require.Less(t, early, agents/4, "syncs in the first of 15 seconds")
		})
	}
}

func TestAgentBacksOffAgainAfterItsHurry(t *testing.T) {
	t.Parallel()
	w := cutOff(t, 1, true)
	w.local.MayHaveFailed(w.now)
	w.lose(ComebackTime)
	w.local.ServerUp(w.now)
	require.Less(t, w.lose(time.Minute), 12)
}

func TestAgentReportsWhileItsNodeHasNoHealthOrAnotherID(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		spoil   func(*oracle)
		reports bool
	}{
		"healthy":    {func(*oracle) {}, false},
		"no check":   {func(o *oracle) { o.unconfirmed = true }, true},
		"another ID": {func(o *oracle) { o.node.ID, o.reserved = "other", true }, true},
	} {
		w := synced(t)
		test.spoil(w.oracle)
		w.now = w.local.NextDeadline()
		w.local.Tick(w.now)
		reported := false
		for w.drain(); len(w.ops) > 0; w.reply(0, delivered) {
			reported = reported || w.ops[0].Synced
		}
		require.Equal(t, test.reports, reported, name)
	}
}
