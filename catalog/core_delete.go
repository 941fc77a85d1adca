package catalog

import "bytes"

// Rows with a prefix are deleted by their names if there are at most fewRows of them, each smaller than smallRow.
//
// The store sorts all range deletions of its memtable again for the first scan after each new one. More or larger rows
// fill the memtable before those pile up. They also need the range: it frees their disk space without reading them.
const (
	fewRows  = 32
	smallRow = 16 << 10
)

// deleteAll deletes the rows whose keys have a prefix, and tells whether there were any. The state is the same whichever
// way it takes.
func (a *applier) deleteAll(prefix []byte) bool {
	var names [][]byte
	few := true
	a.scan(prefix, func(k, value []byte) bool {
		names = append(names, bytes.Clone(k))
		few = len(names) <= fewRows && len(value) < smallRow
		return few
	})
	if !few {
		a.deleteRange(prefix, prefixEnd(prefix))
		return true
	}
	for _, k := range names {
		a.delete(k)
	}
	return len(names) > 0
}
