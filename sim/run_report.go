package sim

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	lin "concord/linearizability"
	"concord/sim/trace/viewer"
)

// Record repeats the run to fill Events, unless it has them. So a run that nobody looks at pays nothing for them.
func (r *Report) Record() error {
	if r.Events != nil {
		return nil
	}
	w := newWorld(r.Options, nil)
	w.tracer = newTracer(w.simulation)
	again := w.play()
	if again.Hash != r.Hash {
		return fmt.Errorf("seed %d is not deterministic: its hash was %s, and is %s when it is repeated",
			r.Options.Seed, r.Hash, again.Hash)
	}
	if r.Events = w.tracer.finish(again.Failure); r.Failure != nil {
		r.drawn = new(*r.Failure)
		r.drawn.Message = w.tracer.withLanes(r.Failure.Message)
	}
	return nil
}

// Exercised says how often the run came near the harm of each waived rule of safety, in lines behind prefix.
func (r *Report) Exercised(prefix string) string {
	if r.Options.Unjudged {
		return ""
	}
	return r.Stats.Situations.Report(prefix, r.Options.Variant().Waived)
}

// WriteHTML writes the page that shows the run (see linearizability.Report), with its messages.
func (r *Report) WriteHTML(w io.Writer) error {
	if err := r.Record(); err != nil {
		return err
	}
	diagram, err := viewer.HTML(r.Events)
	if err != nil {
		return err
	}
	s := r.Stats
	facts := [][2]string{
		{"servers, client agents, clients", fmt.Sprintf("%d, %d, %d", r.Options.Servers, r.Options.Agents, r.Options.Clients)},
		{"simulated time", s.Simulated.Truncate(time.Millisecond).String()},
		{"events", fmt.Sprint(s.Events)},
		{"messages, of which lost", fmt.Sprintf("%d, %d", s.Messages, s.Dropped)},
		{"elections", fmt.Sprint(s.Elections)},
		{"trace hash", r.Hash},
	}
	for _, kind := range slices.Sorted(maps.Keys(s.Coverage)) {
		facts = append(facts, [2]string{kind, fmt.Sprint(s.Coverage[kind])})
	}
	page := lin.Report{Title: fmt.Sprintf("Concord simulator, seed %d", r.Options.Seed), History: r.History, Spans: r.Spans, Facts: facts,
		Replay: r.Options.Replay(), Trace: diagram}
	for line := range strings.Lines(r.Options.Variant().Summary("") + r.Exercised("")) {
		page.Notes = append(page.Notes, strings.TrimSpace(line))
	}
	if r.Failure != nil {
		page.Verdict, page.Promise = cmp.Or(r.drawn, r.Failure), r.Failure.Promise()
	}
	return page.WriteHTML(w)
}
