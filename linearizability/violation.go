package linearizability

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Violation is the error for a history whose responses contradict each other.
type Violation struct {
	Tier string // the check that noticed it
	Text string
	// Ops are the operations that contradict each other. The last is the operation that does not fit. Ops is empty if
	// the search cannot tell which operations are to blame.
	Ops []Op
}

// Error tells which check noticed what.
func (v *Violation) Error() string { return v.Tier + ": " + v.Text }

func contradiction(tier string, ops []Op, format string, args ...any) *Violation {
	return &Violation{Tier: tier, Ops: ops, Text: fmt.Sprintf(format, args...)}
}

// isSame tells whether two records are of one operation. A check may have changed the end or index of one of them, or
// reduced it to one key.
func isSame(a, b *Op) bool { return a.number != 0 && a.number == b.number }

// concerns tells whether op is among the operations of the violation.
func (v *Violation) concerns(op *Op) bool {
	return v != nil && slices.ContainsFunc(v.Ops, func(o Op) bool { return isSame(op, &o) })
}

// surroundings are the operations of the violation, and those on their keys from a little before the first to a
// little after the last.
func (v *Violation) surroundings(ops []Op) []Op {
	first, last := bounds(v.Ops)
	margin := max(last-first, minMargin) / 4
	var out []Op
	for i := range ops {
		op := &ops[i]
		near := op.Return >= first-margin && op.Call <= last+margin
		if v.concerns(op) || near && slices.ContainsFunc(v.Ops, func(o Op) bool { return touches(op, &o) }) {
			out = append(out, *op)
		}
	}
	for _, op := range v.Ops {
		if op.number == 0 { // a stale read, which is not part of the history
			out = append(out, op)
		}
	}
	return out
}

const minMargin = 50 * time.Millisecond

// touches tells whether two operations are about a common key.
func touches(a, b *Op) bool {
	return a.onKey(b.Key) || b.onKey(a.Key) || slices.ContainsFunc(b.Also, a.onKey) || slices.ContainsFunc(a.Also, b.onKey)
}

// onKey tells whether an operation reads or writes a key.
func (op *Op) onKey(key string) bool {
	if op.onPrefix() {
		return strings.HasPrefix(key, op.Key)
	}
	return key == op.Key || slices.Contains(op.Also, key)
}
