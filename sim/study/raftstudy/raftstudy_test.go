package raftstudy_test

import (
	"io/fs"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/studytest"
)

func setup(settings string) (study.Setup, error) {
	return raftstudy.Subject.Setup(study.Words(settings), func(string) (string, error) { return "", fs.ErrNotExist })
}

func run(t *testing.T, settings string, seed uint64) map[string]float64 {
	t.Helper()
	s, err := setup(settings)
	require.NoError(t, err, settings)
	result, err := s.Run(seed)
	require.NoError(t, err, settings)
	return result.Values
}

func TestEverySettingChangesTheRunOrIsRefused(t *testing.T) {
	t.Parallel()
	// Bounds change a run only when it reaches them.
	busy := []string{"max-append-bytes=200 latency=5ms max-inflight=1", "max-append-entries=1 latency=5ms max-inflight=1"}
	lease := []string{"lease-timeout=100ms latency=20ms writes=0",
		"max-clock-drift-percent=none latency=20ms lease-timeout=100ms writes=0"}
	for scenario, hints := range map[string][]string{
		"failover": {"stickiness=off prevote=off latency=1ms-30ms election-spread=none", "fast-failover=off crash=process",
			"leases=off crash=process", "fast-backtracking=off logs=different",
			"own-term-commit=off logs=different max-append-entries=1 servers=7 failures=3"},
		"load": slices.Concat(busy, lease, []string{"prevote=off refused", "prevote=off loss=80"}),
		"join": slices.Concat(lease, []string{"snapshot-timeout=1ms snapshot-bytes=1000000 latency=50ms",
			"last-contact-threshold=1ms server-stabilization-time=100ms",
			"max-trailing-logs=none server-stabilization-time=500ms",
			"min-quorum=5 failures=1 server-stabilization-time=100ms servers=3",
			"cleanup-dead-servers=off failures=1 server-stabilization-time=100ms", "quorums=5/2"}),
		"partition": slices.Concat(busy, []string{"stickiness=off cut=link prevote=off leases=off duration=2s",
			"fast-backtracking=off cut=follower heal=700ms prevote=off election-timeout=200ms",
			"route=any-leader check-quorum=off",
			"own-term-commit=off cut=hub max-append-entries=1 max-inflight=1 duration=3s"}),
	} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			base := "scenario=" + scenario + " duration=1500ms"
			studytest.EverySetting(t, raftstudy.Subject, base, hints...)
		})
	}
}

func TestEveryRuleIsASetting(t *testing.T) {
	t.Parallel()
	var all raft.Rules
	for _, rule := range raftstudy.Subject.Rules {
		all |= raft.Rules(rule.Bit)
	}
	require.Equal(t, raft.AllRules, all)
}

func TestBadSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"servers=1":                 "servers must be 2 to 99",
		"failures=5":                "fewer than the servers",
		"failures=0":                "at least 1",
		"quorums=3/2":               "elect a leader while",
		"quorums=6/2":               "more than 5 servers",
		"scenario=join quorums=4/2": "of 6 commit",
		"heartbeat-interval=1s":     "lease-timeout (600ms) must be longer than heartbeat-interval (1s)",
		"heartbeat-interval=0":      "cannot be 0",
		"election-timeout=0":        "must be positive",
		"election-timeout=1us":      "too many messages",
		"scenario=load writes=1e9":  "too many messages",
		"writes=5":                  "writes has no effect here: it needs scenario=load",
		"scenario=load read-mode=log read-at=follower": "only the leader",
		"leader-region=asia":                           "it needs a CSV file as latency",
		"latency-unit=us":                              "it needs a CSV file as latency",
		"scenario=partition heal=1h":                   "shorter than duration",
	} {
		_, err := setup(settings)
		require.ErrorContains(t, err, want, settings)
	}
}

// Fixed times make each measure a sum of them.
func TestMeasuresAreWhatTheProtocolTakes(t *testing.T) {
	t.Parallel()
	const calm = "scenario=load latency=10ms disk=3ms duration=5s writes=2 reads=0 "
	const reading = "scenario=load latency=10ms duration=5s writes=0 reads=2 "
	const crash = "latency=10ms disk=3ms timers=fresh election-spread=300ms "
	for _, c := range []struct {
		settings, measure string
		want              float64
	}{
		{calm, "commit", 23},
		{calm + "quorums=5/1", "commit", 3},
		{reading + "read-mode=lease", "read", 0},
		{reading + "read-mode=lease leases=off", "read", 20},
		{reading + "read-mode=lease read-at=follower", "read", 20},
		{reading + "read-mode=read-index read-at=follower", "read", 40},
		{reading + "read-mode=log disk=3ms", "read", 23},
		{reading + "reads=0 heartbeat-interval=100ms", "messages", 80},
		{crash + "failures=3", "no-leader", study.Never},
		{crash + "failures=2 quorums=4/2", "no-leader", study.Never},
	} {
		require.Equal(t, c.want, math.Round(run(t, c.settings, 1)[c.measure]), c.settings)
	}
	with, without := run(t, crash, 1), run(t, crash+"prevote=off candidate-sync=off", 1)
	require.InDelta(t, 10, with["no-leader"]-with["elected"], 0.001)
	require.InDelta(t, 23, with["first-commit"]-with["elected"], 0.001)
	require.Greater(t, without["elected"], 623.0)
}

func TestJoinTakesTheLinksTimeAndThenAutopilots(t *testing.T) {
	t.Parallel()
	got := run(t, "scenario=join snapshot-bytes=2500000 bandwidth=10Mbit writes=5 reads=0 failures=1 "+
		"server-stabilization-time=4s duration=10s", 1)
	require.InDelta(t, 2300, got["caught-up"], 300)
	require.InDelta(t, 4000, got["promoted"]-got["caught-up"], 200)
	require.InDelta(t, 4000, got["removed"], 200)
}

func TestLastingPartitions(t *testing.T) {
	t.Parallel()
	const base = "scenario=partition duration=8s writes=20 reads=0 "
	for settings, commits := range map[string]bool{
		"cut=leader": true, "cut=follower": true, "cut=link": true, "cut=deaf-leader": true, "cut=deaf-follower": true,
		"cut=hub": true, "cut=stale-hub heal=1s": true,
		"cut=stale-hub": false, "cut=deaf-leader check-quorum=off": false, "cut=hub preset=paper": true,
	} {
		require.Equal(t, commits, run(t, base+settings, 1)["outage"] < 5000, settings)
	}
	require.Zero(t, run(t, base+"cut=deaf-follower", 1)["terms"])
	require.Greater(t, run(t, base+"cut=deaf-follower preset=paper", 1)["terms"], 10.0)
}

// Section 9.4 of the thesis, with fewer runs than docs/papers.md has.
func TestThePapersRulesGiveTheThesisFigures(t *testing.T) {
	t.Parallel()
	const wan = "preset=paper election-timeout=300ms latency=30ms-40ms disk=none timers=fresh "
	for settings, published := range map[string]float64{wan + "failures=1": 475, wan + "failures=2": 650} {
		sum := 0.0
		for seed := range uint64(200) {
			sum += run(t, settings, seed)["elected"]
		}
		require.InEpsilon(t, published, sum/200, 0.1, settings)
	}
	const noRandomness = "preset=paper election-spread=none logs=different candidate-sync=on duration=10s "
	require.Equal(t, study.Never, run(t, noRandomness, 1)["no-leader"])
	require.Less(t, run(t, noRandomness+"prevote=on", 1)["no-leader"], 500.0)
}
