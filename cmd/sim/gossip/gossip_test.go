package gossip

import (
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"concord/internal/test/tier"
	"concord/sim/pool"
	"concord/sim/situation"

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
		"steered": "true", "shrink": "1s",
		"unjudged": "true", "set": "a.fanout=2", "without": "rest", "html": filepath.Join(t.TempDir(), "page")}
	for mode, heeded := range map[string]string{
		"-seed=31":                  "seed quiet hostile unjudged hashes quiet-pool set without html steered",
		"-seeds=1 -from=31 -hashes": "seed seeds from duration hashes hostile unjudged quiet quiet-pool set without steered",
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
			bound = bound || args == "-seed=31 -shrink=1s"       // it needs a failure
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
		f.trial = func(pool.Mode, uint64, func(string, ...any)) pool.Report {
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

func TestASeedThatPassesIsSteeredToo(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	f := flags{out: &out}
	require.NoError(t, f.parse(strings.Fields("-seeds=2 -without=ack-is-due,ping-names-id")))
	f.trial = func(kind pool.Mode, seed uint64, _ func(string, ...any)) pool.Report {
		r := pool.Report{Mode: kind, Seed: seed}
		if r.Situations.Reach(situation.LiveSuspect); kind.Steered && seed == 2 {
			r.Failure = &pool.Failure{Err: errors.New("planted")}
		}
		return r
	}
	require.Equal(t, 1, f.mode(f))
	require.Regexp(t, `(?s)gossip -steered -seed=2 .*live-suspect, for ack-is-due: reached 4 times.*`+
		`contested-identity, for ping-names-id: not exercised.*\n2 seeds, .* 1 failed\n$`, out.String())
}

func TestAFailureIsShrunkAndDrawn(t *testing.T) {
	t.Parallel()
	fail := func(shrink string) (printed string, pageBytes int64) {
		var out strings.Builder
		f, page := flags{out: &out}, filepath.Join(t.TempDir(), "page")
		require.NoError(t, f.parse([]string{"-seed=1", "-steered", "-quiet", "-set=dynamic-suspicion=off", shrink, "-html", page}))
		require.Equal(t, 1, f.mode(f))
		info, err := os.Stat(page)
		require.NoError(t, err)
		return out.String(), info.Size()
	}
	printed, small := fail("-shrink=1h")
	require.Regexp(t, `shrunk to [34] members and 1 move \(echoes\): .* no other member suspects it`, printed)
	printed, whole := fail("-shrink=0")
	require.NotContains(t, printed, "shrunk")
	require.Less(t, small, whole)
}
