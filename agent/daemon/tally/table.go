// Package tally counts a server's requests by client, in bounded memory.
//
// A sketch of the most frequent keys would miss a client that never repeats a name, and that client would evict all
// others. So a full table folds similar rows into one, whose differing parts are wire.Several. No count is lost.
package tally

import (
	"slices"
	"sync"
	"time"

	"concord/agent/wire"
)

const (
	// Period is how often Table.Advance is to be called.
	Period    = 5 * time.Second
	perMinute = int(time.Minute / Period)
	// minutes is the longest window.
	minutes = 15
	stripes = 8
)

// Table counts requests. Its methods may be called at once.
type Table struct {
	stripes [stripes]stripe // have the present period

	mu             sync.Mutex
	began          time.Time // the present period
	periods, older []past    // the periods of the last minute, and whole minutes; the newest is last
	partial        int       // how many of the periods are in no whole minute yet
}

// stripe takes counts while the stripes before it are busy.
type stripe struct {
	mu   sync.Mutex
	rows rows
	_    [48]byte // fills its cache line
}

// past are the counts from a time on. They never change.
type past struct {
	began time.Time
	rows  []counted
}

type counted struct {
	key Key
	wire.Counts
}

// New returns an empty table.
func New(now time.Time) *Table {
	t := &Table{began: now}
	for i := range t.stripes {
		t.stripes[i].rows = rows{}
	}
	return t
}

// Add counts.
func (t *Table) Add(k *Key, c wire.Counts) {
	s := t.lock()
	defer s.mu.Unlock()
	if r := s.rows[*k]; r != nil {
		r.Add(c)
		return
	}
	if len(s.rows) >= 2*Rows {
		s.rows.shrink()
	}
	s.rows.add(k.clone(), c)
}

// lock returns the first stripe that is free.
func (t *Table) lock() *stripe {
	for i := range stripes - 1 {
		if s := &t.stripes[i]; s.mu.TryLock() {
			return s
		}
	}
	last := &t.stripes[stripes-1]
	last.mu.Lock()
	return last
}

// present returns the counts of the present period. With end, the next one begins.
func (t *Table) present(end bool) rows {
	all := rows{}
	for i := range t.stripes {
		s := &t.stripes[i]
		s.mu.Lock()
		for k, r := range s.rows {
			if r.Counts != (wire.Counts{}) {
				all.add(k, r.Counts)
			}
			if !end {
				continue
			}
			if r.Counts, r.credit = (wire.Counts{}), r.weight()/2; r.credit == 0 {
				delete(s.rows, k)
			}
		}
		s.mu.Unlock()
	}
	return all
}

// Advance ends a period.
func (t *Table) Advance(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.periods = last(append(t.periods, merge(t.began, t.present(true), nil)), perMinute)
	t.began = now
	if t.partial++; t.partial == perMinute {
		t.older, t.partial = last(append(t.older, merge(now, rows{}, t.periods)), minutes-1), 0
	}
}

func last(all []past, n int) []past { return slices.Clone(all[max(0, len(all)-max(0, n)):]) }

// merge adds earlier counts to some that began at a time.
func merge(began time.Time, all rows, earlier []past) past {
	for _, p := range earlier {
		for _, r := range p.rows {
			all.add(r.key, r.Counts)
		}
		if p.began.Before(began) {
			began = p.began
		}
	}
	all.shrink()
	p := past{began, make([]counted, 0, len(all))}
	for k, r := range all {
		p.rows = append(p.rows, counted{k, r.Counts})
	}
	return p
}

// Read returns at most Rows rows for a window, and the time that they cover. waiting are the queries that wait now.
func (t *Table) Read(now time.Time, window time.Duration, waiting map[Key]uint64) (map[Key]wire.Counts, time.Duration) {
	t.mu.Lock()
	began, all, earlier := t.began, t.present(false), last(t.periods, int(window/Period)-1)
	if window > time.Minute {
		earlier = append(last(t.older, int(window/time.Minute)-1), last(t.periods, t.partial)...)
	}
	t.mu.Unlock()
	for k, n := range waiting {
		all.add(k, wire.Counts{Waiting: n})
	}
	sum := merge(began, all, earlier)
	out := make(map[Key]wire.Counts, len(sum.rows))
	for _, r := range sum.rows {
		out[r.key] = r.Counts
	}
	return out, now.Sub(sum.began)
}
