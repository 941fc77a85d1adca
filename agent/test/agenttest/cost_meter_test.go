package agenttest

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"

	"concord/store"
	"concord/store/memstore"
)

// cost is what a request or a command has used. These are counts, so a busy machine does not change them.
type cost struct {
	read    int // rows that queries have read
	fetched int // bytes of these rows
	applied int // rows that commands have read or written, while all other writes waited
	skipped int // rows that a command has deleted, and then stepped over in its scans
	stored  int // bytes that commands have written
	memory  int // bytes that were in use at once, beyond those before
}

func (c cost) String() string {
	return fmt.Sprintf("%d rows read, %d rows in apply, %d KiB stored, %d KiB of memory",
		c.read, c.applied, c.stored>>10, c.memory>>10)
}

// meter is a server's store that counts its accesses. They also are the moments at which it weighs the heap.
type meter struct {
	store.Store
	mu        sync.Mutex
	precision int // after how many allocated bytes the heap is weighed again; 0: nothing is being measured
	accesses  int
	sum       cost
	live      int // bytes on the heap at the last collection
	allocated int // bytes that had been allocated by then
	before    int // live when the measurement began
}

// accessesPerLook spares most accesses the question of how much was allocated, which takes longer than they do.
const accessesPerLook = 8

// maxInherited bounds the bytes that earlier work has left on the heap and that count for the next measurement.
const maxInherited = 512 << 10

func newMeter() *meter { return &meter{Store: memstore.Open(memstore.NewDisk())} }

func heap(name string) int {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// weigh collects the garbage, unless less than so many bytes can have been added to the heap. m.mu is held.
func (m *meter) weigh(unlessBelow int) {
	if allocated := heap("/gc/heap/allocs:bytes"); allocated-m.allocated >= unlessBelow {
		runtime.GC()
		m.live, m.allocated = heap("/gc/heap/live:bytes"), allocated
		// The collector takes for live all that other goroutines allocate meanwhile, and on a busy machine that is much.
		meanwhile := heap("/gc/heap/allocs:bytes") - allocated
		m.sum.memory = max(m.sum.memory, m.live-meanwhile-m.before)
	}
}

// measure returns the cost of work. Its memory may be too low by the precision. Nothing else in the process may run
// meanwhile.
func (m *meter) measure(precision int, work func()) cost {
	m.mu.Lock()
	m.precision = precision
	m.weigh(maxInherited)
	m.sum, m.before = cost{}, m.live
	m.mu.Unlock()
	work()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.precision = 0
	return m.sum
}

// countRows is measure without the memory, which takes long to weigh.
func (m *meter) countRows(work func()) cost {
	m.mu.Lock()
	m.sum = cost{}
	m.mu.Unlock()
	work()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sum
}

// count adds to a counter of the sum.
func (m *meter) count(counter *int, n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*counter += n
	if m.accesses++; m.precision > 0 && m.accesses%accessesPerLook == 0 {
		m.weigh(m.precision)
	}
}

// Write discards a part of a response. The heap is weighed then, too, because an answer is held until it is sent.
func (m *meter) Write(p []byte) (int, error) {
	m.count(new(int), 0)
	return len(p), nil
}

// counted adds the rows that are read from it to a counter.
type counted struct {
	from store.Reader
	m    *meter
	rows *int
}

// fetch adds the bytes of a row that a query has read.
func (c counted) fetch(key, value []byte) {
	if c.rows == &c.m.sum.read {
		c.m.mu.Lock()
		defer c.m.mu.Unlock()
		c.m.sum.fetched += len(key) + len(value)
	}
}

func (c counted) Get(key []byte) ([]byte, bool, error) {
	c.m.count(c.rows, 1)
	value, ok, err := c.from.Get(key)
	c.fetch(key, value)
	return value, ok, err
}

func (c counted) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	c.m.count(c.rows, 1)
	key, value, ok, err = c.from.Last(lo, hi)
	c.fetch(key, value)
	return key, value, ok, err
}

func (c counted) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return c.from.Scan(lo, hi, func(key, value []byte) bool {
		c.m.count(c.rows, 1)
		c.fetch(key, value)
		return fn(key, value)
	})
}

func (m *meter) queried() counted                                 { return counted{m.Store, m, &m.sum.read} }
func (m *meter) Get(key []byte) ([]byte, bool, error)             { return m.queried().Get(key) }
func (m *meter) Last(lo, hi []byte) ([]byte, []byte, bool, error) { return m.queried().Last(lo, hi) }
func (m *meter) Scan(lo, hi []byte, fn func(k, v []byte) bool) error {
	return m.queried().Scan(lo, hi, fn)
}

func (m *meter) NewSnapshot() (store.Snapshot, error) {
	s, err := m.Store.NewSnapshot()
	return countedSnapshot{counted{s, m, &m.sum.read}, s}, err
}

type countedSnapshot struct {
	counted
	s store.Snapshot
}

func (s countedSnapshot) Close() error { return s.s.Close() }

func (m *meter) NewBatch() store.Batch {
	b := m.Store.NewBatch()
	return countedBatch{counted{b, m, &m.sum.applied}, b, new([]string)}
}

type countedBatch struct {
	counted
	b       store.Batch
	deleted *[]string // sorted
}

func (b countedBatch) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	end := string(hi)
	err := b.counted.Scan(lo, hi, func(key, value []byte) bool {
		goesOn := fn(key, value)
		if !goesOn {
			end = string(key)
		}
		return goesOn
	})
	from, _ := slices.BinarySearch(*b.deleted, string(lo))
	to, _ := slices.BinarySearch(*b.deleted, end)
	b.m.count(&b.m.sum.skipped, max(0, to-from))
	return err
}

func (b countedBatch) Delete(key []byte) error {
	b.wrote(key)
	if at, has := slices.BinarySearch(*b.deleted, string(key)); !has && b.m.precision == 0 { // else the list would be weighed
		*b.deleted = slices.Insert(*b.deleted, at, string(key))
	}
	return b.b.Delete(key)
}

func (b countedBatch) wrote(parts ...[]byte) {
	b.m.count(b.rows, 1)
	for _, p := range parts {
		b.m.count(&b.m.sum.stored, len(p))
	}
}

func (b countedBatch) Set(key, value []byte) error { b.wrote(key, value); return b.b.Set(key, value) }
func (b countedBatch) DeleteRange(lo, hi []byte) error {
	b.wrote(lo, hi)
	return b.b.DeleteRange(lo, hi)
}
func (b countedBatch) Len() int                        { return b.b.Len() }
func (b countedBatch) Commit(d store.Durability) error { return b.b.Commit(d) }
func (b countedBatch) Close() error                    { return b.b.Close() }
