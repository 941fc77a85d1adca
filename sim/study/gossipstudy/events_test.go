package gossipstudy

import (
	"testing"

	"concord/sim/study"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// setupOf has eight members, and the events unless they are empty.
func setupOf(settings, events string) (study.Setup, error) {
	values := study.Words("members=8").With(study.Words(settings)...)
	if events != "" {
		values = values.With(study.Pair{Name: "events", Value: events})
	}
	return Subject.Setup(values, nil)
}

func play(t *testing.T, settings, events string) study.Result {
	t.Helper()
	setup, err := setupOf(settings, events)
	require.NoError(t, err)
	r, err := setup.Run(1)
	require.NoError(t, err)
	return r
}

// views returns the smallest, the median and the largest view at a time.
func views(r study.Result, seconds float64) (sizes []float64) {
	for _, name := range []string{"view-size-min", "view-size", "view-size-max"} {
		for _, p := range r.Series[name] {
			if p.Seconds == seconds {
				sizes = append(sizes, p.Value)
			}
		}
	}
	return sizes
}

func TestScenariosAreListsOfEvents(t *testing.T) {
	t.Parallel()
	const common = "members=3 loss=10 duration=90s"
	for scenario, events := range map[string]string{update: "0s update n2", failure: "0s crash n2", kill: "0s kill n2",
		rest: "none", joins: "0s join n0; 2s join n1; 4s join n2", partition: "0s cut even/odd for 1m"} {
		named, listed := play(t, common+" scenario="+scenario, ""), play(t, common, events)
		assert.Equal(t, named.Hash, listed.Hash, scenario)
		assert.Subset(t, listed.Values, named.Values, scenario)
		assert.Empty(t, named.Warnings, scenario)
	}
}

func TestViewsFollowTheEvents(t *testing.T) {
	t.Parallel()
	for events, want := range map[string]map[float64][]float64{
		"5s crash n0-n1 for 30s":       {-8: {8, 8, 8}, 7: {8, 8, 8}, 34: {6, 6, 6}, 38: {8, 8, 8}},
		"5s kill n0; 10s restart n0":   {7: {7, 7, 7}, 13: {8, 8, 8}},
		"0s kill n0 for 5s every 20s":  {4: {7, 7, 7}, 19: {8, 8, 8}, 24: {7, 7, 7}, 39: {8, 8, 8}},
		"1s crash all for 2s":          {2: {0, 0, 0}, 9: {8, 8, 8}},
		"5s join n0-n2":                {-1: {5, 5, 5}, 4: {5, 5, 5}, 9: {8, 8, 8}},
		"0s cut n0; 1s join n7":        {140: {1, 7, 7}},
		"0s cut n7 for 5s; 1s join n7": {4: {1, 7, 7}, 40: {8, 8, 8}},
		"0s cut n0-n2/n3-n7 for 80s":   {79: {3, 5, 5}, 150: {8, 8, 8}},
		"0s cut all>n0":                {140: {1, 7, 7}},
		"0s loss n0 100":               {140: {1, 7, 7}},
		"0s cut n0/n1":                 {140: {8, 8, 8}},
	} {
		r := play(t, "duration=150s", events)
		assert.Empty(t, r.Warnings, events)
		assert.NotEmpty(t, r.Marks, events)
		for seconds, sizes := range want {
			assert.Equal(t, sizes, views(r, seconds), "%s, at %v s", events, seconds)
		}
	}
}

func TestMeasuresCountFromTheirEvents(t *testing.T) {
	t.Parallel()
	const multicast = "preset=swim piggyback=off latency=10ms"
	for _, c := range []struct {
		settings, events, measure string
		want                      float64
	}{
		{multicast, "3s update n0 every 5s; 4s update n1", "dissemination", 0.01},
		{multicast, "3s update n0; 9s join n7", "dissemination", 0.01},
		{multicast, "0s delay n0>n1 40ms; 3s update n0", "dissemination", 0.05},
		{multicast, "0s delay n1>n0 40ms; 3s update n0", "dissemination", 0.01},
		{multicast, "0s delay n0>n1 40ms; 3s update n0-n1", "dissemination", 0.03},
		{multicast, "0s loss n0>n1 100; 3s update n0", "dissemination", study.Never},
		{multicast, "0s loss n1>n0 100; 3s update n0", "dissemination", 0.01},
		{"latency=10ms", "7s kill n0+n5", "detection", 0.02},
		{"", "0s crash n0 for 1s; 20s crash n0", "first-failed", study.Never},
		{"", "0s cut n0; 40s crash n0", "all-failed", 0},
		{"", "0s kill n7; 5s cut n0 for 1s", "recovery", 0.05},
		{"rejoin=off", "0s kill n7 for 10s", "recovery", study.Never},
		{"duration=39s", "18s kill n7", "view-size-mean", 7.5},
		{"", "0s kill n7 for 10s", "view-size-dip", 7},
	} {
		values := play(t, c.settings, c.events).Values
		require.Contains(t, values, c.measure, c.events)
		assert.InDelta(t, min(c.want, 1e6), min(values[c.measure], 1e6), 1e-6, c.events)
	}
	assert.NotContains(t, play(t, "", "0s cut n0 for 1s every 9s").Values, "recovery")
}

func TestALongRunSeesMembersFlap(t *testing.T) {
	t.Parallel()
	const flap = "0s kill n0 for 3s every 4s"
	short, long := play(t, "members=4 duration=400s", flap), play(t, "members=4 duration=3992s", flap)
	assert.Empty(t, short.Warnings)
	assert.InDelta(t, short.Values["view-size-mean"], long.Values["view-size-mean"], 0.1)
	assert.InDelta(t, 3, long.Values["view-size-dip"], 0)
	assert.Len(t, long.Series["view-size"], maxViewPoints+1)
	require.Len(t, long.Warnings, 1)
	assert.Contains(t, long.Warnings[0], "a point every 4s")
}

func TestWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ settings, events, want string }{
		{"scenario=kill warm-up=0", "", "include the start of the pool: raise warm-up to 8s"},
		{"warm-up=7s", "0s kill n0", "raise warm-up to 8s"},
		{"", "0s join all", "let only some of them join"},
		{"", "0s crash n0; 1s join n0", "'0s crash n0' had no effect"},
		{"", "0s update n0; 1s join n0", "'0s update n0' had no effect"},
	} {
		warnings := play(t, c.settings, c.events).Warnings
		require.Len(t, warnings, 1, c)
		assert.Contains(t, warnings[0], c.want)
	}
	assert.Empty(t, play(t, "scenario=kill warm-up=8s", "").Warnings)
	assert.Empty(t, play(t, "", "0s join odd").Warnings)
}

func TestEventsThatAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ settings, events, want string }{
		{"", "0s disk n0 1ms", "no disk"},
		{"", "0s crash leader", "no role"},
		{"", "0s crash n8", "n0 to n7"},
		{"", "25h crash n0", "at most 24h"},
		{"warm-up=25h", "0s crash n0", "at most 24h"},
		{"duration=5s", "5s crash n0", "raise duration"},
		{"cut=5s", "0s cut n0", "cut has no effect"},
		{"suspicion-mult=2", "0s update n0", "suspicion-mult has no effect"},
	} {
		_, err := setupOf(c.settings, c.events)
		assert.ErrorContains(t, err, c.want, c)
	}
}

// Suspects are still listed as the cut ends, and their suspicions time out just after it.
func TestAPoolThatPartsAgainHasNotRecovered(t *testing.T) {
	t.Parallel()
	const cut = "0s cut even/odd for 7s"
	lost := play(t, "preset=swim members=32 duration=40s", cut)
	require.Less(t, lost.Values["stay"], 32.0)
	assert.Equal(t, study.Never, lost.Values["recovery"])
	assert.Equal(t, study.Never, play(t, "preset=swim members=32 duration=7.1s", cut).Values["recovery"], "it is too early to tell")

	setup, err := setupOf("preset=lifeguard members=32 scenario=partition cut=8s", "")
	require.NoError(t, err)
	late, err := setup.Run(2)
	require.NoError(t, err)
	require.Positive(t, late.Values["false-positives"])
	assert.Greater(t, late.Values["recovery"], 0.05)
	assert.Less(t, late.Values["recovery"], study.Never)
}

func TestTheTrafficOfSWIMByTypeAndWithHeaders(t *testing.T) {
	t.Parallel()
	bare, with := play(t, "preset=swim header-bytes=0", "none").Values, play(t, "preset=swim", "none").Values
	assert.InDelta(t, bare["bytes"]+28*bare["messages"], with["bytes"], 1e-9)
	assert.InDelta(t, 1, with["messages.Ping"], 0.01)
	assert.InDelta(t, with["bytes"], with["bytes.Ping"]+with["bytes.Ack"], 1e-9)

	joined := play(t, "", "0s join n7; 1s crash n0").Values
	assert.NotContains(t, joined, "messages.unknown")
	assert.Positive(t, joined["messages.PushPull"]*joined["messages.PingReq"]*joined["messages.Gossip"])
}

func TestEachUpdateOfSWIMHasItsOwnReach(t *testing.T) {
	t.Parallel()
	values := play(t, "preset=swim piggyback=off latency=10ms duration=2s", "0s update n0 every 1s; 500ms loss n0>n1 100").Values
	assert.InDelta(t, (100+600.0/7)/2, values["reach"], 1e-6)
	assert.InDelta(t, 0.01, values["last-delivery"], 1e-6)
}
