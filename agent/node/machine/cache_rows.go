package machine

import (
	"bytes"

	"concord/catalog"
	"concord/store"
)

// cachedRows are the catalog's rows that commands have read lately. Most commands read the rows that they replace, and
// the store takes longer for that than for the write. Only the applying goroutine uses them.
type cachedRows struct{ boundedMap[*cachedRow] }

type cachedRow struct {
	key   string
	value []byte
}

func (r *cachedRow) size() int { return 96 + len(r.key) + cap(r.value) }

// rowBatch writes through the cached rows. So they are always those of the store with the batch's writes.
type rowBatch struct {
	store.Batch
	rows      *cachedRows
	committed bool
}

func (b *rowBatch) Get(key []byte) ([]byte, bool, error) { return b.GetInto([]byte{}, key) }

func (b *rowBatch) GetInto(buffer, key []byte) ([]byte, bool, error) {
	if row := b.rows.entries[string(key)]; row != nil {
		return append(buffer[:0], row.value...), true, nil
	}
	value, ok, err := catalog.GetInto(b.Batch, buffer, key)
	if ok && err == nil && len(key) > 0 && key[0] >= catalog.FirstKey {
		b.keep(string(key), value)
	}
	return value, ok, err
}

func (b *rowBatch) keep(key string, value []byte) {
	if len(value) > maxEntryBytes {
		return
	}
	if row := (&cachedRow{key, bytes.Clone(value)}); b.rows.admits(row.size()) {
		b.rows.put(key, row)
	}
}

func (b *rowBatch) Set(key, value []byte) error {
	switch row := b.rows.entries[string(key)]; {
	case row == nil:
	case len(value) <= cap(row.value):
		row.value = append(row.value[:0], value...)
	default:
		b.rows.remove(row.key)
		b.keep(row.key, value)
	}
	return b.Batch.Set(key, value)
}

func (b *rowBatch) Delete(key []byte) error {
	b.rows.remove(string(key))
	return b.Batch.Delete(key)
}

// DeleteRange drops all rows, because finding some would take a search of the whole cache. The history's ranges, which
// expire often, have none of them.
func (b *rowBatch) DeleteRange(lo, hi []byte) error {
	if len(hi) == 0 || hi[0] >= catalog.FirstKey {
		*b.rows = cachedRows{}
	}
	return b.Batch.DeleteRange(lo, hi)
}

func (b *rowBatch) Commit(d store.Durability) error {
	err := b.Batch.Commit(d)
	b.committed = err == nil
	return err
}

func (b *rowBatch) Close() error {
	if !b.committed {
		*b.rows = cachedRows{}
	}
	return b.Batch.Close()
}
