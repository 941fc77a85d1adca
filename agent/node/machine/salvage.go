package machine

import (
	"bytes"
	"errors"

	"concord/catalog"
	"concord/store"
)

// PrepareSalvaged makes the readable records of a damaged state fit for Open. It tells whether they still say which
// entries they contain. If not, it gives them the index of their newest record, and no entry may be applied to them.
func PrepareSalvaged(st store.Store) (located bool, err error) {
	if err := checkReceived(st); err != nil {
		return false, err
	}
	if _, located, err = st.Get(keyApplied); located || err != nil {
		return located, err
	}
	lower, err := newestRecord(lineage{}.view(st))
	upper, failed := newestRecord(lineage{upper: true}.view(st))
	if err = errors.Join(err, failed); err != nil {
		return false, err
	}
	if lower > 0 && upper > 0 {
		return false, errors.New("a restore was under way, and the record that tells the two catalogs apart is unreadable")
	}
	batch := st.NewWriteBatch()
	defer batch.Close()
	if err := batch.Set(keyApplied, encodeApplied(Applied{Index: max(lower, upper)}, lineage{upper: upper > 0})); err != nil {
		return false, err
	}
	return false, batch.Commit(store.NoSync)
}

// ReadableIndex is the last entry that a state contains; 0: that is unreadable, or the state is a part of a snapshot.
func ReadableIndex(r store.Reader) uint64 {
	a, _, err := readIndex(r)
	if err != nil || checkReceived(r) != nil {
		return 0
	}
	return a.Index
}

func newestRecord(view catalog.View) (index uint64, err error) {
	lo, hi := bounds(false)
	err = view.Scan(lo, hi, func(k, value []byte) bool {
		if record, _ := catalog.Export(k, value); record != nil { // the archive's writer reports a malformed one
			index = max(index, catalog.Newest(record))
		}
		return true
	})
	return index, err
}

// Losses is catalog.Losses for keys of the store. Only the applying goroutine may call it.
func (m *Machine) Losses(first, last []byte) []catalog.Loss {
	lo, hi := bounds(m.line.upper)
	if bytes.Compare(last, lo) < 0 || bytes.Compare(first, hi) >= 0 {
		return nil
	}
	if bytes.Compare(first, lo) < 0 {
		first = []byte{catalog.FirstKey - 1}
	}
	if bytes.Compare(last, hi) > 0 {
		last = hi
	}
	return catalog.Losses(CatalogKey(first), CatalogKey(last))
}

// CatalogKey returns a key of the store as the catalog knows it.
func CatalogKey(k []byte) []byte { return outOfHalf(bytes.Clone(k)) }

// Dangling is catalog.Dangling for this state. Only the applying goroutine may call it.
func (m *Machine) Dangling() ([][]byte, error) { return catalog.Dangling(m.line.view(m.st)) }
