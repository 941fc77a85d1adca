package linearizability

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Witness replays the history in the order of the indexes in its responses. The replay must give the same responses.
// The order must also agree with real time: if an operation ended before another began, the earlier operation's index
// is not greater.
//
// committed returns the index of the entry that wrote a value, or 0 if there is none. Witness uses it to place the
// writes whose outcome is unknown.
func Witness(ops []Op, committed func(value string) uint64) error {
	if err := validate(ops); err != nil {
		return err
	}
	placed := Place(ops, committed)
	for i := range placed {
		if placed[i].Index == 0 {
			return contradiction("witness", placed[i:i+1], "%s has no index", placed[i].describe())
		}
	}
	if v := realTime("witness", placed); v != nil {
		return v
	}
	return replay(placed)
}

// replay does the operations in the order of their indexes, and returns a Violation for an answer that differs from the
// data.
func replay(ops []Op) error {
	slices.SortStableFunc(ops, func(a, b Op) int { return byIndex(&a, &b) })
	var s *state
	for i := range ops {
		op := &ops[i]
		next, ok := s.step(op)
		if !ok {
			return contradiction("witness", append(lastWrite(ops[:i], s, op), *op),
				"at index %d the data was %v, but the answer was %s", op.Index, s, op.describe())
		}
		s = next
	}
	return nil
}

// lastWrite finds the newest write before op on a key for which op's answer differs from the data s, if there is one.
func lastWrite(before []Op, s *state, op *Op) []Op {
	wrong := func(key string) bool {
		v, has := s.get(key)
		got, told := op.Got[key]
		return !op.Kind.Reads() || has != told || v != got
	}
	for i := len(before) - 1; i >= 0; i-- {
		w := &before[i]
		if w.Kind.Reads() || w.refused() {
			continue
		}
		changed := func(key string) bool { return op.onKey(key) && wrong(key) }
		if w.Kind == DeleteTree && touches(w, op) || changed(w.Key) || slices.ContainsFunc(w.Also, changed) {
			return []Op{*w}
		}
	}
	return nil
}

// Place returns a copy of ops in which each write with an unknown outcome has the index that committed returns for its
// value. It leaves out the writes for which committed returns 0, because they never took effect.
func Place(ops []Op, committed func(value string) uint64) []Op {
	var placed []Op
	for _, op := range ops {
		if op.Outcome == Unknown {
			if op.Index = committed(op.Value); op.Index == 0 {
				continue
			}
		}
		placed = append(placed, op)
	}
	return placed
}

// byIndex compares operations by their place in the log: a read comes after the write of its index.
func byIndex(a, b *Op) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(order(a.Kind), order(b.Kind)))
}

func order(k Kind) int {
	if k.Reads() {
		return 1
	}
	return 0
}

// realTime checks that indexes do not go back in time. It returns nil if they do not.
func realTime(tier string, ops []Op) *Violation {
	ends := slices.Clone(ops)
	slices.SortStableFunc(ends, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	begins := slices.Clone(ops)
	slices.SortStableFunc(begins, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
	var newest *Op // of those that ended
	for i, j := 0, 0; i < len(begins); i++ {
		for ; j < len(ends) && ends[j].Return < begins[i].Call; j++ {
			if newest == nil || ends[j].Index > newest.Index {
				newest = &ends[j]
			}
		}
		b := &begins[i]
		if newest != nil && (b.Index < newest.Index || b.Index == newest.Index && !b.Kind.Reads()) {
			return contradiction(tier, []Op{*newest, *b}, "%s was served at index %d, although %s had ended before at index %d",
				b.describe(), b.Index, newest.describe(), newest.Index)
		}
	}
	return nil
}

// name is the kind of an operation in one word.
func (op *Op) name() string {
	if op.Action != nil {
		return op.Action.Name()
	}
	return op.Kind.String()
}

func (op *Op) describe() string {
	if op.Action != nil {
		text := fmt.Sprintf("client %d %s", op.Client, op.Action)
		if op.Outcome == Unknown {
			text += " = ?"
		}
		if op.Source != "" {
			text += " [" + op.Source + "]"
		}
		return text
	}
	text := fmt.Sprintf("client %d %s(%s", op.Client, op.Kind, op.Key)
	switch {
	case op.Kind == Put:
		text += ", " + op.Value
	case op.compares():
		text += fmt.Sprintf(", %q -> %s", op.Expect, op.Value)
		if len(op.Also) > 0 {
			text += fmt.Sprint(", also ", op.Also)
		}
	}
	text += ")"
	switch {
	case op.Outcome == Unknown:
		text += " = ?"
	case op.compares():
		text += fmt.Sprintf(" = %v", op.Swapped)
	case op.Kind.Reads():
		text += fmt.Sprintf(" = %v", op.Got)
	}
	if op.Return != forever {
		text += fmt.Sprintf(" [%v, %v]", op.Call.Truncate(time.Microsecond), op.Return.Truncate(time.Microsecond))
	}
	return text
}
