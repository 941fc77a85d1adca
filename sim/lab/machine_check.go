package lab

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	lin "concord/linearizability"
)

// check compares all machines with a single one that applies the log. The state in the search is how many commands
// that one has applied.
func (m *ownMachine) check(h *history, thorough bool) (*checked, *Violation) {
	log, replication := logOf(h)
	s := newScript(m, log, h.records)
	want := s.play(nil)
	v := s.probe(want, thorough)
	if v == nil && h.bubble != nil {
		if v = s.probeClock(want, h.bubble); v != nil && !thorough {
			return m.check(h, true)
		}
	}
	if v == nil {
		v = replication
	}
	var blamed *record
	if v == nil {
		if v = compareResults(h, s, want); v == nil {
			blamed, v = s.checkOperations(h.records, thorough)
		}
		if v != nil && !thorough {
			return m.check(h, true)
		}
	}
	var actions []*machineAction
	c := newChecked(position{}, s.records, func(r *record) lin.Action {
		a := &machineAction{record: r, index: s.index[r.id()]}
		actions = append(actions, a)
		for _, seen := range want.reads {
			if seen.id == r.id() && seen.output == r.response {
				a.fits = append(a.fits, seen.after)
			}
		}
		return a
	})
	// A free search tries every subset of concurrent reads. So it only runs to explain a violation.
	if guide(actions); c.object.Check(context.Background(), nil).Err != nil {
		for _, a := range actions {
			a.turn = 0
		}
	}
	c.hint, c.blamed = readHint, blamed
	return c, v
}

const readHint = " Does each read touch the machine only inside Replica.Read?"

func (r *record) id() commandID { return commandID{uint32(r.number), uint32(r.nth)} }

// logOf returns the commands in their order. All servers must agree on it, and have no command twice.
func logOf(h *history) (log []application, v *Violation) {
	seen := map[commandID]uint64{}
	for _, a := range slices.SortedStableFunc(slices.Values(h.applied), byIndex) {
		switch n := uint64(len(log)); {
		case a.index == n && n > 0 && log[n-1].id == a.id && log[n-1].command == a.command:
			continue
		case a.index != n+1:
			return log, violated("replication", "%s has applied %s as command %d, which others contradict", a.server,
				printable(a.command), a.index)
		case seen[a.id] != 0:
			return log, violated("replication", "%s was applied twice, as commands %d and %d", printable(a.command),
				seen[a.id], a.index)
		}
		log, seen[a.id] = append(log, a), a.index
	}
	for _, r := range h.records {
		if applied := seen[r.id()] != 0; !r.read && r.outcome != lin.Unknown && applied != (r.outcome == lin.Done) {
			return log, violated("replication", "the outcome of %s was %v, but applied is %t", r.input, r.outcome, applied)
		}
	}
	return log, nil
}

func byIndex(a, b application) int { return int(int64(a.index - b.index)) }

func compareResults(h *history, s *script, want *transcript) *Violation {
	for _, a := range h.applied {
		if result := want.results[a.index-1]; a.result != result {
			return violated("determinism", "command %d, %s, returned %s at %s, and %s at a single machine: does the "+
				"state depend on anything but the commands?", a.index, printable(a.command), printable(a.result), a.server,
				printable(result))
		}
	}
	for _, r := range h.records {
		if !r.read && r.outcome == lin.Done && r.response != want.results[s.index[r.id()]-1] {
			return violated("replication", "the client of %s got %s, which is not its result", r.input,
				printable(r.response))
		}
	}
	return nil
}

// guide numbers the turns of the actions, which are sorted by their calls. Commands keep the order of the log. A read
// takes the earliest position that explains it and that real time allows. If any order is valid, this one is.
func guide(actions []*machineAction) {
	var order []*machineAction
	at := map[*machineAction]int{}
	for _, a := range actions {
		a.turn = -1
		if !a.read {
			if at[a] = a.index; a.index != 0 {
				order = append(order, a)
			}
			continue
		}
		floor := 0
		for _, before := range order {
			if before.outcome == lin.Done && before.ret < a.call {
				floor = max(floor, at[before])
			}
		}
		fits := slices.DeleteFunc(slices.Clone(a.fits), func(p int) bool { return p < floor })
		if a.outcome == lin.Done && len(fits) > 0 {
			at[a], order = slices.Min(fits), append(order, a)
		}
	}
	// A read has index 0, so it follows the command at its position.
	slices.SortStableFunc(order, func(a, b *machineAction) int { return cmp.Or(at[a]-at[b], b.index-a.index) })
	for i, a := range order {
		a.turn = i + 1
	}
}

// position is a number of commands, and in a guided search the number of turns.
type position struct{ commands, turns int }

func (p position) Equal(other lin.State) bool { return p == other }
func (p position) String() string             { return fmt.Sprintf("command %d", p.commands) }

// machineAction is a command with its index, or a read with the positions that explain it.
type machineAction struct {
	*record
	index int // 0: it was never applied
	fits  []int
	turn  int // in a guided search; 0: any; negative: none
}

func (a *machineAction) Apply(before lin.State) (lin.State, bool) {
	at := before.(position)
	if a.turn != 0 {
		if at.turns++; at.turns != a.turn {
			return at, false
		}
	}
	if a.read {
		return at, slices.Contains(a.fits, at.commands)
	}
	at.commands++
	return at, a.index == at.commands
}

func (a *machineAction) Name() string { return firstWord(a.input) }

func (a *machineAction) String() string {
	return describeOperation(a.input, a.response, a.outcome == lin.Done)
}
