package gossip

import (
	"errors"
	"flag"
	"io"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"concord/sim/pool"

	"github.com/stretchr/testify/require"
)

// wallClock matches what differs between two equal runs: their speed and memory, and lines of progress.
var wallClock = regexp.MustCompile(`(?m)simulated in .*|^\d+ seeds, .*\n|^ *\d+ s: .*\n|^memory: .*`)

// output runs the command, unless it is refused.
func output(t *testing.T, args string) (string, error) {
	var out strings.Builder
	f := flags{out: &out}
	if err := f.parse(strings.Fields(args)); err != nil {
		return "", err
	}
	require.Zero(t, f.mode(f), args)
	return wallClock.ReplaceAllString(out.String(), ""), nil
}

func TestEachFlagChangesTheRunOrIsRefused(t *testing.T) {
	t.Parallel()
	// Seeds 31 and 32 have small pools, so they are over soon.
	others := map[string]string{"seed": "0", "seeds": "2", "from": "0", "parallel": "7", "duration": "1ns", "nodes": "5",
		"quiet-pool": "2s", "loss": "30", "first": "true", "hashes": "false", "quiet": "true", "hostile": "true"}
	for mode, heeded := range map[string]string{
		"-seed=31":                  "seed quiet hostile hashes quiet-pool",
		"-seeds=1 -from=31 -hashes": "seeds from duration hashes hostile quiet",
		"-quiet-pool=5s -nodes=4":   "seed nodes loss quiet-pool quiet",
	} {
		plain, err := output(t, mode)
		require.NoError(t, err)
		again, _ := output(t, mode)
		require.Equal(t, plain, again)
		new(flags).define().VisitAll(func(fl *flag.Flag) {
			args := mode + " -" + fl.Name + "=" + others[fl.Name]
			switch {
			case args == "-seed=31 -quiet-pool=2s":
				args += " -nodes=4" // the default is large
			case args == "-seed=31 -hashes=false":
				args = "-seed=31 -hashes"
			case fl.Name == "first" || fl.Name == "parallel": // bounds, which TestFirstAndParallel reaches
				got, err := output(t, args)
				require.NoError(t, err, args)
				require.Equal(t, plain, got, args)
				return
			}
			got, err := output(t, args)
			require.Equal(t, strings.Contains(" "+heeded+" ", " "+fl.Name+" "), err == nil, "%s: %v", args, err)
			if fl.Name != "quiet" || mode == "-seed=31" { // so short a run has no progress to leave out
				require.NotEqual(t, plain, got, args)
			}
		})
	}
	for _, args := range []string{"-quiet-pool=0", "-quiet-pool=-1s", "-duration=-1s", "-from=18446744073709551615"} {
		_, err := output(t, args)
		require.Error(t, err, args)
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
