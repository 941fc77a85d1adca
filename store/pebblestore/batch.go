package pebblestore

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

// ErrNoLog is returned by synced commits: there is no write-ahead log.
var ErrNoLog = errors.New("pebblestore: without a write-ahead log there are no synced commits: use Flush")

// batch keeps its writes in a map until Pebble needs them: for a range, or for the commit. So only the last of several
// writes of a key gets there, and in the order of the keys, in which a memtable takes them fastest.
type batch struct {
	s     *pebbleStore
	b     *pebble.Batch
	ended bool
	// unread is the error of a read that failed. The writes may depend on it, so the batch cannot commit.
	unread error

	memory *batchMemory // has writes and b; nil with writes
	writes *writeSet    // nil: the batch is never read, and b has them all
	ranges bool         // a range was deleted, and writes has only what came later

	written int    // bytes of all values
	spill   *spill // nil: they are in memory

	deleted []keyRange // for the reclaimer, as is churn
	churn   churn
}

// NewBatch returns an empty batch, which reads its own writes.
func (s *pebbleStore) NewBatch() store.Batch {
	m := s.spare.Swap(nil)
	if m == nil {
		m = &batchMemory{newWriteSet(), s.db.NewBatch(pebble.WithMaxRetainedSizeBytes(keptBytes)), s.db.NewIndexedBatch()}
	}
	return &batch{s: s, b: m.plain, memory: m, writes: m.writes}
}

// batchMemory is what the next batch uses again. Pebble's own pool of batches is emptied by garbage collections, which
// large values make frequent, and a new batch grows by copying.
type batchMemory struct {
	writes         *writeSet
	plain, indexed *pebble.Batch
}

// NewWriteBatch returns an empty batch that cannot be read from, and so costs less.
func (s *pebbleStore) NewWriteBatch() store.Batch { return &batch{s: s, b: s.db.NewBatch()} }

func (b *batch) Set(key, value []byte) error {
	switch {
	case b.ended:
		return store.ErrEnded
	case b.writes == nil:
		return b.b.Set(key, value, nil)
	}
	b.spill.forget(key)
	if b.written += len(value); b.written > b.s.spilling.after && len(value) >= b.s.spilling.least {
		return b.setSpilled(key, value)
	}
	b.writes.put(key, value, false)
	return nil
}

func (b *batch) setSpilled(key, value []byte) error {
	if b.spill == nil {
		p, err := b.s.newSpill()
		if err != nil {
			return err
		}
		b.spill = p
	}
	b.writes.put(key, nil, false)
	return b.spill.put(key, value)
}

func (b *batch) Delete(key []byte) error {
	switch {
	case b.ended:
		return store.ErrEnded
	case b.writes == nil:
		return b.b.Delete(key, nil)
	}
	b.spill.forget(key)
	b.writes.put(key, nil, true)
	b.churn.all, b.churn.deleted = b.churn.all+leastBlob, b.churn.deleted+leastBlob
	return nil
}

// pass gives Pebble the writes that wait.
func (b *batch) pass() error {
	if b.writes == nil {
		return nil
	}
	return b.writes.pass(b.b)
}

func (b *batch) DeleteRange(lo, hi []byte) error {
	switch {
	case b.ended:
		return store.ErrEnded
	case hi == nil:
		return store.ErrUnbounded
	case b.writes != nil:
		if _, err := b.look(); err != nil {
			return err
		}
		b.writes.forget()
		b.spill.forgetRange(lo, hi)
		b.ranges = true
	}
	if bytes.Compare(lo, hi) < 0 && len(b.deleted) < maxDeleted {
		b.deleted = append(b.deleted, keyRange{bytes.Clone(lo), bytes.Clone(hi)})
	}
	return b.b.DeleteRange(lo, hi, nil)
}

func (b *batch) Len() int {
	waiting := 0
	if b.writes != nil {
		waiting = b.writes.size
	}
	if b.spill != nil {
		waiting += int(b.spill.size)
	}
	if b.ended || b.b.Empty() && waiting == 0 {
		return 0
	}
	return b.b.Len() + waiting
}

func (b *batch) readable() error {
	switch {
	case b.ended:
		return store.ErrEnded
	case b.writes == nil:
		return store.ErrWriteOnly
	}
	return nil
}

// look returns a reader of the store with the writes of the batch.
func (b *batch) look() (reader, error) {
	if err := b.readable(); err != nil {
		return reader{}, err
	}
	b.b = b.memory.indexed // the plain one is still empty
	return reader{b.s, b.b}, b.pass()
}

func (b *batch) Get(key []byte) ([]byte, bool, error) { return b.GetInto(nil, key) }

// GetInto implements store.BufferGetter.
func (b *batch) GetInto(buffer, key []byte) ([]byte, bool, error) {
	value, ok, err := b.get(buffer, key)
	if ok && err == nil {
		value, err = b.spill.value(key, value)
	}
	return value, ok, b.noteRead(err)
}

// noteRead takes the outcome of a read. Damage ends the store, because its owner cannot go on without this batch.
func (b *batch) noteRead(err error) error {
	if err == nil || b.readable() != nil {
		return err
	}
	b.unread = b.s.endIfDamaged(err)
	return b.unread
}

func (s *pebbleStore) endIfDamaged(err error) error {
	if !errors.Is(err, store.ErrDamaged) {
		return err
	}
	s.end(err)
	return s.failure()
}

func (b *batch) get(buffer, key []byte) ([]byte, bool, error) {
	if err := b.readable(); err != nil {
		return nil, false, err
	}
	if err := b.s.usable(); err != nil {
		return nil, false, err
	}
	switch w := b.writes.find(key); {
	case w != nil && w.deleted:
		return nil, false, nil
	case w != nil:
		return bytes.Clone(w.value), true, nil
	case b.ranges:
		value, ok, err := reader{b.s, b.b}.getInto(buffer, key)
		b.churn.read(key, value)
		return value, ok, err
	case b.s.absent.lacks(key):
		return nil, false, nil
	}
	value, ok, err := reader{b.s, b.s.db}.getInto(buffer, key)
	b.churn.read(key, value)
	if !ok && err == nil {
		b.s.absent.searchedInVain(b.s)
	}
	return value, ok, err
}

func (b *batch) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	r, err := b.look()
	if err != nil {
		return err
	}
	if b.spill == nil {
		return b.noteRead(r.Scan(lo, hi, fn))
	}
	var unread error
	err = r.Scan(lo, hi, func(key, value []byte) bool {
		value, unread = b.spill.value(key, value)
		return unread == nil && fn(key, value)
	})
	return b.noteRead(errors.Join(err, unread))
}

func (b *batch) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	r, err := b.look()
	if err != nil {
		return nil, nil, false, err
	}
	if key, value, ok, err = r.Last(lo, hi); ok && err == nil {
		value, err = b.spill.value(key, value)
	}
	return key, value, ok, b.noteRead(err)
}

func (b *batch) Commit(d store.Durability) error {
	if b.ended {
		return store.ErrEnded
	}
	if err := b.s.enter(); err != nil {
		return errors.Join(err, b.Close())
	}
	defer b.s.leave()
	if b.unread != nil {
		return errors.Join(b.unread, b.Close())
	}
	if d == store.Sync {
		return errors.Join(ErrNoLog, b.Close())
	}
	commit := func() error { return b.b.Commit(pebble.NoSync) }
	if b.spill != nil {
		if _, err := b.look(); err != nil {
			return errors.Join(err, b.Close())
		}
		commit = func() error { return b.spill.ingest(b.b) }
	}
	if err := b.pass(); err != nil {
		return errors.Join(err, b.Close())
	}
	if b.churn.all += int64(b.Len()); b.spill == nil {
		b.s.unflushed.Add(int64(b.Len()))
	}
	if err := b.s.absent.commit(b.b, func() error { return b.s.await(commit) }); err != nil {
		b.ended = true // but not closed: Pebble may still hold it
		return fmt.Errorf("pebblestore: commit: %w", b.s.endIfDamaged(b.s.explainRead(err)))
	}
	b.s.churned(b.churn)
	for _, d := range b.deleted {
		b.s.rangeDeleted(d)
	}
	return b.Close()
}

// Close ends the batch.
func (b *batch) Close() error {
	if b.ended {
		return nil
	}
	b.ended = true
	m := b.memory
	if m == nil {
		return b.b.Close()
	}
	b.memory, b.writes = nil, nil
	if b.b.Count() <= keptWrites { // or its index would stay large
		m.writes.forget()
		b.b.Reset()
		b.s.spare.Store(m)
	}
	return b.spill.close()
}
