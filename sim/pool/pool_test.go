package pool

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/gossip"
	"concord/internal/test/tier"
	"concord/sim/virtual"
	"concord/swim"
)

var seed = flag.Uint64("seed", 0, "run this seed alone, with its log")

// TestMain makes the collector run less often: a trial needs little memory and makes much garbage.
func TestMain(m *testing.M) {
	debug.SetGCPercent(1600)
	os.Exit(m.Run())
}

// TestSeeds runs trials; go test ./sim/pool -seed=N runs one with its log.
func TestSeeds(t *testing.T) {
	t.Parallel()
	if *seed != 0 {
		r := Run(*seed, func(format string, args ...any) { fmt.Fprintf(os.Stdout, format+"\n", args...) })
		require.NoError(t, r.Err())
		return
	}
	// The first 14 seeds make each kind of fault. Seeds 21 and 31 have the two configurations that those lack.
	seeds := tier.Size(append(upTo(14), 21, 31), upTo(120))
	if testing.Short() {
		seeds = upTo(2)
	}
	for _, s := range seeds {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			t.Parallel()
			r := Run(s, nil)
			require.NoError(t, r.Err())
			require.NotZero(t, r.Events)
		})
	}
}

// Without the other phases, a seed is cheap enough to try more of them.
func TestIdentitiesChangeHands(t *testing.T) {
	t.Parallel()
	met := map[string]int{}
	for _, s := range upTo(tier.Size[uint64](6, 300)) {
		trial := Mode{}.newTrial(s, nil)
		trial.w.Judged, trial.met = true, met
		require.Nil(t, trial.run(trial.identities()).Failure, "seed %d", s)
	}
	for _, change := range identityChanges {
		require.Contains(t, met, change.name)
	}
}

// upTo returns the seeds 1 to n.
func upTo(n uint64) (seeds []uint64) {
	for s := range n {
		seeds = append(seeds, s+1)
	}
	return seeds
}

// long skips a test that takes seconds, with -short.
func long(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
}

// TestSameSeedSameTrace: a seed does the same each time, and another one does something else.
func TestSameSeedSameTrace(t *testing.T) {
	long(t)
	t.Parallel()
	a := Run(7, nil)
	require.Equal(t, a.Hash, Run(7, nil).Hash)
	require.NotEqual(t, a.Hash, Run(tier.Size[uint64](20, 8), nil).Hash)
}

// TestForm: a pool that forms by joins comes to rest, and stays there.
func TestForm(t *testing.T) {
	t.Parallel()
	w := New(Options{Seed: 1, Hosts: 100, Swim: swim.LAN(), Net: virtual.Quality{Latency: time.Millisecond}}, nil, nil)
	require.NoError(t, w.Form(time.Millisecond, time.Minute))
	w.Run(time.Minute)
	require.True(t, w.AtRest())
	require.Empty(t, w.disagreement())
}

// Lost packets cost a member of a large pool no more than one of a small pool. Without repeated pings they do, because
// all members pass on each false suspicion.
func TestLoadUnderLoss(t *testing.T) {
	t.Parallel()
	load := func(members int, without swim.Rules) float64 {
		cfg := swim.LAN()
		cfg.Without = without
		w := New(Options{Seed: 1, Hosts: members, Swim: cfg, Net: virtual.Quality{Latency: time.Millisecond}, Share: true}, nil, nil)
		require.NoError(t, w.Regather(time.Minute))
		w.Net.LossPercent = 15
		before, seconds := w.Sent(), 4096/members
		w.Run(time.Duration(seconds) * time.Second)
		return float64(w.Sent().Minus(before).Datagrams) / float64(members*seconds)
	}
	small := load(16, 0)
	require.Less(t, load(512, 0), 1.1*small)
	require.Greater(t, load(512, swim.Repeats), 1.4*small)
}

// TestHostile: a stranger without a key cannot affect an encrypted pool, and does no lasting harm to another one.
func TestHostile(t *testing.T) {
	long(t)
	t.Parallel()
	for _, s := range upTo(tier.Size(tier.Sample[uint64](1, 5), 20)) {
		r := Mode{Hostile: true}.Run(s, nil)
		require.NoError(t, r.Err())
		require.Len(t, r.Met, len(attacks), "each kind of attack was made")
	}
}

// TestSharingChangesNothing: a run does the same whether or not memory has equal claims only once.
func TestSharingChangesNothing(t *testing.T) {
	t.Parallel()
	var hashes []string
	for _, share := range []bool{false, true} {
		w := New(Options{Seed: 3, Hosts: 60, Swim: swim.LAN(), Net: virtual.Quality{Latency: time.Millisecond, LossPercent: 10}, Share: share}, nil, nil)
		require.NoError(t, w.Regather(time.Minute))
		w.Hosts[7].Crash()
		w.Run(30 * time.Second)
		hashes = append(hashes, w.Hash())
	}
	require.Equal(t, hashes[0], hashes[1])
}

// What a member believes wrongly has a name, as long as it lasts.
func TestDisagreement(t *testing.T) {
	t.Parallel()
	w := New(Options{Seed: 1, Hosts: 5, Judged: true, Swim: swim.LAN(),
		Net: virtual.Quality{Latency: time.Millisecond}}, nil, nil)
	require.NoError(t, w.Form(time.Millisecond, time.Minute))
	require.Empty(t, w.disagreement())
	gone, told := w.Hosts[1], w.Hosts[2]
	gone.Crash()
	require.Contains(t, w.disagreement(), gone.name+", which does not run, for alive")
	w.Run(time.Minute)
	require.Empty(t, w.disagreement())
	gone.Seeds = []*Host{told}
	gone.Start()
	require.Contains(t, w.disagreement(), "takes "+gone.name+" for failed")
	w.Run(time.Minute)
	require.Empty(t, w.disagreement())
	told.Do(func(p *gossip.Pool, now time.Duration) {
		require.NoError(t, p.SetTags(now, map[string]string{"a": "b"}))
	})
	require.Contains(t, w.disagreement(), "it is alive at")
	alone := New(Options{Seed: 1, Hosts: 2, Judged: true, Swim: swim.LAN()}, nil, nil)
	for _, h := range alone.Hosts {
		h.Start()
	}
	require.Contains(t, alone.disagreement(), "does not know")
}

// During one input a member may learn of several deaths. Its suspicions then ended when fewer were alive.
func TestLeastAlive(t *testing.T) {
	t.Parallel()
	of := func(states ...swim.State) (out []swim.Member) {
		for i, s := range states {
			out = append(out, swim.Member{Update: swim.Update{Name: fmt.Sprint(i), State: s}})
		}
		return out
	}
	for _, c := range []struct {
		before, now int
		members     []swim.Member // the first was dead before
		want        int
	}{
		{9, 9, of(swim.StateDead, swim.StateAlive), 9}, {9, 7, of(swim.StateDead, swim.StateDead, swim.StateDead), 5},
		{5, 8, of(swim.StateDead, swim.StateLeft), 4}, {1, 1, of(swim.StateDead, swim.StateDead), 1},
	} {
		v := beliefs{alive: c.before, of: map[string]swim.Member{"0": {Update: swim.Update{State: swim.StateDead}}, "1": {}}}
		require.Equal(t, c.want, v.leastAlive(c.now, c.members))
		require.Equal(t, c.now, v.alive)
	}
}

// A firewall may end a member's connections and refuse everybody from then on, as the machine of a killed process does.
// The member still reaches others, hears that it is suspected, and refutes in time.
func TestFirewallKillsNobody(t *testing.T) {
	long(t)
	t.Parallel()
	suspicions, deaths := uint64(0), uint64(0)
	for seed := range uint64(12) {
		w := New(Options{Seed: seed, Hosts: 60, Swim: swim.LAN(), Net: virtual.Quality{Latency: time.Millisecond}}, nil, nil)
		require.NoError(t, w.Form(time.Millisecond, time.Minute))
		w.Run(10*time.Second + time.Duration(seed)*50*time.Millisecond)
		w.Hosts[5].Wall(true, true)
		w.Run(20 * time.Second)
		for _, h := range w.Hosts {
			suspicions += h.Pool.Stats().Suspicions
			deaths += h.Pool.Stats().Deaths
		}
	}
	require.NotZero(t, suspicions)
	require.Zero(t, deaths)
}

func TestAnUnnoticedFailureIsReportedWithItsAge(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	trial := Mode{}.newTrial(31, func(format string, args ...any) { fmt.Fprintf(&log, format, args...) })
	trial.w.Swim.ProbeInterval, trial.w.Swim.Without = 1000*time.Hour, swim.Guards
	trial.form()
	trial.converge()
	log.Reset()
	began := trial.w.Now()
	r := trial.run([]func(){trial.forgetting})
	require.ErrorContains(t, r.Err(), fmt.Sprintf(": %v after n00000 vanished", trial.w.Now()-began))
	require.NotContains(t, log.String(), "all agree")
}
