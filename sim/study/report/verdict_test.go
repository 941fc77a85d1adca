package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study"
)

// flawed is unsafe for even seeds if its risk is 2.
type flawed struct {
	Risk     int
	Scenario string
	Events   study.Events
}

func (f *flawed) Resolve(func(string) bool) error { return nil }

func (f *flawed) Run(seed uint64) (study.Result, error) {
	r := study.Result{Checked: "stale reads", Marks: f.Events, Hash: fmt.Sprint(f), Series: map[string][]study.Point{},
		Drawn: study.Words(fmt.Sprint("side=", seed%2))}
	for second := -2.0; second <= 10; second++ {
		r.Series["size"] = append(r.Series["size"], study.Point{Seconds: second, Value: 1000 - float64(f.Risk)*second})
	}
	if f.Risk == 9 && seed > 1 {
		r.Series = nil
	}
	if f.Risk == 2 && seed%2 == 0 {
		r.Violation = &study.Violation{Property: "freshness", Detail: "b read an old value"}
		r.Warn("It was idle.")
	}
	return r, nil
}

func flawedPlan(t *testing.T, file string) (*study.Plan, error) {
	t.Helper()
	s, err := study.Parse("subject: flawed\nseeds: 4\n" + file)
	require.NoError(t, err)
	return s.Plan([]*study.Subject{{Name: "flawed", Measures: []study.Measure{{Name: "size", OverTime: true}},
		Presets: []study.Preset{{Name: "only", New: func() study.Setup { return &flawed{} }}}}}, nil)
}

func flawedFiles(t *testing.T, file string) map[string]string {
	t.Helper()
	p, err := flawedPlan(t, file)
	require.NoError(t, err)
	require.NoError(t, p.Run(t.Context(), 1, func(int) {}))
	return filesOf(p)
}

func filesOf(p *study.Plan) map[string]string {
	files := map[string]string{}
	for _, f := range Files("x", p, "study x") {
		files[f.Name] = f.Text
	}
	return files
}

func TestEachTableAndPlotMarksAnUnsafeCombination(t *testing.T) {
	t.Parallel()
	files := flawedFiles(t, `vary: {risk: 1..3}
table: [`+strings.Repeat("{measure: size},", 6)+`]
published: [{measure: size, value: 980, source: a paper}]
plots:
- {name: lines, measure: size, x: risk}
- {name: bars, measure: size, kind: bars}
- {name: cdf, measure: size, kind: cdf}
- {name: series, measure: size}
- {name: safe, measure: size, where: {risk: 1}}`)
	for text, times := range map[string]int{"UNSAFE in 2 of 4 runs\n": 2, "UNSAFE in 2 of 2 runs\n": 2, "%) UNSAFE": 1,
		"of (risk=2): seed 2 fails the check 'freshness'.\n  b read an old value\n  Draw it: study x -draw=2:2\n": 1,
		"Warning: in 2 of 4 runs of (risk=2): It was idle.":                                                       1} {
		assert.Equal(t, times, strings.Count(files["x.txt"], text), "%s in\n%s", text, files["x.txt"])
	}
	for name, mark := range map[string]string{"lines": "> ", "bars": ">980 ", "cdf": "risk=2 ", "series": "risk=2 "} {
		assert.Regexp(t, "(?s)-draw=2:2<.*It was idle.*"+mark+"UNSAFE<", files[name+".svg"])
	}
	assert.NotContains(t, files["safe.svg"], "UNSAFE")
	assert.Contains(t, files["safe.svg"], "no violation in 4 runs (4 checked for stale reads)")
	for _, name := range []string{"x-runs.csv", "x-series.csv"} {
		assert.Regexp(t, `^.*,verdict\n(?s:.*)\n2,1,.*,safe\n2,2,.*,unsafe: freshness\n`, files[name])
	}
}

func TestASeriesShowsItsEventsAndTheTimeBefore(t *testing.T) {
	t.Parallel()
	plot := flawedFiles(t, `variants:
- {name: one, set: {risk: 1, events: [0s crash leader, 1s cut a for 1s every 3s, 2s loss b 5 for 50us every 100us]}}
- {name: two, set: {risk: 3, events: [0s crash leader, 9s disk a 1s, 4s kill a, 5s kill b, 6s kill c, 7s kill d, 8s kill e]}}
`)["size.svg"]
	for _, want := range []string{"0s crash leader", "1s cut a for 1s every 3s (one)", "2 more events", "-2", "990"} {
		assert.Contains(t, plot, ">"+want+"<")
	}
	assert.Less(t, len(plot), 20_000, "80,000 repetitions are one bar")

	events, err := study.ParseEvents("0s crash a; 1s cut a for 1s every 3s; 9s disk a 1s")
	require.NoError(t, err)
	assert.Equal(t, [][2]float64{{0, 0}, {1, 2}, {4, 5}, {7, 8}, {9, 10}}, lane{events: events}.periods(10))
}

func TestAScenarioExcludesEvents(t *testing.T) {
	t.Parallel()
	_, err := flawedPlan(t, "settings: {scenario: load}\nvariants: [{name: a}, {name: b, set: {events: 0s crash a}}]")
	assert.ErrorContains(t, err, "with b: scenario and events are both given")
}

func TestUpToCutsOffASeriesAndSaysSo(t *testing.T) {
	t.Parallel()
	plot := flawedFiles(t, "vary: {risk: [1, 90]}\nplots: [{measure: size, up-to: 1010}]")["size.svg"]
	assert.Contains(t, plot, ">Cut off at 1010: risk=90 reaches 1180.<")
	assert.NotContains(t, plot, ">1200<")
	_, err := flawedPlan(t, "plots: [{measure: size, kind: bars, up-to: 1}]")
	assert.ErrorContains(t, err, "only for a cdf or a series")
}

func TestACellThatLacksRunsGivesTheirNumber(t *testing.T) {
	t.Parallel()
	files := flawedFiles(t, "vary: {risk: [1, 9]}\npublished: [{measure: size, value: 980, source: a paper}]")
	require.Regexp(t, `(?m)^1 +990\n9 +910 \(1 of 4 runs\)$`, files["x.txt"])
	require.Contains(t, files["x.txt"], "910 (-7 %) (1 of 4 runs)")
	require.Contains(t, files["size.svg"], "only some runs have size (1 of 4 runs) at risk=9")
}
