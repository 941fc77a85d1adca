package sim

import (
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/internal/test/tier"
)

var seeds = flag.Int("seeds", 12, "how many seeds the smoke set has")

// long skips a test that takes seconds, with -short.
func long(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
}

// presetSeed names a run.
type presetSeed struct {
	preset string
	seed   uint64
}

func (s presetSeed) String() string { return fmt.Sprint(s.preset, "/", s.seed) }

func (s presetSeed) options(t *testing.T) Options {
	o, err := Preset(s.preset, s.seed)
	require.NoError(t, err)
	return o
}

// reports has a func() Report for each seed that a test has asked for, by its replay command.
var reports sync.Map

// report runs the seed once for all tests, which must not change what it returns. It has the verdict, the hash and the
// statistics, but no history, because -seeds may ask for thousands.
func (s presetSeed) report(t *testing.T) *Report { return sharedReport(s.options(t)) }

func sharedReport(o Options) *Report {
	run, _ := reports.LoadOrStore(o.Replay(), sync.OnceValue(func() Report {
		r := Run(o, nil)
		return Report{Options: r.Options, Hash: r.Hash, Stats: r.Stats, Failure: r.Failure}
	}))
	r := run.(func() Report)()
	return &r
}

// requireSeedsHold runs each seed in a parallel subtest.
func requireSeedsHold(t *testing.T, runs []presetSeed) {
	for _, s := range runs {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			requireHeld(t, s.report(t))
		})
	}
}

func requireHeld(t *testing.T, r *Report) {
	require.NoError(t, r.Err())
	require.Positive(t, r.Stats.Writes, "nothing was written")
}

// TestSmoke runs some seeds of each preset. With -short it runs only a few that are over soon, and so does the first
// tier, where TestGolden has the other presets, unless a flag asks for more.
func TestSmoke(t *testing.T) {
	t.Parallel()
	presets, most := Presets(), *seeds
	if testing.Short() || !tier.Search && !given["seeds"] && !given["preset"] {
		presets = []string{"swarm"}
		if !given["seeds"] {
			most = 4
		}
	}
	if given["preset"] {
		presets = []string{*preset}
	}
	var runs []presetSeed
	for _, p := range presets {
		n := most
		if p != "swarm" && !given["preset"] {
			n = max(1, n/4)
		}
		for i := range n {
			runs = append(runs, presetSeed{p, uint64(i + 1)})
		}
	}
	for _, s := range runs {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			r := sharedReport(s.varied(t))
			if text := variantSummary(r, s.String()+": "); text != "" {
				fmt.Print(text)
				need.Show(text)
			}
			requireHeld(t, r)
		})
	}
}

// TestSameSeedSameTrace runs a seed twice in one process, also one with two datacenters.
func TestSameSeedSameTrace(t *testing.T) {
	long(t)
	t.Parallel()
	for _, s := range tier.Size([]presetSeed{{"swarm", 1}}, []presetSeed{{"swarm", 1}, {"swarm", 7}, {"wan", 5}}) {
		r := s.report(t)
		require.NoError(t, r.Err())
		require.Equal(t, r.Hash, Run(s.options(t), nil).Hash, s)
		if next := (presetSeed{s.preset, s.seed + 1}); s.preset == "swarm" {
			require.NotEqual(t, r.Hash, next.report(t).Hash, "the trace does not depend on the seed")
		}
	}
}

// TestPebbleDoesTheSame runs seeds on Pebble that normally run on memstore: the nodes must not notice.
func TestPebbleDoesTheSame(t *testing.T) {
	long(t)
	t.Parallel()
	for i := range tier.Size[uint64](1, 3) {
		r := presetSeed{"swarm", i + 1}.report(t)
		require.NoError(t, r.Err())
		o := Swarm(i + 1)
		o.Pebble = !o.Pebble
		require.Equal(t, r.Hash, Run(o, nil).Hash)
	}
}

// The others know soon that an agent was killed, but not before it could have started again.
func TestDetection(t *testing.T) {
	t.Parallel()
	first, all, err := Detection(1, 5)
	require.NoError(t, err)
	require.Greater(t, first, time.Second)
	require.GreaterOrEqual(t, all, first)
	require.Less(t, all, time.Minute)
}
