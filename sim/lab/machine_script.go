package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	lin "concord/linearizability"
)

// script is the commands and reads of a run, for a single machine.
type script struct {
	m       *ownMachine
	log     []application
	records []record
	index   map[commandID]int
	reads   [][]*record // for each number of commands: the reads that may have seen that state
}

// transcript is what a machine returns to a script.
type transcript struct {
	results []string
	reads   []readOutput
	err     error // of a snapshot
}

type readOutput struct {
	id           commandID
	name, output string
	after        int // so many commands
}

func newScript(m *ownMachine, log []application, records []record) *script {
	records = slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.exchanges != nil || r.unchecked })
	s := &script{m: m, log: log, records: records, index: map[commandID]int{},
		reads: make([][]*record, len(log)+1)}
	for i, a := range log {
		s.index[a.id] = i + 1
		if !slices.ContainsFunc(records, func(r record) bool { return !r.read && r.id() == a.id }) { // it is under way
			s.records = append(s.records, record{request: request{number: int(a.id.request)}, nth: int(a.id.nth),
				input: a.command, outcome: lin.Unknown})
		}
	}
	for i := range s.records {
		read := &s.records[i]
		if !read.read || read.outcome != lin.Done {
			continue
		}
		least, most := 0, 0
		for _, w := range s.records {
			if at := s.index[w.id()]; w.call <= read.ret {
				if most = max(most, at); w.outcome == lin.Done && w.ret < read.call {
					least = max(least, at)
				}
			}
		}
		for at := least; at <= most; at++ {
			s.reads[at] = append(s.reads[at], read)
		}
	}
	return s
}

// handOver prepares the next step. It may give the state to another machine, which then takes over. next applies the
// following command, if any, to the machine that has the state now.
type handOver func(t *troupe, next func()) error

// troupe are the machines of one play.
type troupe struct {
	m                 *ownMachine
	current, previous *specimen
}

// replace lets a new machine take over, and returns the one that it replaces.
func (t *troupe) replace() (from *specimen) {
	t.previous.close()
	t.previous = nil // open may panic
	t.previous, t.current = t.current, t.m.open()
	return t.previous
}

func (t *troupe) close() {
	t.current.close()
	t.previous.close()
}

// play runs the script. If swap is not nil, it comes before each step.
func (s *script) play(swap handOver) *transcript {
	t, machines := &transcript{}, &troupe{m: s.m, current: s.m.open()}
	defer machines.close()
	for at, reads := range s.reads {
		apply := func(machine *specimen) (result []byte) {
			if at < len(s.log) {
				result = machine.apply([]byte(s.log[at].command))
			}
			return result
		}
		if from := machines.current; swap != nil {
			if t.err = swap(machines, func() { apply(from) }); t.err != nil {
				return t
			}
		}
		for _, r := range reads {
			got, _ := s.rerun(context.Background(), r, &single{}, machines.current.machine)
			t.reads = append(t.reads, readOutput{r.id(), r.input, got, at})
		}
		t.results = append(t.results, string(apply(machines.current)))
	}
	return t
}

// difference describes the first step in which two transcripts differ; "": none.
func (s *script) difference(want, got *transcript) string {
	if got.err != nil {
		return got.err.Error()
	}
	read := 0
	for at, result := range want.results {
		for ; read < len(want.reads) && want.reads[read].after == at; read++ {
			if w, g := want.reads[read], got.reads[read]; w != g {
				return fmt.Sprintf("after %d commands, %s returned %s instead of %s", at, w.name, printable(g.output),
					printable(w.output))
			}
		}
		if got.results[at] != result {
			return fmt.Sprintf("command %d, %s, returned %s instead of %s", at+1, printable(s.log[at].command),
				printable(got.results[at]), printable(result))
		}
	}
	return ""
}

// replays is how often the lab repeats what should not differ. The order of a small map differs in one iteration of
// eight, so it takes many to be sure. Those would take minutes with a real disk.
func (s *script) replays(thorough bool) int {
	switch {
	case !thorough:
		return 2
	case s.m.isDurable():
		return 16
	}
	return 200
}

// probe plays the script again, and then passes the state on before each step, in each way that a server does.
func (s *script) probe(want *transcript, thorough bool) *Violation {
	for range s.replays(thorough) {
		if d := s.difference(want, s.play(nil)); d != "" {
			return violated("determinism", "two new machines got the same commands, but %s. Do Apply and the reads "+
				"iterate over a map, or use a clock, a random number or a global variable?", d)
		}
	}
	for _, way := range s.ways() {
		got := s.play(way.swap)
		switch d := s.difference(want, got); {
		case got.err != nil:
			_, when, _ := strings.Cut(way.text, ": ")
			return violated("snapshot", "%s, %v", when, got.err)
		case d != "" && !thorough:
			return s.probe(want, true)
		case d != "":
			return violated("snapshot", "%s, %s", way.text, d)
		}
	}
	return nil
}

// way is how a state may pass from one machine to another, with the text for a difference: a cause, a colon, and
// the occasion.
type way struct {
	text string
	swap handOver
}

func (s *script) ways() []way {
	ways := []way{
		{"Snapshot or Restore leaves out a part of the state: in a new machine that restored a snapshot",
			func(t *troupe, _ func()) error {
				from := t.replace()
				return from.copyTo(t.current, func() {})
			}},
		{"a snapshot shares memory with the machine: when its WriteTo ran after the next command",
			func(t *troupe, next func()) error {
				from := t.replace()
				return from.copyTo(t.current, next)
			}},
		{"Restore keeps a part of the old state: in a machine that had earlier commands",
			func(t *troupe, _ func()) error {
				if t.previous == nil {
					t.previous = s.m.open()
				}
				t.current, t.previous = t.previous, t.current
				return t.previous.copyTo(t.current, func() {})
			}},
	}
	if s.m.isDurable() {
		ways = append(ways, way{"the machine's files lack a part of the state: in a new machine that opened them",
			func(t *troupe, _ func()) error { return t.current.restart(s.m.create()) }},
			way{"Restore keeps a part of an attempt that was cut short: after a power failure in the middle of a Restore",
				func(t *troupe, _ func()) error {
					if t.current.commands != len(s.log) { // real files are slow, so only the last state is tried
						return nil
					}
					from := t.replace()
					if err := from.copyTo(t.current, func() {}); err != nil { // so the Restore has a state to replace
						return err
					}
					if err := t.current.interruptRestore(from, s.m.create()); err != nil {
						return err
					}
					return from.copyTo(t.current, func() {})
				}})
	}
	return ways
}

// probeClock plays the script at another time, with hours between its steps.
func (s *script) probeClock(want *transcript, bubble func(func())) *Violation {
	var d string
	bubble(func() {
		d = s.difference(want, s.play(func(*troupe, func()) error {
			time.Sleep(25 * time.Hour)
			return nil
		}))
	})
	if d == "" {
		return nil
	}
	return violated("determinism", "with a day between two commands, %s. Do Apply or the reads use the clock? Put the "+
		"time into the command.", d)
}
