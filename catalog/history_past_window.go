package catalog

import (
	"encoding/binary"
	"slices"
	"sort"
	"strings"

	"concord/catalog/acl"
)

// PastWindow has the first change after a moment of each key in a range of names. The history is not ordered by name,
// so it takes a scan to find them. The pages of a list share a window, and so do not need a scan each. It never
// changes.
type PastWindow struct {
	from, until string        // until is the first name after the range; empty: there is none
	changes     []firstChange // by name, and only of keys that the client may read
	bytes       int
	// These are about the whole scope.
	hidden bool // the client may not read a key that existed and has changed
	purged bool // a value that it may read was purged
	// replaced is a key that it may read but not write, and whose value has been replaced or deleted.
	replaced string
}

// firstChange is where the history has a key as it was.
type firstChange struct {
	name            string
	index           uint64
	place           uint32 // within its command
	queue           queue
	existed, purged bool
}

// pagesPerWindow bounds the size of a window by that of a page.
const pagesPerWindow = 16

// size includes the entry of the map that scanWindow has for it.
func (c *firstChange) size() int { return 80 + len(c.name) }

// Bytes is about how much memory a window takes. It may be nil.
func (w *PastWindow) Bytes() int {
	if w == nil {
		return 0
	}
	return w.bytes
}

func (w *PastWindow) changesFrom(name string) []firstChange {
	return w.changes[sort.Search(len(w.changes), func(i int) bool { return w.changes[i].name >= name }):]
}

// scanWindow returns the window that begins with a name.
func (l *pastLister) scanWindow(from string) *PastWindow {
	w, at := &PastWindow{from: from}, map[string]int{}
	limit := pagesPerWindow * min(l.size, wholeList/pagesPerWindow)
	if !l.Scope.Prefix {
		if record, ok := l.r.get(key(tableKV, l.Scope.Key)); ok && l.existed(record) {
			return w
		}
	}
	for _, q := range keyQueues {
		l.r.scanRows(q, l.past.index+1, lastIndex, func(row *historyRow) bool {
			if row.op.groups() || !l.Scope.has(row.texts[textName]) {
				return true
			}
			purged := row.flags&rowPurged != 0
			c := firstChange{name: row.text(textName), index: row.index, queue: q, purged: purged,
				place: binary.BigEndian.Uint32(row.key[rowKeySize-4:]), existed: purged || len(row.old) > 0}
			switch {
			case hasAnyPrefix(c.name, l.past.excluded):
			case !l.reads(acl.Key, c.name):
				w.hidden = w.hidden || purged || c.existed && l.existed(row.old)
			case !l.NamesOnly && len(row.old) > 0 && !l.writes(acl.Key, c.name) && l.existed(row.old):
				w.replaced = c.name
				return false
			default:
				if w.add(c, at); w.bytes > limit {
					w.narrow(limit/4*3, at)
				}
			}
			return true
		})
	}
	w.sort()
	return w
}

// add notes a change. Those of one command come in their order. at has the place of each name in w.changes.
func (w *PastWindow) add(c firstChange, at map[string]int) {
	w.purged = w.purged || c.purged
	if c.name < w.from || w.until != "" && c.name >= w.until {
		return
	}
	if i, ok := at[c.name]; !ok {
		at[c.name], w.changes, w.bytes = len(w.changes), append(w.changes, c), w.bytes+c.size()
	} else if c.index < w.changes[i].index {
		c.name = w.changes[i].name // the map holds that copy
		w.changes[i] = c
	}
}

// narrow gives up the last names until the window has a size. The first one stays, so that the list goes on.
func (w *PastWindow) narrow(size int, at map[string]int) {
	w.sort()
	for w.bytes > size && len(w.changes) > 1 {
		last := len(w.changes) - 1
		w.until, w.bytes = w.changes[last].name, w.bytes-w.changes[last].size()
		w.changes = slices.Delete(w.changes, last, last+1)
	}
	clear(at)
	for i := range w.changes {
		at[w.changes[i].name] = i
	}
}

func (w *PastWindow) sort() {
	slices.SortFunc(w.changes, func(a, b firstChange) int { return strings.Compare(a.name, b.name) })
}

// oldRecord returns the version of a key that a change has replaced, and its TTL.
func (r *reader) oldRecord(c *firstChange) ([]byte, TTL) {
	var row historyRow
	k := binary.BigEndian.AppendUint32(rowKey(c.queue, c.index), c.place)
	value, _ := r.get(k)
	r.decodeRow(&row, k, value)
	return row.old, TTL(row.number)
}
