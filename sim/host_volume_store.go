package sim

import (
	"bytes"
	"slices"

	"concord/store"
	"concord/store/memstore"
)

// meteredDisk is an engine that takes space as a log-structured store does. Each write adds to its files, a deletion
// too. Only a sweep frees the dead rows, and only if no open snapshot has them.
type meteredDisk struct {
	memDisk
	files int64
}

func newMeteredDisk() engine { return &meteredDisk{memDisk: memDisk{memstore.NewDisk()}} }

// filesOf takes a meteredDisk, or nil.
func filesOf(e engine) int64 {
	if e == nil {
		return 0
	}
	return e.(*meteredDisk).files
}

func (d *meteredDisk) Open() (store.Store, error) {
	st := memstore.Open(d.disk)
	d.files = max(d.files, int64(st.Size())) // a crash brings back the rows whose deletion was not durable
	return &meteredStore{Store: st, disk: d}, nil
}

type meteredStore struct {
	store.Store
	disk      *meteredDisk
	unflushed int64
	snapshots []*meteredSnapshot
}

func (s *meteredStore) NewBatch() store.Batch      { return meteredBatch{s.Store.NewBatch(), s} }
func (s *meteredStore) NewWriteBatch() store.Batch { return meteredBatch{s.Store.NewWriteBatch(), s} }

func (s *meteredStore) Flush() error {
	s.disk.files, s.unflushed = s.disk.files+s.unflushed, 0
	return s.Store.Flush()
}

func (s *meteredStore) NewSnapshot() (store.Snapshot, error) {
	snap, err := s.Store.NewSnapshot()
	if err != nil {
		return nil, err
	}
	open := &meteredSnapshot{snap, s}
	s.snapshots = append(s.snapshots, open)
	return open, nil
}

// sweep leaves the live rows in the files, and the dead rows that open snapshots have.
func (s *meteredStore) sweep() {
	held := map[string]int{}
	for _, snap := range s.snapshots {
		_ = snap.Scan(nil, nil, func(key, value []byte) bool { // a store in memory cannot fail
			if now, _, _ := s.Get(key); !bytes.Equal(now, value) {
				held[string(key)] = max(held[string(key)], len(key)+len(value))
			}
			return true
		})
	}
	needed := int64(s.Size())
	for _, size := range held {
		needed += int64(size)
	}
	s.unflushed = min(s.unflushed, max(0, needed-s.disk.files))
	s.disk.files = min(s.disk.files, needed)
}

type meteredBatch struct {
	store.Batch
	of *meteredStore
}

func (b meteredBatch) Commit(d store.Durability) error {
	b.of.unflushed += int64(b.Len())
	return b.Batch.Commit(d)
}

type meteredSnapshot struct {
	store.Snapshot
	of *meteredStore
}

func (s *meteredSnapshot) Close() error {
	s.of.snapshots = slices.DeleteFunc(s.of.snapshots, func(open *meteredSnapshot) bool { return open == s })
	return s.Snapshot.Close()
}
