package linearizability

import (
	"context"

	"github.com/anishathalye/porcupine"
)

// PlainPorcupine checks the objects with Porcupine alone, each object as a partition, until ctx is done. It is the
// reference for [Object.Check], but ignores indexes. Its error is a *Violation or ErrUndecided.
func PlainPorcupine(ctx context.Context, objects []*Object) error {
	type input struct {
		*Op
		initial State
	}
	var parts [][]porcupine.Operation
	for _, o := range objects {
		part := operations(o.History.Ops())
		for i := range part {
			part[i].Input = input{part[i].Input.(*Op), o.Initial}
		}
		parts = append(parts, part)
	}
	holds := porcupine.CheckOperations(porcupine.Model{
		Partition: func([]porcupine.Operation) [][]porcupine.Operation { return parts },
		Init:      func() any { return nil },
		Step: func(before, in, _ any) (bool, any) {
			if ctx.Err() != nil { // Porcupine takes no context, but it soon ends if no step fits
				return false, before
			}
			op := in.(input)
			if before == nil {
				before = op.initial
			}
			if after, ok := op.Action.Apply(before.(State)); ok {
				return true, after
			}
			return op.Outcome == Unknown, before
		},
		Equal: func(a, b any) bool { return a.(State).Equal(b.(State)) },
		Hash:  func(s any) uint64 { return hashOf(s.(State)) },
	}, nil)
	switch {
	case holds:
		return nil
	case ctx.Err() != nil:
		return ErrUndecided
	}
	return contradiction("Porcupine", nil, "no order explains every answer")
}
