package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	lin "concord/linearizability"
	"concord/raft"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/transport"
)

// tracer records the events of a run. It only reads the world, so the hash stays the same. A nil tracer does nothing.
type tracer struct {
	trace.Recorder
	w *simulation
	// ids finds a message by the address of its payload, which the network passes on without copying.
	ids     map[*byte]uint64
	owners  map[string]*Host        // of each lane
	servers map[raft.ID]string      // their lanes
	ops     map[time.Duration][]int // the positions of an operation's call and response, by the time of the call
	watched map[*Host]*watched
	// quiet is an input that is recorded only if it has an effect.
	quiet *trace.Event
	// arrived says that the present input is a message whose delivery is recorded.
	arrived bool
}

func newTracer(w *simulation) *tracer {
	return &tracer{w: w, ids: map[*byte]uint64{}, owners: map[string]*Host{}, servers: map[raft.ID]string{},
		ops: map[time.Duration][]int{}, watched: map[*Host]*watched{}}
}

// lane is the name of a host in the trace. Some faults give two hosts the same name.
func (t *tracer) lane(h *Host) string {
	if t.owners[h.name] == nil {
		t.owners[h.name] = h
	}
	if t.owners[h.name] != h {
		return fmt.Sprintf("%s#%d", h.name, h.index)
	}
	return h.name
}

func (t *tracer) server(id raft.ID) string {
	if name, known := t.servers[id]; known {
		return name
	}
	return string(id)
}

// note logs a fault or its end, and records it.
func (w *simulation) note(format string, args ...any) {
	w.Logf(format, args...)
	if w.tracer != nil {
		w.tracer.Add(w.Now(), trace.Note, "", fmt.Sprintf(format, args...))
		w.tracer.links()
	}
}

// links adds to the last event which links were cut or healed.
func (t *tracer) links() {
	var cut []trace.Link
	var hosts []*Host
	for _, w := range t.w.worlds {
		hosts = append(hosts, w.hosts...)
	}
	for _, from := range hosts {
		for _, to := range hosts {
			if t.w.net.IsCut(from.linkTo(to)) {
				cut = append(cut, trace.Link{t.lane(from), t.lane(to)})
			}
		}
	}
	t.Links(cut)
}

// add records an input of a host.
func (t *tracer) add(h *Host, kind trace.Kind, text string) {
	if t == nil {
		return
	}
	t.quiet = nil
	t.Add(t.w.Now(), kind, t.lane(h), text)
}

// begin precedes each input of a host. text describes it, unless add or deliver follows, or it continues a start or a
// client's call.
func (t *tracer) begin(h *Host, text string) {
	if t == nil {
		return
	}
	t.arrived = false
	last := t.Events()[len(t.Events())-1] // at least the start
	if last.Kind != trace.Note && last.Kind != trace.Start || last.Node != t.lane(h) || last.Time != t.w.Now() {
		t.quiet = &trace.Event{Kind: trace.Timer, Node: t.lane(h), Detail: trace.Detail{Text: text}}
	}
}

// effect records the input that is about to have its first effect.
func (t *tracer) effect() {
	if q := t.quiet; q != nil {
		t.quiet = nil
		t.Add(t.w.Now(), q.Kind, q.Node, q.Text)
	}
}

// end follows each input of a host.
func (t *tracer) end(h *Host) {
	if t == nil || h.node == nil {
		return
	}
	var server *raft.Status
	if st, is := h.node.RaftStatus(); is {
		server = &st
	}
	w, s := t.watched[h], t.status(h, server)
	changes := t.Changes(t.lane(h), s)
	if changes || w.raft.HasReads() {
		t.effect()
		t.State(t.w.Now(), t.lane(h), s)
	}
	if changes {
		t.Annotate(t.w.Now(), t.lane(h), h.Now(), nil, nil)
	}
	if t.quiet == nil {
		w.raft.Annotate(&t.Recorder, t.w.Now(), t.lane(h))
	}
	t.quiet = nil
}

// send records an envelope, and gives it a payload of its own.
func (t *tracer) send(from *Host, e *transport.Envelope) {
	if t == nil || len(e.Payload) == 0 {
		return
	}
	t.effect()
	to, detail := t.w.byAddr[string(e.To)], describeEnvelope(e)
	rafttrace.Rename(detail.Configs, t.server)
	if to == nil {
		t.Drop(t.w.Now(), t.Send(t.w.Now(), t.lane(from), "nobody", detail), "no host has "+string(e.To))
		return
	}
	e.Payload = bytes.Clone(e.Payload)
	t.ids[&e.Payload[0]] = t.Send(t.w.Now(), t.lane(from), t.lane(to), detail)
}

func (t *tracer) deliver(payload []byte) {
	if t != nil && len(payload) > 0 {
		t.quiet, t.arrived = nil, t.ids[&payload[0]] != 0
		t.Deliver(t.w.Now(), t.ids[&payload[0]])
	}
}

func (t *tracer) drop(payload []byte, why string) {
	if t != nil && len(payload) > 0 && t.ids[&payload[0]] != 0 {
		t.Drop(t.w.Now(), t.ids[&payload[0]], why)
		t.links() // some faults cut a link without a note
	}
}

// operation records the call of a client's operation, or its response if it has an outcome.
func (t *tracer) operation(h *Host, op *lin.Op) {
	if t != nil {
		t.ops[op.Call] = append(t.ops[op.Call], len(t.Events()))
		t.add(h, trace.Note, describeOperation(op))
	}
}

// withLanes replaces the IDs of servers in a text by the names of their lanes.
func (t *tracer) withLanes(text string) string {
	for id, name := range t.servers {
		text = strings.ReplaceAll(text, string(id), name)
	}
	return text
}

// finish returns the events with the failure, if any. A history is checked at the end of the run, but its violation
// stands behind the last of the operations in conflict.
func (t *tracer) finish(f *Failure) []trace.Event {
	if f == nil {
		return t.Events()
	}
	v := trace.ViolationOf(f.Invariant+": "+t.withLanes(f.Message), f)
	v.Time = f.At
	events, at := t.Events(), len(t.Events())
	var conflict *lin.Violation
	if errors.As(f, &conflict) {
		for _, op := range conflict.Ops {
			v.Events = append(v.Events, t.ops[op.Call]...)
			if op.Index > 0 && (v.First == 0 || op.Index < v.First) {
				v.First = op.Index
			}
			v.Last = max(v.Last, op.Index)
		}
	}
	if len(v.Events) > 0 {
		at = slices.Max(v.Events) + 1
		v.Time = events[at-1].Time
	}
	return slices.Insert(events, at, v)
}
