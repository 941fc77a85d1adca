package scale

import (
	"sync"
	"time"
)

// ledger has the true state of each check, and follows each change to its last watcher.
type ledger struct {
	Estate
	mu      sync.Mutex
	changes [][]*change // of each instance, by version - 1
	all     []*change   // in the order in which they were made
	settled int         // so many of the first have reached all their watchers
}

// change is one change of a check's status.
type change struct {
	due       time.Time // when it was to be made, however late the benchmark was
	stored    time.Time // when its agent or a watcher learned that the catalog has it
	delivered time.Time // when the last watcher saw it, or a later change of the same check
	waiting   int       // watchers
}

func newLedger(e Estate) *ledger { return &ledger{Estate: e, changes: make([][]*change, e.Instances)} }

// version counts the changes of an instance's check.
func (l *ledger) version(instance int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.changes[instance])
}

// flip changes an instance's check.
func (l *ledger) flip(instance int, due time.Time) {
	c := &change{due: due, waiting: l.watchersOf(l.serviceOf(instance))}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changes[instance], l.all = append(l.changes[instance], c), append(l.all, c)
}

// stored notes that the catalog has a version of a check.
func (l *ledger) stored(instance, version int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for v := version - 1; v >= 0 && l.changes[instance][v].stored.IsZero(); v-- {
		l.changes[instance][v].stored = time.Now()
	}
}

// delivered notes that one watcher has gone from one version of a check to a later one.
func (l *ledger) delivered(instance, from, to int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.changes[instance][from:to] {
		if c.stored.IsZero() {
			c.stored = time.Now()
		}
		if c.waiting--; c.waiting == 0 {
			c.delivered = time.Now()
		}
	}
}

// made is the number of changes so far.
func (l *ledger) made() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.all)
}

// missing is how many of the first n changes some watcher has not seen.
func (l *ledger) missing(n int) (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.settled < len(l.all) && l.all[l.settled].waiting == 0 {
		l.settled++
	}
	for _, c := range l.all[min(l.settled, n):n] {
		if c.waiting > 0 {
			count++
		}
	}
	return count
}

// between returns copies of the changes with these numbers.
func (l *ledger) between(from, to int) []change {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := make([]change, 0, to-from)
	for _, c := range l.all[from:to] {
		list = append(list, *c)
	}
	return list
}
