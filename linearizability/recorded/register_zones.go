package recorded

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	lin "concord/linearizability"
)

// zone is a run of accesses that no other can interrupt. A value that is written only once is current from its write to
// its last read. If that read is a compare-and-set, the zone goes on with the new value.
type zone struct {
	writes                []*access
	endsFirst, beginsLast *access
}

func (z *zone) add(a *access) {
	if a.Return < z.endsFirst.Return {
		z.endsFirst = a
	}
	if a.Call > z.beginsLast.Call {
		z.beginsLast = a
	}
}

// once tells whether a value has a single write, which its readers therefore have read.
func (v *stored) once() bool { return v != nil && len(v.writers) == 1 }

// confirm finds the writes without an outcome that must have taken effect.
func (r *accesses) confirm() {
	for _, a := range r.all {
		for a.certain && a.needs.once() && !a.needs.writers[0].certain {
			a = a.needs.writers[0]
			if a.certain = true; a.needs != nil {
				a.needs.readers = append(a.needs.readers, a)
			}
		}
	}
}

// follow collects the zone that begins with an access, unless that contradicts itself.
func follow(a *access) (*zone, lin.Inspection) {
	z := &zone{endsFirst: a, beginsLast: a}
	for a != nil && a.makes != nil {
		if z.beginsLast.Call > a.Return {
			return nil, tooEarly(a, z.beginsLast)
		}
		z.add(a)
		z.writes = append(z.writes, a)
		if !a.makes.once() {
			break
		}
		v, written := a.makes, z.beginsLast
		a = nil
		for _, reader := range v.readers {
			switch {
			case written.Call > reader.Return:
				return nil, tooEarly(reader, written)
			case reader.makes == nil:
				z.add(reader)
			case a != nil:
				return nil, misfit(fmt.Sprintf("%s was written once, and %s replaced it, too.", brief(v.text), a), a, reader)
			default:
				a = reader
			}
		}
	}
	return z, lin.Inspection{}
}

func tooEarly(ended, began *access) lin.Inspection {
	return misfit(fmt.Sprintf("By their values it comes before %s, which had ended when it began.", ended), ended, began)
}

// arrange orders the zones. One has to precede another if an access of it ends before one of the other begins. Unless
// two have to precede each other, sorting by the sum of those two times satisfies all such demands.
func (r *accesses) arrange() (found lin.Inspection) {
	r.confirm()
	var zones []*zone
	for _, a := range r.all {
		if a.certain && !a.needs.once() {
			z, wrong := follow(a)
			if z == nil {
				return wrong
			}
			zones = append(zones, z)
		}
	}
	slices.SortStableFunc(zones, func(a, b *zone) int {
		return cmp.Compare(a.endsFirst.Return+a.beginsLast.Call, b.endsFirst.Return+b.beginsLast.Call)
	})
	latest := zones[0] // that of the initial value
	for _, z := range zones {
		if z != latest && z.endsFirst.Return < latest.beginsLast.Call {
			return interleaved(latest, z)
		}
		if z.beginsLast.Call > latest.beginsLast.Call {
			latest = z
		}
		for _, w := range z.writes {
			if w.at >= 0 {
				found.Order = append(found.Order, w.at)
			}
		}
	}
	return found
}

// shown is when the responses have shown the whole zone. A write without a response shows in the first read of its value.
func (z *zone) shown() time.Duration {
	if z.beginsLast.Outcome != lin.Done {
		return z.endsFirst.Return
	}
	return z.beginsLast.Return
}

// interleaved blames the later response, as the search does.
func interleaved(a, b *zone) lin.Inspection {
	if a.shown() < b.shown() {
		a, b = b, a
	}
	return misfit(fmt.Sprintf("It follows %s, but %s follows %s. So a value would have to come back without a write.",
		b.endsFirst, b.beginsLast, a.endsFirst), a.endsFirst, b.endsFirst, b.beginsLast, a.beginsLast)
}
