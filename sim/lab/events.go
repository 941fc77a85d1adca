package lab

import (
	"slices"
	"strings"
	"time"

	lin "concord/linearizability"
	"concord/protocol"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/transport"
)

// tracer records the events of a run. It changes nothing that a node can see. A nil tracer does nothing.
type tracer struct {
	trace.Recorder
	w        *world
	requests map[int]int             // the position of each request, by its number
	ops      map[time.Duration][]int // the positions of an operation's request and response, by the time of its call
	sent     map[sentMessage]uint64  // the latest ID of each message
	disks    map[*host]*disk         // of each host's last start
}

type sentMessage struct{ from, to, content string }

func (t *tracer) add(h *host, kind trace.Kind, text string) {
	if t == nil {
		return
	}
	node := ""
	if h != nil {
		node = string(h.env.Self)
	}
	if t.Add(t.w.time.Now(), kind, node, text); h != nil {
		t.noteClock(h)
	}
}

// noteClock adds the host's own clock to the last event. The judge compares the times in messages with that clock.
func (t *tracer) noteClock(h *host) {
	t.Annotate(t.w.time.Now(), string(h.env.Self), h.Now(), nil, nil)
}

// start records a start, and whether it is from another disk than the last.
func (t *tracer) start(h *host) {
	if t != nil {
		replaced := t.disks[h] != nil && t.disks[h] != h.disk
		t.disks[h], h.afterInput = h.disk, func() { t.state(h) }
		t.Append(t.w.time.Now(), trace.Event{Kind: trace.Start, Node: string(h.env.Self), NewDisk: replaced})
		t.noteClock(h)
	}
}

// send records a message, and returns the function that records its fate.
func (t *tracer) send(h *host, to string, message []byte) (fate func(lost string)) {
	if t == nil {
		return func(string) {}
	}
	key, detail := sentMessage{string(h.env.Self), to, string(message)}, h.subject.detail(message)
	if server, replicates := h.node.(inspected); replicates {
		_, name := server.Inspect()
		rafttrace.Rename(detail.Configs, name)
	}
	if t.sent[key] != 0 && !t.w.system.replicated() { // it has no news, so it is as good as a heartbeat
		detail.Idle = true
	}
	id := t.Send(t.w.time.Now(), key.from, to, detail)
	t.sent[key] = id
	return func(lost string) {
		if lost != "" {
			t.Drop(t.w.time.Now(), id, lost)
		} else {
			t.w.hostAt(protocol.Addr(to)).arriving = id
		}
	}
}

// repeat announces a late copy of a message.
func (t *tracer) repeat(to *host, e transport.Envelope) {
	if t != nil {
		to.arriving = t.sent[sentMessage{string(e.From), string(e.To), string(e.Payload)}]
	}
}

func (t *tracer) deliver(h *host, id uint64) {
	if t != nil {
		t.Deliver(t.w.time.Now(), id)
		t.noteClock(h)
	}
}

// settle records what inputs have done to a node and to its disk.
func (t *tracer) settle(h *host, synced bool) {
	if t == nil {
		return
	}
	if t.state(h); synced {
		t.add(h, trace.Sync, "")
	}
}

// state follows each input, so that no reader has to guess which input has made a change. A server that a fault has
// stopped within a step shows its state before its crash, because it may have sent what rests on that state.
func (t *tracer) state(h *host) {
	if _, replicates := h.node.(inspected); h.node == nil || !h.alive() && !replicates {
		return
	}
	if s := h.subject.status(&h.process); s != nil {
		t.State(t.w.time.Now(), string(h.env.Self), *s)
	}
}

func (t *tracer) request(h *host, r request) {
	if t != nil {
		t.requests[r.number] = len(t.Events())
		t.add(h, trace.Note, "request: "+printable(r.text))
	}
}

func (t *tracer) response(h *host, r *record) {
	if t != nil {
		t.ops[r.call] = []int{t.requests[r.number], len(t.Events())}
		t.add(h, trace.Note, r.describe())
	}
}

// state is that of the node for a trace, nil if it has none.
func (p *process) state() *trace.Status {
	if p.node == nil || !p.alive() {
		return nil
	}
	return p.subject.status(p)
}

// events repeats the run with a tracer. The history is checked at the end, but its violation stands behind the last of
// the operations in conflict.
func (r *Run) events() []trace.Event {
	t := &tracer{requests: map[int]int{}, ops: map[time.Duration][]int{}, sent: map[sentMessage]uint64{},
		disks: map[*host]*disk{}}
	w := r.system.newWorld(r.Seed, r.plan)
	w.tracer, t.w = t, w
	if w.play(false).Hash != r.Hash {
		t.add(nil, trace.Note, notRepeated)
	}
	events := t.Events()
	if r.Violation == nil {
		return events
	}
	v := trace.Event{Time: w.time.Now(), Kind: trace.Violation, Detail: trace.Detail{Text: r.Violation.Error()}}
	if p := r.Violation.Property; p == "linearizability" || p == "error" {
		conflict := r.checked.conflict()
		for _, call := range conflict {
			v.Events = append(v.Events, t.ops[call]...)
		}
		if len(conflict) > 0 && !r.system.replicated() {
			v.Values = valuesBefore(conflict[len(conflict)-1], r.records, events)
		}
	}
	at := len(events)
	if len(v.Events) > 0 {
		at = slices.Max(v.Events) + 1
		v.Time = events[at-1].Time
		for _, e := range events[:at] { // the text counts commands, not entries, so name the newest committed entry
			if e.Status != nil {
				v.Last = max(v.Last, e.Status.Commit)
			}
		}
	}
	return slices.Insert(events, at, v)
}

// maxValues is how many values a violation names.
const maxValues = 2

// valuesBefore returns the last values that clients have written or read before a time, as the states of the nodes
// spell them: as the whole request, or as its last word.
func valuesBefore(call time.Duration, records []record, events []trace.Event) (values []string) {
	lastWord := func(request string) string { return request[strings.LastIndex(request, " ")+1:] }
	for _, r := range slices.Backward(records) {
		if r.outcome != lin.Done || r.ret > call || len(values) == maxValues {
			continue
		}
		value := r.input
		if i := slices.IndexFunc(records, func(o record) bool { return lastWord(o.input) == r.response }); i >= 0 {
			value = records[i].input
		}
		if value == lastWord(value) { // the request has no argument
			continue
		}
		if !slices.ContainsFunc(events, func(e trace.Event) bool {
			return e.Status != nil && strings.Contains(e.Status.Text, value)
		}) {
			value = lastWord(value)
		}
		if !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}
