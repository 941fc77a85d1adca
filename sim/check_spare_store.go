package sim

import (
	"slices"

	"concord/store"
)

// keyRange has the keys of a store from one to another, both included.
type keyRange struct{ first, last string }

type keyRanges []keyRange

// add ignores the applied index, which each query reads and each entry writes. A nil end is open.
func (r *keyRanges) add(first, last []byte) {
	if last == nil {
		last = []byte{0xff, 0xff}
	}
	if string(last) != "\x00" {
		*r = append(*r, keyRange{string(first), string(last)})
	}
}

func (r keyRanges) overlap(others keyRanges) bool {
	return slices.ContainsFunc(others, func(a keyRange) bool {
		return slices.ContainsFunc(r, func(b keyRange) bool { return a.first <= b.last && b.first <= a.last })
	})
}

// trackedDisk notes which keys snapshots read and batches write. A query whose keys nobody has written need not be
// evaluated again. Topics would tell that too, but they are what the checks doubt.
type trackedDisk struct {
	engine
	read, written keyRanges
}

func (d *trackedDisk) Open() (store.Store, error) {
	st, err := d.engine.Open()
	return trackedStore{st, d}, err
}

type trackedStore struct {
	store.Store
	disk *trackedDisk
}

func (s trackedStore) NewBatch() store.Batch {
	return trackedBatch{s.Store.NewBatch(), &s.disk.written}
}

func (s trackedStore) NewSnapshot() (store.Snapshot, error) {
	snapshot, err := s.Store.NewSnapshot()
	return trackedSnapshot{snapshot, &s.disk.read}, err
}

type trackedSnapshot struct {
	store.Snapshot
	read *keyRanges
}

func (s trackedSnapshot) Get(key []byte) ([]byte, bool, error) {
	s.read.add(key, key)
	return s.Snapshot.Get(key)
}

func (s trackedSnapshot) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	s.read.add(lo, hi)
	return s.Snapshot.Scan(lo, hi, fn)
}

func (s trackedSnapshot) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	s.read.add(lo, hi)
	return s.Snapshot.Last(lo, hi)
}

type trackedBatch struct {
	store.Batch
	written *keyRanges
}

func (b trackedBatch) Set(key, value []byte) error {
	b.written.add(key, key)
	return b.Batch.Set(key, value)
}

func (b trackedBatch) Delete(key []byte) error {
	b.written.add(key, key)
	return b.Batch.Delete(key)
}

func (b trackedBatch) DeleteRange(lo, hi []byte) error {
	b.written.add(lo, hi)
	return b.Batch.DeleteRange(lo, hi)
}
