package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	lin "concord/linearizability"
	"concord/protocol"
	"concord/sim/explore"
	"concord/sim/trace"
	"concord/sim/trace/viewer"
)

// Bounds limit what the explorer tries. Whatever the bounds, messages may arrive in any order, or be lost. Each further
// request, timer or crash multiplies the states by ten or more, so begin small.
type Bounds struct {
	// Clients has the requests of each client. A client makes its requests in order, each at any time after the
	// response to its previous request.
	Clients [][]Request
	// Timers is how often a node's timer may fire, Crashes how often a node may lose power and start again, and
	// Duplicates how often a message may arrive twice.
	Timers, Crashes, Duplicates int
	// Memory is the most bytes that the process may use. The default is 4 GiB.
	Memory uint64
}

// Request is a request of the Model, or the name of one of the Operations, and the node that gets it.
type Request struct {
	At   protocol.Addr
	Text string
	// Seed seeds the operation's Client.Rand. Operations with equal seeds draw the same key.
	Seed uint64
}

// Exploration is the result of a search that has found a violation, or has tried everything.
type Exploration struct {
	States int
	// Unchecked is how many of the requests had a result, in any state, that the lab could not check: see [Operations].
	Unchecked int
	// Violation is nil if there is no violation within the bounds. Otherwise Trace is a shortest sequence of events
	// that leads to the violation. It is also a violation if no request gets a response in any order of events, but
	// Trace is then empty.
	Violation error
	Trace     string

	events []trace.Event
}

// WriteHTML draws the events that lead to the violation on a page that needs no other files.
func (e Exploration) WriteHTML(w io.Writer) error {
	return viewer.WritePage(w, "Concord lab, the shortest way to a violation", e.events)
}

// WriteEvents writes the messages, timers and states that lead to the violation as JSON lines.
func (e Exploration) WriteEvents(w io.Writer) error { return trace.Write(w, e.events) }

// Explore tries every order of events within the bounds, and fails the test with the shortest trace that leads to a
// violation. A search that cannot finish fails, too.
func Explore(t testing.TB, s *System, b Bounds) {
	t.Helper()
	told := time.Now()
	e, err := s.explore(t.Context(), b, func(c explore.Counts) {
		if time.Since(told) > progressEvery {
			told = time.Now()
			t.Logf("%d states, depth %d, %d waiting", c.States, c.Depth, c.Waiting)
		}
	})
	switch {
	case err != nil:
		t.Fatal(err)
	case e.Violation != nil && e.Trace == "":
		t.Fatal(e.Violation)
	case e.Violation != nil:
		t.Fatalf("found among %d states:\n%s%s", e.States, e.Trace, writeFiles(t, e.WriteHTML, e.WriteEvents))
	}
	if t.Logf("all %d states hold, with %s unchecked", e.States, counted(e.Unchecked, "request")); wantsFiles() {
		t.Log("no file is written, because there is no violation to show")
	}
}

// Explore runs the same search as the function [Explore], but returns the result instead of failing a test. The nodes
// of a Machine have elected "a" as their leader before the search begins.
//
// Each node has its own clock, which advances only when the node's timer fires. A crash comes between two inputs. A
// node's state is hashed by reflection, so it must have no channels and no functions.
func (s *System) Explore(ctx context.Context, b Bounds) (Exploration, error) {
	return s.explore(ctx, b, nil)
}

// maxRequests is how many requests fit the set of those that have ended.
const maxRequests = 64

func (s *System) explore(ctx context.Context, b Bounds, progress func(explore.Counts)) (Exploration, error) {
	c, err := s.withDefaults()
	if err == nil {
		err = b.validate(&c)
	}
	if err != nil {
		return Exploration{}, err
	}
	w := &stage{system: &c, bounds: b, keys: map[string]int{}, verdicts: map[combination]error{},
		exhibits: map[*view]*actor{}}
	defer w.closeExhibits()
	sc := explore.Scenario{Name: "lab", World: w, Setup: w.setup()}
	for i := range b.Clients {
		sc.May = append(sc.May, explore.May(explore.Freely, fmt.Sprint("next ", clientsName, " ", i)))
	}
	var timers, crashes []string
	for _, name := range namesOf(c.Nodes) {
		timers, crashes = append(timers, "timer "+string(name)), append(crashes, "crash "+string(name))
	}
	sc.May = append(sc.May, explore.May(b.Timers, timers...), explore.May(b.Crashes, crashes...),
		explore.May(b.Duplicates, explore.Duplicate))
	if b.Memory == 0 {
		b.Memory = 4 << 30
	}
	r, err := explore.Search(ctx, sc, explore.Options{Memory: b.Memory, Progress: progress})
	if err == nil && r.Stopped != nil {
		err = fmt.Errorf("lab: the search met %w after %d states, and has checked only %d steps: lower the Bounds",
			r.Stopped, r.States, r.Depth)
	}
	if err == nil && r.Violation == nil && !w.responded {
		r.Violation = violated("progress", "no request gets a response in any of %d states: ask other nodes, or allow "+
			"more Timers", r.States)
	}
	return Exploration{r.States, bits.OnesCount64(w.unchecked), r.Violation, r.Trace, w.recorder.Events()}, err
}

func (b *Bounds) validate(s *System) error {
	requests := slices.Concat(b.Clients...)
	switch {
	case s.Nodes >= explore.MaxMachines:
		return fmt.Errorf("lab: the explorer takes at most %d nodes", explore.MaxMachines-1)
	case len(requests) == 0 || len(requests) > maxRequests:
		return fmt.Errorf("lab: Bounds.Clients must have 1 to %d requests", maxRequests)
	case s.replicated() && s.subject.(*ownMachine).isDurable():
		return errors.New("lab: the explorer cannot hash the files of a Durable machine: use Test")
	case b.Timers < 0 || b.Crashes < 0 || b.Duplicates < 0:
		return errors.New("lab: Bounds must not be negative")
	}
	for _, r := range requests {
		if !slices.Contains(namesOf(s.Nodes), r.At) {
			return fmt.Errorf("lab: there is no node %q: choose from %v", r.At, namesOf(s.Nodes))
		}
		if m, ok := s.subject.(*ownMachine); ok && !slices.Contains(m.names, r.Text) {
			return fmt.Errorf("lab: there is no operation %q: choose from %q", r.Text, m.names)
		}
	}
	return nil
}

// stage is the explore.World of a system. The clients are one more machine, which records the history.
type stage struct {
	system    *System
	bounds    Bounds
	keys      map[string]int // numbers the distinct views, from 1
	verdicts  map[combination]error
	recorder  trace.Recorder   // of Trace
	exhibits  map[*view]*actor // see checkInvariant
	responded bool             // a request has had a response in some state
	unchecked uint64           // the set of requests
}

type combination [explore.MaxMachines]int

const clientsName = "clients"

// electionRounds are enough timers of the first server to form a cluster and to elect it.
const electionRounds = 10

func (w *stage) setup() string {
	if w.system.replicated() {
		return "start\nsettle" + strings.Repeat("\ntimer a\nsettle", electionRounds)
	}
	return "start"
}

func (w *stage) Names() (names []string) {
	for _, name := range namesOf(w.system.Nodes) {
		names = append(names, string(name))
	}
	return append(names, clientsName)
}

func (w *stage) Start(name string) explore.Machine {
	if name == clientsName {
		return newClients(w.bounds.Clients)
	}
	return &actor{process: newProcess(w.system.subject, protocol.Addr(name), namesOf(w.system.Nodes)),
		remembers: w.system.Invariant != nil}
}

func (w *stage) Irrelevant() []explore.Field {
	fields := []explore.Field{{Name: "lab.process.subject"}, {Name: "lab.client.co"}} // the code, and where it stands
	fields = append(fields, explore.Field{Name: "memdisk.Disk.synced"}, explore.Field{Name: "lab.actor.past"})
	if w.system.replicated() {
		fields = append(fields, explore.Field{Name: "segment.Log.head"}, explore.Field{Name: "replica.Request.Read"})
		// These serve the verification of the log, which replica does not use.
		fields = append(fields, explore.Field{Name: "segment.Log.found"}, explore.Field{Name: "wal.admissionFile.stored"})
		// The judge follows the first history that leads to a state. The explorer of Raft alone tries the others.
		fields = append(fields, explore.Field{Name: "lab.process.judge"}, explore.Field{Name: "raft.Config.Observe"})
		for _, name := range []string{"applier.gate", "server.counters", "server.ledTerm", "Request.tenure",
			"leadership.running", "applying.begun", "stalls.movedAt", "lagging.speed", "lagging.checkAt",
			"deadlines.commits", "pending.sealed"} {
			fields = append(fields, explore.Field{Name: "replica." + name})
		}
	}
	return fields
}

func (w *stage) Check(views []any) error {
	if v := checkSafety(views); v != nil {
		return inOneLine(v)
	}
	if w.system.Invariant != nil {
		if v := w.checkInvariant(views); v != nil {
			return inOneLine(v)
		}
	}
	var key combination
	for i, v := range views {
		key[i] = w.number(v.(*view))
	}
	err, known := w.verdicts[key]
	if known {
		return err
	}
	var h history
	for _, v := range views {
		h.records, h.applied = append(h.records, v.(*view).records...), append(h.applied, v.(*view).applied...)
	}
	if _, v := judge(w.system.subject, &h, true); v != nil {
		err = inOneLine(v)
	}
	for _, r := range h.records {
		if w.responded = w.responded || r.outcome == lin.Done || r.unchecked; r.unchecked {
			w.unchecked |= 1 << r.number
		}
	}
	w.verdicts[key] = err
	return err
}

func inOneLine(v *Violation) error { return errors.New(strings.ReplaceAll(v.Error(), "\n", " ")) }

func (w *stage) number(v *view) int {
	if v.number == 0 {
		key := fmt.Sprintf("%#v", v.history)
		if w.keys[key] == 0 {
			w.keys[key] = len(w.keys) + 1
		}
		v.number = w.keys[key]
	}
	return v.number
}

func (w *stage) Trace(setup, steps string) string {
	s := explore.NewRecordedStage(w, &w.recorder)
	defer s.Close()
	var b strings.Builder
	err := s.Play(setup)
	b.WriteString("the nodes start\n")
	s.Delivering = func(m explore.Message) { fmt.Fprintf(&b, "%s → %s: %s\n", m.From, m.To, w.describe(m.Body)) }
	for _, line := range explore.Lines(steps) {
		if verb := firstWord(line); verb == "timer" || verb == "crash" {
			b.WriteString(line + "\n")
		}
		if err == nil {
			err = s.Play(line)
		}
	}
	if err == nil {
		err = s.Check()
	}
	if err != nil {
		b.WriteString(explore.Violated + err.Error() + "\n")
	}
	return b.String()
}

func (w *stage) Describe(m explore.Message) trace.Detail {
	if message, ok := m.Body.(string); ok {
		return w.system.subject.detail([]byte(message))
	}
	return trace.Detail{Type: m.Type, Text: w.describe(m.Body)}
}

func (w *stage) Observe(m explore.Machine) (o explore.Observation) {
	if a, ok := m.(*actor); ok {
		o.Now, o.Status = a.now, a.state()
	}
	return o
}

func (w *stage) describe(body any) string {
	switch body := body.(type) {
	case request:
		return printable(body.text)
	case response:
		var parts []string
		for _, r := range body.records {
			if !r.implied {
				parts = append(parts, r.describe())
			}
		}
		return strings.Join(parts, "; ")
	}
	return w.system.subject.describe([]byte(body.(string)))
}
