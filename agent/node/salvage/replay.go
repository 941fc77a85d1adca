package salvage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"concord/agent/node/machine"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/pebblestore"
)

// apply applies entries, and returns the records of those that have looked for something in a gap. A check-and-set, for
// example, may then have had another result in the cluster. It skips an entry that the incomplete catalog cannot take.
func (s *state) apply(entries []raft.Entry, progress io.Writer) ([]catalog.Loss, error) {
	doubtful := map[catalog.Loss]bool{}
	for _, e := range entries {
		progress.Write(e.Data)
		s.store.touched, s.store.metGap = nil, false
		err := s.try(e)
		if s.store.metGap || err != nil {
			for _, k := range s.store.touched {
				for _, loss := range s.machine.Losses(k, k) {
					doubtful[loss] = true
				}
			}
		}
		if errors.Is(err, catalog.ErrCorrupt) && len(s.store.gaps) > 0 {
			doubtful[catalog.Loss{Kind: "skipped log entry", Which: fmt.Sprint(e.Index), Guards: true}] = true
			if err = s.openMachine(); err == nil {
				_, err = s.machine.Apply([]raft.Entry{{Index: e.Index, Term: e.Term, Type: raft.EntryNoop}})
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return sorted(slices.Collect(maps.Keys(doubtful))), nil
}

// try applies one entry. The catalog's invariants need not hold if rows are missing, so a command may panic.
func (s *state) try(e raft.Entry) (err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("apply entry %d: %w: %v", e.Index, catalog.ErrCorrupt, why)
		}
	}()
	_, err = s.machine.Apply([]raft.Entry{e})
	return err
}

// watchedStore notes which keys its batches use, and whether a result may depend on a gap.
type watchedStore struct {
	store.Store
	gaps, merged []pebblestore.Gap // both in order; those of merged do not overlap

	touched [][]byte
	metGap  bool
}

func merge(gaps []pebblestore.Gap) (merged []pebblestore.Gap) {
	for _, g := range gaps {
		switch n := len(merged) - 1; {
		case n < 0 || bytes.Compare(merged[n].Last, g.First) < 0:
			merged = append(merged, g)
		case bytes.Compare(merged[n].Last, g.Last) < 0:
			merged[n].Last = g.Last
		}
	}
	return merged
}

func (s *watchedStore) NewBatch() store.Batch { return watchedBatch{s.Store.NewBatch(), s} }

func (s *watchedStore) touch(key []byte) { s.touched = append(s.touched, bytes.Clone(key)) }

// search notes a read from one key to another.
func (s *watchedStore) search(first, last []byte) {
	i, _ := slices.BinarySearchFunc(s.merged, first, func(g pebblestore.Gap, k []byte) int { return bytes.Compare(g.Last, k) })
	if i < len(s.merged) && (last == nil || bytes.Compare(s.merged[i].First, last) <= 0) {
		s.metGap = s.metGap || catalog.DecidesCommands(machine.CatalogKey(first))
	}
}

type watchedBatch struct {
	store.Batch
	s *watchedStore
}

func (b watchedBatch) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := b.Batch.Get(key)
	if b.s.touch(key); !ok {
		b.s.search(key, key)
	}
	return value, ok, err
}

func (b watchedBatch) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	b.s.search(lo, hi)
	return b.Batch.Scan(lo, hi, fn)
}

func (b watchedBatch) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	b.s.search(lo, hi)
	return b.Batch.Last(lo, hi)
}

// Set drops a malformed row, which a command may make of a missing one. No archive could be written with it.
func (b watchedBatch) Set(key, value []byte) error {
	b.s.touch(key)
	if row := machine.CatalogKey(key); len(b.s.gaps) > 0 && catalog.KnowsTable(row[0]) {
		if _, err := catalog.Export(row, value); err != nil {
			b.s.metGap = true
			return b.Batch.Delete(key)
		}
	}
	return b.Batch.Set(key, value)
}

func (b watchedBatch) Delete(key []byte) error {
	b.s.touch(key)
	return b.Batch.Delete(key)
}
