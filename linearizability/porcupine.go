package linearizability

import (
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// gatedState is the model with the index it has come to.
type gatedState struct {
	s     *state
	index uint64
}

// Gated lets Porcupine search for a linearization of the whole history that agrees with the operations' indexes.
func Gated(ops []Op, timeout time.Duration) error {
	if err := validate(ops); err != nil {
		return err
	}
	model := porcupine.Model{
		Init: func() any { return gatedState{} },
		Step: func(st, in, _ any) (bool, any) {
			g, op := st.(gatedState), in.(*Op)
			if op.Index != 0 && (op.Index < g.index || op.Index == g.index && !op.Kind.Reads()) {
				return false, st
			}
			next, ok := g.s.step(op)
			return ok, gatedState{next, max(g.index, op.Index)}
		},
		Equal: func(a, b any) bool {
			x, y := a.(gatedState), b.(gatedState)
			return x.index == y.index && x.s.Equal(y.s)
		},
	}
	tight, ok := tighten(ops)
	if !ok {
		return contradiction("gated", nil, "the history of %d operations is not linearizable: its indexes contradict real time", len(ops))
	}
	return check("gated", model, tight, timeout)
}

// tighten shrinks the time in which each operation with an index must have taken effect. It comes before all operations
// with a greater index, and so before the end of each of them. This mostly spares the search the writes without an
// outcome, which otherwise may come at any time until the end. Not ok: one operation has no possible time left.
func tighten(ops []Op) (out []Op, ok bool) {
	out, ok = slices.Clone(ops), true
	var indexed []*Op
	for i := range out {
		if out[i].Index != 0 {
			indexed = append(indexed, &out[i])
		}
	}
	slices.SortStableFunc(indexed, byIndex)
	var before, latest time.Duration // beginnings: of all of smaller rank, and with the own
	for i, op := range indexed {
		if i > 0 && byIndex(indexed[i-1], op) != 0 {
			before = latest
		}
		latest = max(latest, op.Call)
		op.Call = max(op.Call, before)
	}
	after, earliest := forever, forever // ends: of all of greater rank, and with the own
	for i := len(indexed) - 1; i >= 0; i-- {
		op := indexed[i]
		if i+1 < len(indexed) && byIndex(op, indexed[i+1]) != 0 {
			after = earliest
		}
		earliest = min(earliest, op.Return)
		op.Return = min(op.Return, after)
		ok = ok && op.Call <= op.Return
	}
	return out, ok
}

// blackBox is the model without indexes, for Porcupine's own view in a report.
var blackBox = porcupine.Model{
	Init: func() any { return (*state)(nil) },
	Step: func(st, in, _ any) (bool, any) {
		next, ok := st.(*state).step(in.(*Op))
		return ok, next
	},
	Equal:             func(a, b any) bool { return a.(*state).Equal(b.(*state)) },
	DescribeOperation: func(in, _ any) string { op := in.(*Op); return op.describe() },
	DescribeState:     func(s any) string { return s.(*state).String() },
}

// check searches for an order, first without the writes that no client can have seen.
func check(what string, model porcupine.Model, ops []Op, timeout time.Duration) error {
	if few := withoutUnseen(ops); len(few) < len(ops) && porcupine.CheckOperationsTimeout(model, operations(few), timeout) == porcupine.Ok {
		return nil
	}
	switch porcupine.CheckOperationsTimeout(model, operations(ops), timeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return explain(what, model, ops, timeout)
	}
	return fmt.Errorf("%s: %w after %v: the history of %d operations is too hard, shorten it",
		what, ErrUndecided, timeout, len(ops))
}

// withoutUnseen leaves out the writes without an outcome whose value no client read. They may never have taken effect,
// so an order of the others is enough. Each one that stays in doubles the search. If there is no order without them,
// one of them may still explain why a check-and-set failed.
func withoutUnseen(ops []Op) []Op {
	seen := map[string]bool{}
	for i := range ops {
		for _, v := range ops[i].Got {
			seen[v] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(ops), func(op Op) bool {
		return op.Outcome == Unknown && op.puts() && !seen[op.Value]
	})
}

// operations turns a history into Porcupine's. Each operation without an outcome is a client of its own, because its
// client went on.
func operations(ops []Op) []porcupine.Operation {
	fresh := 0
	for _, op := range ops {
		fresh = max(fresh, op.Client+1)
	}
	out := make([]porcupine.Operation, len(ops))
	for i := range ops {
		op := &ops[i]
		out[i] = porcupine.Operation{ClientId: op.Client, Input: op, Call: int64(op.Call), Return: int64(op.Return)}
		if op.Outcome == Unknown {
			out[i].ClientId = fresh
			fresh++
		}
	}
	return out
}
