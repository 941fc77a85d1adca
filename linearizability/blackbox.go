package linearizability

import (
	"context"
	"fmt"
	"time"
)

// BlackBox searches for a linearization, an order of the operations that explains all responses, without looking at
// indexes: first for each key on its own, and then, over the whole history, for the keys that a List, DeleteTree or Txn
// ties together. A window of 0 leaves the second step out, and so misses a transaction of which a read sees only a
// part. All positive windows mean the same.
//
// The error is a *Violation if there is no order. It wraps [ErrUndecided] if one of the searches exceeds the timeout,
// or its bound on memory. Any other error means that the history is invalid, for example because a CAS or Txn has no
// Outcome.
func BlackBox(ops []Op, window int, timeout time.Duration) error {
	if err := validate(ops); err != nil {
		return err
	}
	ops = counting(ops)
	for p := range parts(ops, window > 0) {
		if _, err := p.decide(timeout); err != nil {
			return err
		}
	}
	return nil
}

// First returns the first n operations of ops, the result of [History.Ops], so that only the beginning of a history is
// checked. It drops the responses that arrived after the next operation began. If the whole history is linearizable, so
// is the result.
func First(ops []Op, n int) []Op {
	if n = max(n, 0); n >= len(ops) {
		return ops
	}
	return closed(ops[:n], ops[n].Call)
}

// closed ends a history before an operation that began at cut. Operations under way then may have seen its effect, or
// come after it. So they have no known outcome in what is left.
func closed(ops []Op, cut time.Duration) []Op {
	var out []Op
	for _, op := range ops {
		if op.Return >= cut {
			if op.Kind.Reads() {
				continue
			}
			op.Outcome, op.Return, op.Index = Unknown, forever, 0
		}
		out = append(out, op)
	}
	return out
}

// spareRoom is how many positions a search may remember, beyond two for each operation.
const spareRoom = 1 << 20

// decide searches for an order of a part. A timeout of 0 is none.
func (p part) decide(timeout time.Duration) (found, error) {
	ctx := context.Background()
	if timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	k := newKeyPlan(p)
	k.room = spareRoom + 2*len(p.ops)
	s := newSearcher(k.plan, exact)
	misfits := s.decide(ctx, nil)
	f := found{ok: s.succeeded(), blocked: -1}
	for _, i := range s.best.order() {
		f.order = append(f.order, k.origin[i])
	}
	switch {
	case f.ok:
		return f, nil
	case s.failed():
		f.blocked = k.origin[s.misfit()]
	case misfits != nil:
		f.blocked = k.origin[misfits[0]]
		f.endBeforeBlocked()
	default:
		limit := "at the limit of memory"
		if ctx.Err() != nil {
			limit = fmt.Sprint("after ", timeout)
		}
		return f, fmt.Errorf("%s: %w %s, when an order explained all before %s: the history of %d operations is too hard, "+
			"shorten it", p.name, ErrUndecided, limit, p.ops[k.origin[s.misfit()]].describe(), len(p.ops))
	}
	v := f.violation(p.name, p.ops)
	if reader := k.spared[f.blocked]; reader != nil {
		v.Text += " it would overwrite a value before " + reader.describe()
		v.Ops = append([]Op{*reader}, v.Ops...)
	}
	return f, v
}
