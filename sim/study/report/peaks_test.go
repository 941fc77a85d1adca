package report

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"

	"concord/sim/study"
)

// queue serves 111 requests a second for each client, up to its capacity.
type queue struct{ Clients, Capacity, Colour int }

func (q *queue) Resolve(func(string) bool) error { return nil }

func (q *queue) Run(uint64) (study.Result, error) {
	served := float64(min(111*q.Clients, q.Capacity))
	return study.Result{AboutCapacity: true, Hash: fmt.Sprint(q.Clients, q.Capacity),
		Values: map[string]float64{study.Requests: served, study.RequestLatency: 1000 * float64(q.Clients) / served,
			study.MessagesPerRequest: 6, study.BytesPerRequest: 189},
		Utilizations: []study.Utilization{{Host: "a", Role: "leader", Resource: study.Processor,
			Percent: 100 * served / float64(q.Capacity)}}}, nil
}

func queuePlan(t *testing.T, file string) *study.Plan {
	t.Helper()
	s, err := study.Parse("subject: queue\nseeds: 2\n" + file)
	require.NoError(t, err)
	p, err := s.Plan([]*study.Subject{{Name: "queue", Loads: []string{"clients"},
		Measures: []study.Measure{{Name: study.Requests}, {Name: study.RequestLatency}},
		Presets:  []study.Preset{{Name: "only", New: func() study.Setup { return &queue{} }}}}}, nil)
	require.NoError(t, err)
	require.NoError(t, p.Run(t.Context(), 1, func(int) {}))
	return p
}

// wordsOf returns the texts of a plot, with its wrapped lines joined.
func wordsOf(svg string) string {
	return html.UnescapeString(strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(svg, " ")), " "))
}

func TestAPlotOfTheThroughputHasItsPeaksAndTheirLimits(t *testing.T) {
	t.Parallel()
	files := filesOf(queuePlan(t, "vary: {clients: [3, 7, 13], capacity: [700, 2886]}"))
	for _, name := range []string{"latency-throughput.svg", "requests.svg"} {
		for _, want := range []string{
			"capacity=700: peak 700 per s at clients=7. Limit: processor of the leader a, 100 %. 6 messages and 189 bytes per request.",
			"capacity=2886: peak 1443 per s at clients=13 (still rising). Limit not reached: processor of the leader a, 50 %.",
			"peak: 700 per s", "still rising: 1443 per s"} {
			assert.Contains(t, wordsOf(files[name]), want, name)
		}
	}
	for _, label := range []string{">3<", ">7, peak: 700 per s<", ">13<", ">7<", ">13, still rising: 1443 per s<", "value of clients"} {
		assert.Contains(t, files["latency-throughput.svg"], label)
	}
}

func TestAPlotHasOnlyThePeaksOfItsOwnCurves(t *testing.T) {
	t.Parallel()
	plot := wordsOf(filesOf(queuePlan(t, `vary: {clients: [3, 7, 13], capacity: [700, 2886]}
plots: [{measure: requests, where: {capacity: 2886, clients: [3, 7]}}]`))["requests.svg"])
	assert.Contains(t, plot, "peak 1443 per s at clients=13")
	assert.NotContains(t, plot, "capacity=700")
	assert.NotContains(t, plot, "peak: ", "the last point of a part of a curve is not its peak")
}

func TestAPlotHasTheWarningsOfTheText(t *testing.T) {
	t.Parallel()
	p := queuePlan(t, "settings: {capacity: 700}\nvary: {clients: [3, 7], colour: [1, 2]}")
	p.Cells[0].Runs[1] = nil
	files := filesOf(p)
	for _, want := range []string{"Incomplete: only 7 of 8 runs have ended.", "the settings made no difference"} {
		assert.Contains(t, files["x.txt"], want)
		assert.Contains(t, wordsOf(files["requests.svg"]), want)
	}
}

func TestLabelsOfNearPointsDoNotCoverEachOther(t *testing.T) {
	t.Parallel()
	s := space{within: vg.Rectangle{Max: vg.Point{X: 400, Y: 200}}}
	var boxes []vg.Rectangle
	for i := range 6 {
		box := s.claim(vg.Point{X: 395, Y: vg.Length(100 + i)}, vg.Point{X: 20, Y: 8})
		assert.LessOrEqual(t, box.Max.X, s.within.Max.X)
		for _, earlier := range boxes {
			assert.Zero(t, overlap(box, earlier))
		}
		boxes = append(boxes, box)
	}
}
