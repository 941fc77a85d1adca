package hunt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/sim/situation"
)

// fakes are two engines whose runs take a second of a bubble's time. Each has two kinds, with a seed in each round.
type fakes struct {
	// outcomes replace a pass, by the engine, kind and seed.
	outcomes map[string]func() Outcome
	// flaky lets a run pass when it is repeated.
	flaky         bool
	repeated      []string
	progress, out strings.Builder
}

func (f *fakes) engines() []Engine {
	engines := Cores()[:2]
	for i, e := range engines {
		engines[i].Main = func(args []string) int {
			f.repeated = args
			return map[bool]int{false: 4}[f.flaky]
		}
		engines[i].Plan = func(r Round) (runs []Run) {
			for _, kind := range []string{"x", "y"} {
				name := fmt.Sprint(kind, r.Seeds(1)[0])
				runs = append(runs, Run{Kind: kind, Flags: "-" + name + r.Variant.Flags(), Check: func() error { return nil },
					Do: func(ctx context.Context) Outcome {
						select {
						case <-time.After(time.Second):
						case <-ctx.Done():
						}
						if outcome := f.outcomes[e.Name+" "+name]; outcome != nil {
							return outcome()
						}
						return Outcome{Applied: appliedTo(3, r.Variant), Situations: situation.Tally{"live-suspect": 2}}
					}})
			}
			return runs
		}
	}
	return engines
}

// hunt requires the exit code, and returns the results.
func (f *fakes) hunt(t *testing.T, code int, args string) string {
	h := hunt{engines: f.engines(), out: &f.out, log: &f.progress}
	require.NoError(t, h.parse(strings.Fields("-parallel=1 "+args)))
	require.Equal(t, code, h.conclude(h.search(t.Context())), &f.out)
	return f.out.String()
}

func failure() Outcome { return Outcome{Failure: errors.New("planted")} }

func TestAHuntSaysWhatItHasTried(t *testing.T) {
	t.Parallel()
	type outcomes = map[string]func() Outcome
	for name, c := range map[string]struct {
		args     string
		outcomes outcomes
		code     int
		want     string
	}{
		"rounds":            {"-duration=5.5s", nil, 0, `walks +3 runs: x 2, y 1\n  pools +2 runs: x 1, y 1\n.*\nnothing failed\n$`},
		"in parallel":       {"-duration=2.5s -parallel=4", nil, 0, `walks +4 runs.*pools +4 runs.*abandoned: 4 runs`},
		"a kind is left":    {"-duration=3.5s", nil, 0, `pools +1 run: x 1\n +not reached: y\n`},
		"an engine is left": {"-duration=2.5s", nil, 3, `pools +not reached\n.*NO VERDICT: .* the pools\.`},
		"a variant": {"-duration=5.5s -set fanout=2,prevote=off -without=ack-is-due,log-up-to-date,rest", nil, 0,
			`fanout=2: pools 2\n.*prevote=off: walks 3\n.*rest: pools 2\n.*log-up-to-date: not exercised.*due: reached 10 times`},
		"a variant of SWIM alone": {"-duration=2.5s -set fanout=2", nil, 0, `walks +not reached\n  pools +2 runs.*nothing failed`},
		"a setting for nobody":    {"-duration=4.5s -set d.fanout=2", nil, 3, `fanout=2: none\n.*NO VERDICT: .* -set=d.fanout=2\.`},
		"skipped": {"-duration=4.5s", outcomes{"walks y1": func() Outcome { return Outcome{Skipped: errors.New("misfit")} }}, 0,
			`1 run: x 1\n +not reached: y\n +skipped 1 run, such as y: misfit\n`},
		"exhausted": {"-duration=5.5s", outcomes{"walks x1": func() Outcome { return Outcome{Exhausted: true} }}, 0, "x 1, y 2"},
		"a panic":   {"", outcomes{"walks y1": func() Outcome { panic("planted") }}, 1, `panic: planted\n.*FAILED: .* walk -y1\n$`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := fakes{outcomes: c.outcomes}
				require.Regexp(t, "(?s)"+c.want, f.hunt(t, c.code, c.args))
				require.Empty(t, f.repeated)
			})
		})
	}
}

func TestARunThatHangsDoesNotDelayTheEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, hangs := time.Now(), make(chan Outcome)
		defer close(hangs)
		f := fakes{outcomes: map[string]func() Outcome{"walks y1": func() Outcome { return <-hangs }}}
		require.Contains(t, f.hunt(t, 3, ""), "abandoned: 1 run, the oldest after 59s: go run ./cmd/sim walk -y1\n")
		require.Equal(t, time.Minute, time.Since(began))
		require.Contains(t, f.progress.String(), "\n58s: walks 1; now walks, y\n")
	})
}

func TestTheFirstFailureGoesToItsCommand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, flaky := range []bool{false, true} {
			f := fakes{flaky: flaky, outcomes: map[string]func() Outcome{"pools x8": failure, "pools y8": failure}}
			printed := f.hunt(t, 1, "-from=7 -shrink=2s -html=page -set prevote=off,fanout=2")
			require.Regexp(t, `(?s)pools +3 runs.*\nFAILED: go run ./cmd/sim gossip -x8 -set=fanout=2\n$`, printed)
			require.Equal(t, strings.Fields("-x8 -set=fanout=2 -html=page -shrink=2s"), f.repeated)
			require.Equal(t, flaky, strings.Contains(printed, "not deterministic"))
			require.Equal(t, !flaky, strings.Contains(printed, "drawn in page\n"))
		}
	})
}
