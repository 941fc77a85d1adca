package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/bench/cluster"
)

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// pageOf writes the results into a copy of a page, and returns that and the chart.
func pageOf(t *testing.T, r *results, text string) (page, chart string) {
	path := filepath.Join(t.TempDir(), "figures.md")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	chart = strings.TrimSuffix(path, "md") + "svg"
	require.NoError(t, os.WriteFile(chart, nil, 0o644))
	require.NoError(t, r.writePage(path))
	return read(t, path), read(t, chart)
}

func TestTheManualShowsTheSavedResults(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("*.json")
	require.NotEmpty(t, files)
	for _, file := range files {
		r, err := loadResults(file)
		require.NoError(t, err)
		have := read(t, "../../docs/figures.md")
		want, _ := pageOf(t, r, have)
		require.Equal(t, want, have, "run: go run ./bench/compare -load bench/compare/%s -page docs/figures.md", file)
	}
}

func TestTheFleetLeavesTheOtherTableAlone(t *testing.T) {
	t.Parallel()
	r, other := flooded(), beginMarker+"kept\n"+endMarker
	r.Samples = []sample{{Row: "follow100", Role: concord, Values: map[metric]float64{sentBytes: 100}},
		{Row: "follow100", Role: consul, Values: map[metric]float64{sentBytes: 200}}}
	page, chart := pageOf(t, r, other+fleetMarker+endMarker)
	require.Contains(t, page, other+fleetMarker)
	require.Contains(t, page, unbroken("200 (2.0×)"))
	require.Empty(t, chart)
}

func TestEachLineOfThePageIsMeasured(t *testing.T) {
	t.Parallel()
	for i, section := range slices.Concat(pageSections, fleetSections) {
		for _, l := range section.lines {
			chosen, err := chooseWorks(l.row)
			require.NoError(t, err)
			require.Equal(t, i >= len(pageSections), chosen[0].onRequest, l.row)
			require.Contains(t, chosen[0].metrics(chosen[0].main), l.metric, l.row)
			require.Contains(t, pageUnits, l.metric)
		}
	}
}

// flooded has two rounds of a flood. In the second, Concord had an election.
func flooded() *results {
	r := &results{Rounds: 2, Clients: usualClients, Scale: usualScale, Programs: map[role]cluster.Program{
		concord: {Product: "Concord", Version: "0123abcd"}, base: {Product: "Concord", Version: "4567cdef"},
		consul: {Product: "Consul", Version: "1.2"}}}
	for round := range r.Rounds {
		add := func(row string, who role, values map[metric]float64) {
			r.Samples = append(r.Samples, sample{Row: row, Role: who, Round: round, Seconds: 4, Values: values})
		}
		add(largeRow, concord, map[metric]float64{rate: 1000})
		add("flood-large", concord,
			map[metric]float64{rate: 700, peakMemory: 300, worstWait: 100, elections: float64(round), bystanderErrors: 0})
		add("flood-large", consul, map[metric]float64{rate: 1400, peakMemory: 1200, worstWait: 3000, bystanderErrors: 2})
		r.Samples = append(r.Samples, sample{Row: largeRow, Role: consul, Round: round, Seconds: 8, Errors: 1},
			sample{Row: largeRow, Role: base, Round: round, Seconds: 8, Errors: 1})
	}
	return r
}

func TestThePageHasPeersButNoCommits(t *testing.T) {
	t.Parallel()
	page, chart := pageOf(t, flooded(), "before\n"+beginMarker+"stale\n"+endMarker+"after\n")
	require.Contains(t, page, unbroken("1,200 (4.0×)"))
	text := strings.Join(strings.Fields(page), " ")
	for _, want := range []string{
		"before <!--", "--> after", "| work | unit | Concord | Consul |", "| PUT of 100 KB | ops/s | 1,000 | failed |",
		"| 700 | **1,400 (0.50×)** |", "| 100 | 3,000 (30×) |", "Each load: 4 to 8 s.",
		"Concord in all its 2 floods: elections 1, errors of the bystander 0,", "Errors of Consul 1.2 in large",
	} {
		require.Contains(t, text, want)
	}
	require.Contains(t, chart, "2,000 writers of 100 KB")
	for _, unwanted := range []string{"stale", "0123abcd", "4567cdef", "Recovery"} {
		require.NotContains(t, text+chart, unwanted)
	}
}

func TestTheReportShowsCountsOfZero(t *testing.T) {
	t.Parallel()
	text := strings.Join(strings.Fields(flooded().markdown()), " ")
	for _, want := range []string{
		"| elections | 0.5 (0–1) | | |", "| bystander's errors | 0 | | 2 |",
	} {
		require.Contains(t, text, want)
	}
}

func TestAddedRowsReplaceEarlierOnesWhole(t *testing.T) {
	t.Parallel()
	earlier, r := flooded(), flooded()
	delete(r.Programs, consul)
	r.Samples = slices.DeleteFunc(r.Samples, func(s sample) bool { return s.Row != largeRow || s.Role != concord })
	require.NoError(t, r.fits(earlier))
	all := r.after(earlier)
	require.Equal(t, earlier.Programs, all.Programs)
	require.Equal(t, 0.5, all.lead("flood-large", consul, rate).median)
	require.Empty(t, all.warnings(allRoles), "the errors were in the row that was replaced")

	r.Programs[base] = cluster.Program{Version: "other"}
	require.ErrorContains(t, r.fits(earlier), "4567cdef as base")
}
