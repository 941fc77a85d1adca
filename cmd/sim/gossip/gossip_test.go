package gossip

import (
	"errors"
	"flag"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"concord/internal/tier"
	"concord/sim/pool"

	"github.com/stretchr/testify/require"
)

// wallClock matches what differs between two equal runs: their speed and memory, and lines of progress.
var wallClock = regexp.MustCompile(`(?m)simulated in .*|^\d+ seeds, .*\n|^ *\d+ s: .*\n|^memory: .*`)

// output runs the command.
func output(t *testing.T, args string) (printed, warnings string) {
	var out, warned strings.Builder
	f := flags{out: &out, warnings: &warned}
	require.NoError(t, f.parse(strings.Fields(args)))
	require.Zero(t, f.mode(f), args)
	return wallClock.ReplaceAllString(out.String(), ""), warned.String()
}

func TestEachFlagChangesTheRunOrCausesAWarning(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the simulator once for each flag")
	}
	t.Parallel()
	// Seeds 31 and 32 have small pools, so they are over soon.
	others := map[string]string{"seed": "0", "seeds": "2", "from": "0", "parallel": "7", "duration": "1ns", "nodes": "5",
		"quiet-pool": "2s", "loss": "30", "first": "true", "hashes": "false", "quiet": "true", "hostile": "true",
		"unjudged": "true", "set": "a.fanout=2", "without": "rest", "html": filepath.Join(t.TempDir(), "page")}
	for mode, heeded := range map[string]string{
		"-seed=31":                  "seed quiet hostile unjudged hashes quiet-pool set without html",
		"-seeds=1 -from=31 -hashes": "seeds from duration hashes hostile unjudged quiet quiet-pool set without",
		"-quiet-pool=5s -nodes=4":   "seed nodes loss quiet-pool quiet",
	} {
		plain, warnings := output(t, mode)
		require.Empty(t, warnings)
		again, _ := output(t, mode)
		require.Equal(t, plain, again)
		new(flags).define().VisitAll(func(fl *flag.Flag) {
			if tier.Sample(fl.Name != "loss" && fl.Name != "set", false) {
				return
			}
			args := mode + " -" + fl.Name + "=" + others[fl.Name]
			switch {
			case fl.Name == "quiet-pool":
				args += " -nodes=4" // the default is large
			case args == "-seed=31 -hashes=false":
				args = "-seed=31 -hashes"
			}
			got, warnings := output(t, args)
			bound := fl.Name == "first" || fl.Name == "parallel" // TestFirstAndParallel reaches these
			idle := !bound && !slices.Contains(strings.Fields(heeded), fl.Name)
			require.Equal(t, idle, strings.Contains(warnings, "warning: -"+fl.Name+" has no effect"), args)
			switch {
			case idle || bound:
				require.Equal(t, plain, got, args)
			case fl.Name != "quiet" && fl.Name != "unjudged" || mode == "-seed=31": // only one seed's log shows these
				require.NotEqual(t, plain, got, args)
			}
		})
	}
	plain, _ := output(t, "-seed=31")
	got, warnings := output(t, "-seed=31 -quiet-pool=0 -from=18446744073709551615")
	require.Equal(t, plain, got)
	require.Contains(t, warnings, "-quiet-pool has no effect")
	for _, args := range []string{"-quiet-pool=-1s", "-duration=-1s", "-from=18446744073709551615"} {
		require.Error(t, new(flags).parse(strings.Fields(args)), args)
	}
}

func TestFirstAndParallel(t *testing.T) {
	t.Parallel()
	failing := func(args string, each func()) int32 {
		f := flags{out: io.Discard}
		require.NoError(t, f.parse(strings.Fields(args)))
		var runs atomic.Int32
		f.trial = func(uint64, func(string, ...any)) pool.Report {
			runs.Add(1)
			each()
			return pool.Report{Failure: &pool.Failure{Err: errors.New("planted")}}
		}
		require.Equal(t, 1, f.mode(f))
		return runs.Load()
	}
	require.EqualValues(t, 5, failing("-seeds=5 -parallel=1", func() {}))
	require.EqualValues(t, 1, failing("-seeds=5 -parallel=1 -first", func() {}))
	var together sync.WaitGroup
	together.Add(70)
	require.EqualValues(t, 70, failing("-seeds=70 -parallel=70", func() { together.Done(); together.Wait() }))
}
