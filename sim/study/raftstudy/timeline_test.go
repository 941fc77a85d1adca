package raftstudy_test

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/report"
)

func withEvents(settings, events string) (study.Setup, error) {
	all := study.Words("servers=3 duration=3s").With(study.Words(settings)...)
	if events != "" {
		all = all.With(study.Pair{Name: "events", Value: events})
	}
	return raftstudy.Subject.Setup(all, func(string) (string, error) { return "", fs.ErrNotExist })
}

// play returns a run that is safe.
func play(t *testing.T, settings, events string, seed uint64) study.Result {
	t.Helper()
	s, err := withEvents(settings, events)
	require.NoError(t, err, "%s %s", settings, events)
	result, err := s.Run(seed)
	require.NoError(t, err, "%s %s", settings, events)
	require.Nil(t, result.Violation, "%s %s", settings, events)
	return result
}

func TestEventsAndClientsFollowTheirFormulas(t *testing.T) {
	t.Parallel()
	const fixed = "latency=10ms disk=none reads=0 "
	for _, c := range []struct {
		settings, events, measure string
		want, within              float64
	}{
		{fixed, "0s delay leader>all 30ms", "commit", 50, 1},
		{fixed, "0s delay leader 30ms", "commit", 80, 1},
		{fixed + "clients=1", "0s disk leader 40ms", "commit", 40, 1},
		{fixed + "clients=1", "0s disk follower 40ms", "commit", 20, 1},
		{fixed + "clients=6 think-time=10ms", "none", "commits", 6 / 0.030, 10}, // Little's law
		{"clients=2 think-time=10ms writes=0", "none", "read-throughput", 200, 15},
		{fixed + "clients=1 client-timeout=15ms", "none", "failed", 100, 0},
		{"servers=1", "1s crash a for 500ms", "outage", 510, 25},
		{"servers=1", "1s kill a, 2s restart a", "read-outage", 1010, 25},
		{"", "0s crash all", "outage", 3000, 0},
		{"", "1s crash leader", "no-leader", 900, 300},
		{"clients=3", "1s crash leader", "outage", 900, 300},
		{"server-stabilization-time=1s", "1s join d-e", "promoted", 1100, 150},
		// The first try after the loss comes after 200 + 400 + 800 + 1600 ms.
		{"retransmit=on election-timeout=10s duration=4s reads=0", "0s loss leader>all 100 for 1500ms", "outage", 3020, 30},
	} {
		values := play(t, c.settings, c.events, 1).Values
		require.Contains(t, values, c.measure)
		require.InDelta(t, c.want, values[c.measure], c.within, "%+v", c)
	}
}

func TestSeriesBeginBeforeTheFault(t *testing.T) {
	t.Parallel()
	result := play(t, "writes=300 reads=300", "0s crash leader", 1)
	for _, measure := range []string{"throughput", "read-throughput"} {
		require.Less(t, result.Series[measure][0].Seconds, -0.9)
		for _, p := range result.Series[measure] {
			if p.Seconds < 0.6 || p.Seconds > 1.3 {
				require.Equal(t, p.Seconds <= 0 || p.Seconds > 1.3, p.Value > 0, "%s: %v", measure, p)
			}
		}
	}
}

func TestAScenarioIsItsEvents(t *testing.T) {
	t.Parallel()
	for scenario, events := range map[string]string{
		"scenario=failover crash=process":    "0s kill leader",
		"scenario=partition cut=hub heal=1s": "0s cut others/others for 1s",
		"scenario=join":                      "0s join d",
	} {
		require.Equal(t, play(t, scenario+" warm-up=1s", "", 1).Values, play(t, "", events, 1).Values, scenario)
	}
}

func TestServersRestartFromTheirDisks(t *testing.T) {
	t.Parallel()
	const faults = "0s join d, 10ms crash a for 90ms every 410ms, 50ms kill b for 150ms every 530ms, " +
		"100ms cut c for 300ms every 700ms, 150ms crash d for 5ms every 370ms, 1s crash all for 50ms, 0s loss all 5"
	const hasty = "election-timeout=80ms disk=1ms-20ms route=any-leader server-stabilization-time=100ms log-entries=10 "
	for _, more := range []string{"preset=paper", "snapshot-bytes=100000 bandwidth=20Mbit", "clients=3 retransmit=on"} {
		for seed := range uint64(5) {
			require.Positive(t, play(t, hasty+more, faults, seed).Values["commits"])
		}
	}
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ settings, events, want string }{
		{"scenario=partition", "", "idle cluster"},
		{"scenario=partition warm-up=1s", "", ""},
		{"scenario=failover", "", "add warm-up=1s"},
		{"scenario=failover warm-up=1s", "", ""},
		{"scenario=join", "", ""},
		{"warm-up=none", "0s cut leader", "idle cluster"},
		{"warm-up=none", "1s cut leader", ""},
		{"writes=0 reads=0", "1s crash leader", "Raise writes"},
		{"latency=2s", "none", "No server led"},
		{"route=any-leader", "0s cut follower", "had no effect"},
		{"route=any-leader check-quorum=off", "0s cut leader", ""},
	} {
		warnings := strings.Join(play(t, c.settings, c.events, 1).Warnings, "\n")
		require.Contains(t, warnings, c.want, "%+v", c)
		require.Equal(t, c.want == "", warnings == "", "%+v: %s", c, warnings)
	}
}

func TestBadTimelinesAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ settings, events, want string }{
		{"", "1s join a", "'1s join n3'"},
		{"", "1s update a", "update"},
		{"cut=hub", "0s crash a", "it needs scenario=partition"},
		{"logs=different warm-up=1s", "", "load would disturb"},
		{"think-time=5ms", "none", "it needs clients"},
		{"clients=1 think-time=none", "none", "at least 1us"},
		{"clients=10000", "none", "too many messages"},
		{"warm-up=20h", "none", "too many messages"},
		{"keys=0", "none", "keys must be"},
	} {
		_, err := withEvents(c.settings, c.events)
		require.ErrorContains(t, err, c.want, "%+v", c)
	}
}

func TestAVerdictClaimsOnlyWhatTheRunTried(t *testing.T) {
	t.Parallel()
	const all = "figure 3 and stale reads"
	const spared = all + ", but not at the deposed leader: add route=any-leader"
	for settings, want := range map[string]string{
		"":                                      all,
		"reads=0.0001":                          "figure 3",
		"writes=0.0001":                         "figure 3",
		"read-mode=log":                         "figure 3",
		"leases=off":                            spared,
		"read-mode=read-index":                  spared,
		"read-mode=read-index route=any-leader": all,
		"read-mode=read-index read-at=follower": all,
	} {
		assert.Equal(t, want, play(t, "check-quorum=off "+settings, "0s cut leader", 1).Checked, settings)
	}
	assert.Equal(t, all, play(t, "read-mode=read-index", "0s crash leader", 1).Checked)
}

func TestAnOutageThatHasNotEndedIsNoRecovery(t *testing.T) {
	t.Parallel()
	for events, warnings := range map[string]int{"1s crash all": 1, "1s crash leader": 0, "none": 0} {
		caveats := play(t, "", events, 1).Caveats
		assert.Equal(t, warnings, strings.Count(caveats["outage"], "The outage had not ended"), events)
		assert.Equal(t, warnings, strings.Count(caveats["read-outage"], "The read-outage had not ended"), events)
	}
}

func TestOnlyPlotsOfAnOutageWarnThatItHasNotEnded(t *testing.T) {
	t.Parallel()
	s, err := study.Parse(`subject: raft
seeds: 1
settings: {servers: 3, duration: 2s, events: 1s crash all}
plots: [{measure: outage}, {measure: throughput}, {measure: read-outage, percent-of: {measure: outage}}]`)
	require.NoError(t, err)
	p, err := s.Plan([]*study.Subject{raftstudy.Subject}, nil)
	require.NoError(t, err)
	require.NoError(t, p.Run(t.Context(), 1, func(int) {}))
	warnings := map[string]int{}
	for _, f := range report.Files("x", p, "") {
		warnings[f.Name] = strings.Count(f.Text, "had not ended")
	}
	assert.Subset(t, warnings, map[string]int{"x.txt": 2, "outage.svg": 1, "throughput.svg": 0, "read-outage.svg": 2})
}

func TestCurrentLeaderIsTheLeaderOfTheMoment(t *testing.T) {
	t.Parallel()
	const settings, hint = "duration=15s writes=20 reads=20", "Write current-leader"
	first := play(t, settings, "0s crash leader for 1s every 3s", 1)
	require.Contains(t, fmt.Sprint(first.Warnings), hint)

	each := play(t, settings, "0s crash current-leader for 1s every 3s", 1)
	require.GreaterOrEqual(t, each.Values["terms"], 5.0)
	require.Less(t, first.Values["terms"], each.Values["terms"])
	require.NotContains(t, fmt.Sprint(each.Warnings), hint)
	require.Contains(t, fmt.Sprint(each.Warnings), "those of the first failover")
	require.Equal(t, first.Values["no-leader"], each.Values["no-leader"])

	require.GreaterOrEqual(t, play(t, settings, "0s cut current-leader for 2s every 3s", 1).Values["terms"], 5.0)
	require.Contains(t, play(t, settings, "0s cut leader for 2s; 3s crash current-leader", 1).Values, "no-leader")
	require.Contains(t, fmt.Sprint(play(t, settings, "0s crash leader; 1ms crash current-leader", 1).Warnings), "while nobody led")
	_, err := withEvents(settings, "0s crash current-leader; 1s restart current-leader")
	require.ErrorContains(t, err, "is never down")
}
