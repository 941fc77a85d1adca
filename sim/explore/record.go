package explore

import (
	"strings"
	"time"

	"concord/sim/trace"
)

// Describer is a World whose stages can record events.
type Describer interface {
	World
	// Describe describes a message.
	Describe(Message) trace.Detail
	// Observe looks at a machine, and does not change it.
	Observe(Machine) Observation
}

// Observation is what a trace shows of a machine.
type Observation struct {
	// Now is the time on its clock.
	Now time.Duration
	// Status is nil if it has none.
	Status *trace.Status
	// Deaf says why it loses all messages; empty: it does not.
	Deaf string
}

// recording writes down what happens on a stage. Its methods do nothing if it is nil.
type recording struct {
	*trace.Recorder
	world Describer
	now   time.Duration // the latest of the machines' clocks
	last  trace.Kind    // of the last command
}

// NewRecordedStage is NewStage for a stage that records its events.
func NewRecordedStage(w Describer, r *trace.Recorder) *Stage {
	s := NewStage(w)
	s.recording = &recording{Recorder: r, world: w}
	for i, m := range s.Machines {
		s.recording.state(s.names[i], m)
	}
	return s
}

// commandKinds are the commands that mean the same in each world. The others are notes.
var commandKinds = map[string]trace.Kind{
	"wake": trace.Timer, "run": trace.Timer, "timer": trace.Timer, "crash": trace.Crash, "start": trace.Start,
}

// give gives a machine an input, and records the step, also if it ends in a violation. The whole step gets the time at
// which it ends, because a viewer takes events of different times for different steps.
func (r *recording) give(name string, m Machine, in input) (sent []Message) {
	if r == nil {
		return in.give(m)
	}
	first := len(r.Events())
	r.input(name, m, in)
	defer func() {
		r.state(name, m)
		r.sent(sent)
		for i := range r.Events()[first:] {
			r.Events()[first+i].Time = r.now
		}
	}()
	return in.give(m)
}

// watch returns a machine whose steps are recorded, for a Healer.
func (r *recording) watch(name string, m Machine) Machine {
	if r == nil {
		return m
	}
	return watched{m, r, name}
}

type watched struct {
	Machine
	recording *recording
	name      string
}

func (w watched) Command(line string) []Message {
	return w.recording.give(w.name, w.Machine, input{command: line})
}

func (w watched) Receive(m Message) []Message {
	return w.recording.give(w.name, w.Machine, input{message: m})
}

// Own returns the machine that World.Start has made, for one that a Healer has got.
func Own(m Machine) Machine {
	if w, ok := m.(watched); ok {
		return w.Machine
	}
	return m
}

func (r *recording) input(name string, m Machine, in input) {
	switch {
	case in.command != "":
		kind, text := commandKinds[strings.Fields(in.command)[0]], ""
		if kind == "" {
			kind, text = trace.Note, in.command
		}
		r.Add(r.now, kind, name, text)
		r.last = kind
	default:
		if deaf := r.world.Observe(m).Deaf; deaf != "" {
			r.Drop(r.now, in.message.id, deaf)
			return
		}
		r.Deliver(r.now, in.message.id)
	}
}

// sent gives the messages their IDs.
func (r *recording) sent(messages []Message) {
	for i := range messages {
		m := &messages[i]
		m.id = r.Send(r.now, m.From, m.To, r.world.Describe(*m))
	}
}

func (r *recording) dropped(messages []Message) {
	for i := 0; r != nil && i < len(messages); i++ {
		r.Drop(r.now, messages[i].id, "dropped")
	}
}

func (r *recording) state(name string, m Machine) {
	o := r.world.Observe(m)
	if r.last == trace.Crash && o.Deaf == "" { // in this world a machine restarts at once
		r.Add(r.now, trace.Start, name, "")
	}
	r.last = ""
	if r.now = max(r.now, o.Now); o.Status != nil {
		r.State(r.now, name, *o.Status)
	}
}

// outcome records a violation.
func (r *recording) outcome(err error) {
	if v, violated := err.(Violation); violated && r != nil {
		r.Violation(r.now, string(v))
	}
}
