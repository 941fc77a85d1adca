package raftstudy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"concord/sim/study"
	"concord/sim/trace"
	"concord/sim/trace/labtrace"
	"concord/sim/virtual"
)

// A run may have millions of steps. A drawing has the last ones in full, and the first ones of each request that the
// violation names. Of the others it has an outline.
const (
	detailedSteps = 1000
	maxOutline    = 5000 // events
)

// drawing records a run up to its violation. A nil drawing ignores all calls.
type drawing struct {
	c        *cluster
	recorder trace.Recorder
	lastStep uint64
	evidence
	detailedUntil uint64       // a step
	named         []int        // the positions of the events of the evidence's requests
	coming        study.Events // those that have not begun yet, by their time
	cut           []trace.Link
}

// Trace is that of study.Drawable. A first run finds the violation, and a second one records what leads to it.
func (s *setup) Trace(seed uint64) ([]trace.Event, error) {
	if s.InRealTime() {
		return nil, errors.New("a run on sockets cannot be repeated: look for the violation with lab.Test")
	}
	first, c := newCluster(s, seed), newCluster(s, seed)
	if first.simulate(); first.result.Violation == nil {
		return nil, cmp.Or(first.err, fmt.Errorf("the run of seed %d has no violation to draw", seed))
	}
	d := &drawing{c: c, lastStep: first.verdict.step, evidence: first.verdict.evidence, coming: slices.Clone(first.events())}
	slices.SortStableFunc(d.coming, func(a, b study.Event) int { return cmp.Compare(a.At, b.At) })
	for _, h := range c.hosts {
		d.add(trace.Start, h)
	}
	c.drawing = d
	c.simulate()
	return d.recorder.Events(), c.err
}

// shows tells whether to record something now, and first catches up with the events and the links.
func (d *drawing) shows(inOutline bool) bool {
	if d == nil {
		return false
	}
	c, begun := d.c, false
	for ; len(d.coming) > 0 && c.player != nil && c.began+d.coming[0].At <= c.Now(); d.coming = d.coming[1:] {
		d.recorder.Add(c.Now(), trace.Note, "", d.coming[0].String())
		begun = true
	}
	step := c.Timeline.Events()
	detailed := step+detailedSteps > d.lastStep || step < d.detailedUntil
	shown := step <= d.lastStep && (detailed || inOutline && len(d.recorder.Events()) < maxOutline)
	if begun || shown {
		d.links()
	}
	return shown
}

func (d *drawing) links() {
	var cut []trace.Link
	for _, from := range d.c.hosts {
		for _, to := range d.c.hosts {
			if from != to && d.c.net.IsCut(virtual.Link{From: from.index, To: to.index}) {
				cut = append(cut, trace.Link{from.name, to.name})
			}
		}
	}
	if !slices.Equal(cut, d.cut) {
		d.cut = cut
		d.recorder.Add(d.c.Now(), trace.Note, "", fmt.Sprint("cut links: ", len(cut)))
		d.recorder.Links(cut)
	}
}

func (d *drawing) add(kind trace.Kind, h *host) {
	if d.shows(true) {
		d.recorder.Add(d.c.Now(), kind, h.name, "")
	}
}

func (d *drawing) input(h *host, kind string) {
	if k := trace.Kind(kind); d.shows(false) && (k == trace.Timer || k == trace.Sync) {
		d.recorder.Add(d.c.Now(), k, h.name, "")
	}
}

func (d *drawing) state(h *host, newRole bool) {
	if d.shows(newRole) {
		d.recorder.State(d.c.Now(), h.name, h.status())
	}
}

func (d *drawing) send(from *host, to int, message any) (id uint64) {
	if !d.shows(false) {
		return 0
	}
	return d.recorder.Send(d.c.Now(), from.name, nameOf(to), from.describe(message))
}

func (d *drawing) deliver(f frame) {
	if d.shows(false) {
		d.recorder.Deliver(d.c.Now(), f.drawn)
	}
}

func (d *drawing) drop(f frame, why string) {
	if d.shows(false) {
		d.recorder.Drop(d.c.Now(), f.drawn, why)
	}
}

func (d *drawing) begin(r *request) {
	if d != nil && slices.Contains(d.requests, r.id) {
		d.detailedUntil = d.c.Timeline.Events() + detailedSteps
	}
	d.request(r, "begins", "")
}

// serve separates what a request causes from the step before, unless the request has taken no time to get there.
func (d *drawing) serve(r *request) {
	if d != nil && d.c.Now() > r.sent && d.shows(false) {
		d.recorder.Add(d.c.Now(), trace.Note, r.at.name, fmt.Sprintf("#%d is served", r.id))
	}
}

// end is the arrival of the response at the client.
func (d *drawing) end(r *request, ok bool) {
	switch {
	case d == nil:
	case !ok:
		d.request(r, "ends", " → refused")
	case d.c.program == nil:
		d.request(r, "ends", fmt.Sprint(" → index ", r.index))
	default:
		d.request(r, "ends", " → "+labtrace.Printable(r.response))
	}
}

func (d *drawing) request(r *request, verb, outcome string) {
	named := d != nil && slices.Contains(d.requests, r.id)
	if !d.shows(false) && !named {
		return
	}
	if named {
		d.named = append(d.named, len(d.recorder.Events()))
	}
	who, what := fmt.Sprintf("#%d %s", r.id, verb), d.c.access(r).String()
	if d.c.program == nil { // Raft's servers have no values
		what = fmt.Sprint(map[bool]string{false: "write", true: "read"}[r.read], " key ", r.key)
	}
	if r.id == probe {
		who = "the checker"
	}
	d.recorder.Add(d.c.Now(), trace.Note, r.at.name, who+": "+what+outcome)
}

// violation ends the drawing.
func (d *drawing) violation(text string) {
	if d == nil {
		return
	}
	for _, h := range d.c.hosts {
		if !h.down {
			d.state(h, true)
		}
	}
	d.recorder.Append(d.c.Now(), trace.Event{Kind: trace.Violation, Nodes: d.servers, Events: d.named, Detail: trace.Detail{Text: text}})
	d.c.drawing = nil
}
