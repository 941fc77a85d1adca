package sim

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// fiveServers is a short run without other faults than the given ones.
func fiveServers(faults ...Fault) Options {
	o := calm(1)
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Keys, o.History, o.HistoryByDefault = 5, 1, 1, 0, 1, false, false
	o.Duration, o.Schedule = 4*second, faults
	return o
}

// The faults leave a leader with a lease while its successor acknowledges writes, and no read is stale all the same.
func TestReadsOutlastAWrongLease(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"vm-pause", "slow-clocks"} {
		// Whether the successor is elected in time depends on the fault's draws, and so on its number.
		misleads := func(n int) bool { return misleadsLeader(t, Fault{At: 500 * ms, Kind: kind, N: n}) }
		require.True(t, slices.ContainsFunc([]int{0, 1, 2, 3, 4, 5, 6, 7}, misleads), kind)
	}
}

// misleadsLeader tells whether a run with one fault has a running server with a lease, which lacks an applied entry of
// a later term.
func misleadsLeader(t *testing.T, f Fault) (misled bool) {
	w := newWorld(fiveServers(f), nil)
	var look func()
	look = func() {
		for _, h := range w.hosts[:w.Options.Servers] {
			ahead := func(o *Host) bool {
				return o.role.term > h.role.term && o.disk.machine.Index() > h.disk.machine.Index()
			}
			misled = misled || h.state == hostUp && h.Now() < h.view.Until &&
				slices.ContainsFunc(w.hosts[:w.Options.Servers], ahead)
		}
		w.After(10*ms, "look", -1, look)
	}
	w.After(faultsBegin, "look", -1, look)
	r := w.play()
	require.NoError(t, r.Err(), f.label())
	return misled
}

// A host of any role loses the time of its pause, and its wall clock is corrected later.
func TestAnyHostPausesWithItsClocks(t *testing.T) {
	t.Parallel()
	paused := map[string]bool{}
	for n := 0; len(paused) < 3; n++ {
		require.Less(t, n, 30, paused)
		o := fiveServers(Fault{At: 500 * ms, Kind: "pause-clocks", N: n})
		o.Servers, o.Agents = 3, 2
		w := newWorld(o, nil)
		w.After(faultsBegin+540*ms, "look", -1, func() {
			h := w.hosts[slices.IndexFunc(w.hosts, func(h *Host) bool { return h.state == hostPaused })]
			paused[fmt.Sprint(h.server, h.role.role)] = true
			require.Zero(t, h.clock.Rate())
			require.Zero(t, h.wall.Rate())
		})
		require.NoError(t, new(w.play()).Err())
	}
}

// The seed that the first tier runs anyway delivers late messages of each sort.
func TestHeldMessagesArriveLate(t *testing.T) {
	long(t)
	t.Parallel()
	r := presetSeed{"late", 1}.report(t)
	require.NoError(t, r.Err())
	for _, what := range []string{"VoteReply at once", "VoteReply in a later campaign", "ReadIndexReply after a read",
		"ReadIndexReply after a restart", "Append after a change of term or role"} {
		require.Positive(t, r.Stats.Coverage["held: "+what], what)
	}
}
