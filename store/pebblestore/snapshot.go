package pebblestore

import (
	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

type snapshot struct {
	s    *pebbleStore
	p    *pebble.Snapshot
	gate gate
	keys *keyFilter // has all of its keys; nil: there is none
}

// NewSnapshot returns the store as it is now. Its Close waits for the reads in progress, so that none of them may
// call it.
func (s *pebbleStore) NewSnapshot() (store.Snapshot, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	var p *pebble.Snapshot
	keys := s.absent.filter.Load()
	if err := s.await(func() error { p = s.db.NewSnapshot(); return nil }); err != nil {
		return nil, err
	}
	if keys != s.absent.filter.Load() { // the old one may lack new keys, and the new one deleted keys
		keys = nil
	}
	snap := &snapshot{s: s, p: p, gate: newGate(), keys: keys}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[snap] = true
	return snap, nil
}

func (s *snapshot) Get(key []byte) ([]byte, bool, error) {
	if !s.gate.enter() {
		return nil, false, store.ErrClosed
	}
	defer s.gate.leave()
	if s.keys != nil && !s.keys.mayHave(key) {
		return nil, false, s.s.usable()
	}
	return reader{s.s, s.p}.Get(key)
}

func (s *snapshot) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	if !s.gate.enter() {
		return store.ErrClosed
	}
	defer s.gate.leave()
	return reader{s.s, s.p}.Scan(lo, hi, fn)
}

func (s *snapshot) ScanKeys(lo, hi []byte, fn func(key []byte) bool) error {
	if !s.gate.enter() {
		return store.ErrClosed
	}
	defer s.gate.leave()
	return reader{s.s, s.p}.ScanKeys(lo, hi, fn)
}

func (s *snapshot) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	if !s.gate.enter() {
		return nil, nil, false, store.ErrClosed
	}
	defer s.gate.leave()
	return reader{s.s, s.p}.Last(lo, hi)
}

// Close frees the files that the snapshot holds on the disk. A closed or failed store has already done that.
func (s *snapshot) Close() error {
	if !s.gate.shut() || s.s.enter() != nil {
		return nil
	}
	defer s.s.leave()
	s.s.mu.Lock()
	delete(s.s.open, s)
	s.s.mu.Unlock()
	return s.s.await(s.p.Close)
}

func (s *pebbleStore) hasSnapshots() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open) > 0
}

// closeSnapshots closes those that are open still; nobody reads from them any more.
func (s *pebbleStore) closeSnapshots() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for snap := range s.open {
		if e := snap.p.Close(); err == nil {
			err = e
		}
	}
	clear(s.open)
	return err
}
