package tick

import (
	"iter"
	"time"
)

// Agenda has all coming events of a simulation, in order of time, and in order of insertion if the times are equal.
// Nothing is removed before its time. So an item costs less than in a Queue, and a run makes millions.
//
// It is a heap in which each item has four children. That is half as deep as a binary one, and the children share a
// cache line or two.
type Agenda[T any] struct {
	h    []planned[T]
	last uint64
}

type planned[T any] struct {
	at   time.Duration
	seq  uint64
	what T
}

func (p *planned[T]) before(o *planned[T]) bool { return p.at < o.at || p.at == o.at && p.seq < o.seq }

// Add puts in what happens at a time.
func (a *Agenda[T]) Add(at time.Duration, what T) {
	a.last++
	p := planned[T]{at, a.last, what}
	h := append(a.h, p)
	i := len(h) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !p.before(&h[parent]) {
			break
		}
		h[i] = h[parent]
		i = parent
	}
	h[i] = p
	a.h = h
}

// First returns the time of the first event, or end if no event comes earlier.
func (a *Agenda[T]) First(end time.Duration) time.Duration {
	if len(a.h) == 0 {
		return end
	}
	return min(a.h[0].at, end)
}

// Until takes out all events up to end, one after another. An event may add more.
func (a *Agenda[T]) Until(end time.Duration) iter.Seq2[time.Duration, T] {
	return func(yield func(time.Duration, T) bool) {
		for len(a.h) > 0 && a.h[0].at <= end {
			if next := a.take(); !yield(next.at, next.what) {
				return
			}
		}
	}
}

func (a *Agenda[T]) take() planned[T] {
	top, n := a.h[0], len(a.h)-1
	last := a.h[n]
	a.h[n] = planned[T]{}
	a.h = a.h[:n]
	if n > 0 {
		a.sink(last)
	}
	return top
}

// sink puts p in the place of the first item, and moves it down to where it belongs.
func (a *Agenda[T]) sink(p planned[T]) {
	h, i := a.h, 0
	for {
		first := 4*i + 1
		if first >= len(h) {
			break
		}
		least := first
		for c := first + 1; c < min(first+4, len(h)); c++ {
			if h[c].before(&h[least]) {
				least = c
			}
		}
		if !h[least].before(&p) {
			break
		}
		h[i] = h[least]
		i = least
	}
	h[i] = p
}
