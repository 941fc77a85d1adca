package pebblestore

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"concord/store"
)

// Gap is a range of keys, with both ends, in which records may be missing. If the ends are equal, it is one key whose
// value is unreadable.
type Gap struct{ First, Last []byte }

// Salvage calls keep with each record whose newest value is readable, in any order and possibly several times. It
// returns where others may be missing. The store must be of OpenReadOnly.
//
// A scan cannot do this: it merges all tables, so one bad block would hide each key in its range. Salvage takes the keys
// from one table at a time, and looks each up. The filters then lead most lookups past the bad block.
func (s *pebbleStore) Salvage(keep func(key, value []byte) error) ([]Gap, error) {
	levels, err := s.db.SSTables()
	v := salvager{s: s, keep: keep, err: err}
	for _, table := range slices.Concat(levels...) {
		v.table(&table)
	}
	return v.gaps, v.err
}

type salvager struct {
	s    *pebbleStore
	keep func(key, value []byte) error
	gaps []Gap
	err  error // one that is no damage
}

func (v *salvager) key(key []byte) {
	if v.err != nil {
		return
	}
	switch value, ok, err := v.s.Get(key); {
	case errors.Is(err, store.ErrDamaged):
		v.gaps = append(v.gaps, Gap{key, key})
	case ok && err == nil:
		v.err = v.keep(key, value)
	default:
		v.err = err
	}
}

func (v *salvager) table(t *pebble.SSTableInfo) {
	first, last := t.Smallest.UserKey, t.Largest.UserKey
	r, err := v.s.readTable(t)
	if errors.Is(err, store.ErrDamaged) {
		v.gaps = append(v.gaps, Gap{first, last})
		return
	}
	if err != nil {
		v.err = err
		return
	}
	defer r.Close()
	for from := first; from != nil && v.err == nil; {
		before, err := v.walk(r, from, true)
		if err == nil {
			return
		}
		from = readableAfter(r, before, last)
		end := from
		if end == nil {
			end = append(bytes.Clone(last), 0)
		}
		after, _ := v.walk(r, end, false) // it goes back until it meets the damage
		v.gaps = append(v.gaps, Gap{before, slices.MaxFunc([][]byte{before, after}, bytes.Compare)})
	}
}

// walk salvages a table's keys from one on, or those before it. It returns the last that it has reached.
func (v *salvager) walk(r *sstable.Reader, from []byte, forward bool) (reached []byte, err error) {
	it, err := keysOf(r)
	if err != nil {
		return from, err
	}
	defer it.Close()
	reached = from
	if forward {
		for kv := it.SeekGE(from, 0); kv != nil; kv = it.Next() {
			reached = bytes.Clone(kv.K.UserKey)
			v.key(reached)
		}
		return reached, it.Error()
	}
	for kv := it.SeekLT(from, 0); kv != nil; kv = it.Prev() {
		reached = bytes.Clone(kv.K.UserKey)
		v.key(reached)
	}
	return reached, it.Error()
}

// readableAfter finds a key behind a bad block, in ever longer jumps; nil: it has found none up to the last.
func readableAfter(r *sstable.Reader, key, last []byte) (found []byte) {
	for i := len(key) - 1; i >= 0 && found == nil; i-- {
		for step := 1; int(key[i])+step <= 0xff && found == nil; step *= 4 {
			probe := append(bytes.Clone(key[:i]), key[i]+byte(step))
			if bytes.Compare(probe, last) > 0 {
				return nil
			}
			it, err := keysOf(r)
			if err != nil {
				return nil
			}
			if kv := it.SeekGE(probe, 0); kv != nil {
				found = bytes.Clone(kv.K.UserKey)
			}
			_ = it.Close() // it repeats the error of a failed probe
		}
	}
	return found
}

// keysOf returns an iterator that reads no blob file.
func keysOf(r *sstable.Reader) (sstable.Iterator, error) {
	return r.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext)
}

func (s *pebbleStore) readTable(t *pebble.SSTableInfo) (r *sstable.Reader, err error) {
	f, err := s.disk.Open(s.disk.PathJoin(s.dir, t.BackingSSTNum.String()+".sst"))
	if err != nil {
		return nil, err
	}
	whole, err := sstable.NewSimpleReadable(f)
	if err == nil {
		r, err = sstable.NewReader(context.Background(), whole, s.readerOptions)
	}
	if err != nil {
		return nil, errors.Join(asDamage(s.dir, err), f.Close())
	}
	return r, nil
}
