package pebblestore

import (
	"bytes"
	"cmp"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// reader is what a DB, a Snapshot and a Batch have in common.
type reader struct {
	s *pebbleStore
	r pebble.Reader
}

// Get returns a copy of the value of key.
func (r reader) Get(key []byte) ([]byte, bool, error) { return r.getInto(nil, key) }

// getInto puts the copy into a buffer, if that has room.
func (r reader) getInto(buffer, key []byte) ([]byte, bool, error) {
	if err := r.s.enter(); err != nil {
		return nil, false, err
	}
	defer r.s.leave()
	v, closer, err := r.r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, r.s.explainRead(err)
	}
	v = append(buffer[:0], v...)
	if v == nil {
		v = []byte{}
	}
	if err := r.release(closer); err != nil { // only this tells that the value was unreadable
		return nil, false, r.s.explainRead(err)
	}
	return v, true, nil
}

// release closes an iterator. It may be the last user of a memtable. Ending a memtable takes a lock, and a failed store
// never frees that lock.
func (r reader) release(c io.Closer) error {
	if isClosed(r.s.broken) {
		return r.s.failure()
	}
	return c.Close()
}

// Scan calls fn for each key in [lo, hi) in order.
func (r reader) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return r.walk(lo, hi, true, fn)
}

// ScanKeys reads no blob file.
func (r reader) ScanKeys(lo, hi []byte, fn func(key []byte) bool) error {
	return r.walk(lo, hi, false, func(key, _ []byte) bool { return fn(key) })
}

func (r reader) walk(lo, hi []byte, withValues bool, fn func(key, value []byte) bool) error {
	if err := r.s.enter(); err != nil {
		return err
	}
	defer r.s.leave()
	it, err := r.r.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		var v []byte
		if withValues {
			if v, err = it.ValueAndErr(); err != nil {
				return r.s.explainRead(cmp.Or(err, r.release(it)))
			}
		}
		if !fn(it.Key(), v) {
			break
		}
	}
	return r.s.explainRead(cmp.Or(it.Error(), r.release(it)))
}

// Last returns copies of the greatest key in [lo, hi) and its value.
func (r reader) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	if err := r.s.enter(); err != nil {
		return nil, nil, false, err
	}
	defer r.s.leave()
	it, err := r.r.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return nil, nil, false, err
	}
	if ok = it.Last(); ok {
		if value, err = it.ValueAndErr(); err == nil {
			key, value = bytes.Clone(it.Key()), bytes.Clone(value)
		}
	}
	if err = cmp.Or(err, it.Error(), r.release(it)); err != nil {
		return nil, nil, false, r.s.explainRead(err)
	}
	return key, value, ok, nil
}

// Get returns a copy of the value of key.
func (s *pebbleStore) Get(key []byte) ([]byte, bool, error) { return reader{s, s.db}.Get(key) }

// Scan calls fn for each key in [lo, hi) in order.
func (s *pebbleStore) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return reader{s, s.db}.Scan(lo, hi, fn)
}

// ScanKeys implements store.KeyScanner.
func (s *pebbleStore) ScanKeys(lo, hi []byte, fn func(key []byte) bool) error {
	return reader{s, s.db}.ScanKeys(lo, hi, fn)
}

// Last returns copies of the greatest key in [lo, hi) and its value.
func (s *pebbleStore) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	return reader{s, s.db}.Last(lo, hi)
}
