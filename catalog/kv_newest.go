package catalog

import "fmt"

// KeyRange is the keys of the KV store in [From, To). An empty To stands for the end.
type KeyRange struct{ From, To string }

func rangeOfPrefix(prefix string) KeyRange {
	return KeyRange{From: prefix, To: string(prefixEnd(key(tableKV, prefix))[1:])}
}

// end is the first key of the state behind the range.
func (keys KeyRange) end() []byte {
	if keys.To == "" {
		return prefixEnd(key(tableKV))
	}
	return key(tableKV, keys.To)
}

// NewestFinder is a View that finds the last change in a range without reading all of its keys.
type NewestFinder interface {
	// Newest returns the greatest ModifyIndex in a range, or floor if that is greater.
	Newest(keys KeyRange, floor uint64) (uint64, error)
	// Newer returns the parts of a range that may have a ModifyIndex above floor.
	Newer(keys KeyRange, floor uint64) []KeyRange
}

// EachModifyIndex calls fn for each key in a range, in ascending order, with the size of the record that it had to read.
// The name is only valid during the call.
func EachModifyIndex(view View, keys KeyRange, fn func(name []byte, index uint64, size int)) error {
	r := &reader{view: view}
	r.scanRange(key(tableKV, keys.From), keys.end(), func(k, record []byte) bool {
		index, err := entryModifyIndex(record)
		if err != nil {
			r.fail(fmt.Errorf("%w: KV entry %q", err, k[1:]))
			return false
		}
		fn(k[1:], index, len(record))
		return true
	})
	return r.err
}

// prefixIndex returns the last index at which a key with a prefix was written or deleted. It is at least 1.
func (r *reader) prefixIndex(prefix string) uint64 {
	index := r.deletedIndex(prefix, true)
	keys := rangeOfPrefix(prefix)
	var err error
	if finder, ok := r.view.(NewestFinder); ok {
		index, err = finder.Newest(keys, index)
	} else {
		err = EachModifyIndex(r.view, keys, func(_ []byte, modified uint64, _ int) { index = max(index, modified) })
	}
	r.fail(err)
	return index
}

// LastKeyChange returns the last index at which any key was written or deleted. It is at least 1.
func LastKeyChange(view View) (uint64, error) {
	r := &reader{view: view}
	index := r.prefixIndex("")
	return index, r.err
}

// ListsEmptyPrefix tells whether an answer from a view is the list of a prefix without keys. A key counts even if the
// client may not see it, so that the index of a list does not depend on permissions.
func ListsEmptyPrefix(view View, q Query, a *Answer) (bool, error) {
	if names, ok := q.(*KVKeysQuery); ok && names.First || !NoKeys(q, a) {
		return false, nil
	}
	r := &reader{view: view}
	empty := !r.exists(key(tableKV, q.topics()[0].Name))
	return empty && r.err == nil, r.err
}
