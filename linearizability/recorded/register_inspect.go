package recorded

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	lin "concord/linearizability"
)

// access is what an operation does to one register.
type access struct {
	*lin.Op
	at           int     // among the operations; -1: it stands for the initial value
	needs, makes *stored // nil: it reads, or writes, nothing
	certain      bool    // it took effect
}

// leaves is the value just after the access.
func (a *access) leaves() *stored { return cmp.Or(a.makes, a.needs) }

// stored is a value of a register.
type stored struct {
	text    string
	writers []*access // that may have taken effect, by their calls
	latest  []*access // of the writers up to each, the one that returned last
	readers []*access // that certainly took effect, including those that replace the value
	tested  bool      // the outcome of some operation depends on it
}

// accesses is the history of one register, by calls.
type accesses struct {
	all    []*access
	values map[string]*stored
}

// dawn is before all operations.
const dawn = time.Duration(math.MinInt64 / 2)

func newAccesses(initial string) *accesses {
	r := &accesses{values: map[string]*stored{}}
	r.add(&lin.Op{Call: dawn, Return: dawn, Outcome: lin.Done}, -1, nil, r.value(initial))
	return r
}

func (r *accesses) value(text string) *stored {
	if r.values[text] == nil {
		r.values[text] = &stored{text: text}
	}
	return r.values[text]
}

func (r *accesses) add(op *lin.Op, at int, needs, makes *stored) {
	a := &access{op, at, needs, makes, op.Outcome == lin.Done}
	r.all = append(r.all, a)
	if needs != nil {
		if needs.tested = true; a.certain {
			needs.readers = append(needs.readers, a)
		}
	}
	if makes != nil {
		latest := a
		if n := len(makes.latest); n > 0 && makes.latest[n-1].Return > a.Return {
			latest = makes.latest[n-1]
		}
		makes.writers, makes.latest = append(makes.writers, a), append(makes.latest, latest)
	}
}

// Inspect finds reads that no write can explain. If each value is written once, it also finds the order.
func (s register) Inspect(ops []lin.Op) lin.Inspection {
	r := newAccesses(s.value)
	for i := range ops {
		switch op := &ops[i]; a := op.Action.(type) {
		case read:
			r.add(op, i, r.value(a.value), nil)
		case notice:
			r.add(op, i, r.value(a.value), nil)
		case write:
			r.add(op, i, nil, r.value(a.value))
		case swap:
			if a.refused {
				r.value(a.expect).tested = true
			} else {
				r.add(op, i, r.value(a.expect), r.value(a.value))
			}
		}
	}
	found := r.inspect()
	for _, a := range r.all[1:] {
		if found.Settling = append(found.Settling, a.at); a.needs == nil && !a.makes.tested {
			found.Unseen = append(found.Unseen, a.at)
		}
		if a.makes.once() && len(a.makes.readers) > 0 {
			run := []int{a.at}
			for _, reader := range a.makes.readers {
				if reader.Outcome == lin.Done {
					run = append(run, reader.at)
				}
			}
			found.Runs = append(found.Runs, run)
		}
	}
	return found
}

func (r *accesses) inspect() lin.Inspection {
	if found := r.unexplained(); found.Misfits != nil {
		return found
	}
	return r.arrange()
}

// misfit blames the last of some accesses.
func misfit(reason string, all ...*access) lin.Inspection {
	found := lin.Inspection{Reason: reason}
	for i, a := range all {
		if a.at >= 0 && !slices.Contains(all[i+1:], a) {
			found.Misfits = append(found.Misfits, a.at)
		}
	}
	return found
}

func (a *access) String() string {
	if a.at < 0 {
		return "the initial value"
	}
	return mention(a.Op)
}

// mention names an operation within a sentence.
func mention(op *lin.Op) string { return fmt.Sprintf("%s [%s]", op.Action, op.Source) }

// unwritten blames an answer before whose end no write of its value began.
func (r *accesses) unwritten(a *access, ended []*access) lin.Inspection {
	hint := ""
	switch {
	case slices.ContainsFunc(ended[1:], func(b *access) bool { return b.Return < a.Call }):
	case r.all[0].makes.text == "nil": // as Jepsen writes it
		hint = fmt.Sprintf(" If that is the initial value, set -initial=%s.", brief(a.needs.text))
	case a.needs.text == "nil":
		hint = " If the register begins empty, leave out -initial."
	}
	if len(a.needs.writers) == 0 {
		return misfit(fmt.Sprintf("Nobody wrote %s.%s", brief(a.needs.text), hint), a)
	}
	first := a.needs.writers[0]
	return misfit(fmt.Sprintf("It ended before the first write of its value began: %s.%s", first, hint), first, a)
}

// unexplained finds the first answer for which each write of its value came too late, or was certainly overwritten.
func (r *accesses) unexplained() lin.Inspection {
	ended := slices.DeleteFunc(slices.Clone(r.all), func(a *access) bool { return !a.certain })
	slices.SortStableFunc(ended, func(a, b *access) int { return cmp.Compare(a.Return, b.Return) })
	// Of the accesses that have ended up to each: the one that began last, and the last that leaves another value.
	newest := make([][2]*access, len(ended))
	var last, other *access
	for i, a := range ended {
		switch {
		case last == nil || a.Call > last.Call:
			if last != nil && last.leaves() != a.leaves() {
				other = last
			}
			last = a
		case a.leaves() != last.leaves() && (other == nil || a.Call > other.Call):
			other = a
		}
		newest[i] = [2]*access{last, other}
		v := a.needs
		if v == nil {
			continue
		}
		begun := sort.Search(len(v.writers), func(i int) bool { return v.writers[i].Call > a.Return })
		if begun == 0 {
			return r.unwritten(a, ended[:i])
		}
		before := sort.Search(i, func(i int) bool { return ended[i].Return >= a.Call })
		for _, later := range newest[max(before, 1)-1] {
			if w := v.latest[begun-1]; later != nil && later.leaves() != v && later.Call > w.Return {
				return misfit(fmt.Sprintf("Its value was gone: %s came after %s.", later, w), w, later, a)
			}
		}
	}
	return lin.Inspection{}
}
