package catalog

import (
	"maps"
	"slices"
	"strings"

	"concord/catalog/acl"
)

// keyChangeFinder finds the changes of a list of keys, as far as its viewer may see them.
type keyChangeFinder struct {
	*changeFinder
	list  KVKeysQuery // its prefix, separator and viewer
	index uint64      // of its last change, at least since

	names      map[string]bool // those that were touched; true: it is a folder
	removed    []Removed
	hidden     bool // a touched key is there, but may not be read
	hiddenLeft bool // such a key may have been deleted
}

// keyChanges returns the changes of a list of keys, and the rest of the answer.
func (f *changeFinder) keyChanges(q Query, held Held) (changes *Changes, _ Answer) {
	var k *keyChangeFinder
	if list, ok := q.(*KVListQuery); ok {
		k = f.keys(KVKeysQuery{Prefix: list.Prefix, viewer: list.viewer}, held.Narrow)
		changes = k.entries(held.MaxBytes)
	} else {
		k = f.keys(*q.(*KVKeysQuery), held.Narrow)
		changes = k.listedNames()
	}
	// Only the whole list tells whether another hidden key is left, and which index a prefix without keys has.
	if held.Filtered && k.hiddenLeft && !k.hidden || held.Exact && !f.exists(key(tableKV, k.list.Prefix)) {
		f.unknown = true
	}
	return changes, Answer{Index: k.index, Filtered: k.hidden}
}

// keys returns a finder that has collected the touched names.
func (f *changeFinder) keys(list KVKeysQuery, narrow bool) *keyChangeFinder {
	floor := f.graves(TopicKV).floor
	k := &keyChangeFinder{changeFinder: f, list: list, index: max(f.since, floor), names: map[string]bool{},
		removed: []Removed{}}
	touches, known := f.past(list.topics()[0], f.since)
	if !known && f.since >= floor {
		touches, known = f.storedTouches(list.Prefix, narrow)
	}
	if f.unknown = !known || len(touches) > maxTouches; f.unknown {
		return k
	}
	for _, t := range touches {
		k.add(t)
	}
	slices.SortFunc(k.removed, func(a, b Removed) int { return strings.Compare(a.Prefix, b.Prefix) })
	k.removed = slices.Compact(k.removed)
	return k
}

func (k *keyChangeFinder) add(t Touch) {
	k.index = max(k.index, t.Index)
	switch rights := k.list.rights; {
	case t.Tree && len(t.Name) <= len(k.list.Prefix): // the whole list was deleted
		k.unknown = true
		return
	case t.Tree && rights != nil:
		if k.hiddenLeft = k.hiddenLeft || !rights.may.ReadsTree(t.Name); !rights.may.ReadsWithin(t.Name) {
			return
		}
	case !k.list.reads(acl.Key, t.Name):
		k.hidden, k.hiddenLeft = k.hidden || k.isStored(t.Name), true
		return
	}
	if name, folder := k.list.cut(t.Name); t.Tree && !folder {
		k.removed = append(k.removed, Removed{Prefix: name})
	} else {
		k.names[name] = folder
	}
}

// entries gives up if the changes have more than one entry, and more than about so many bytes.
func (k *keyChangeFinder) entries(size int) *Changes {
	list := []*DirEntry{}
	for _, name := range slices.Sorted(maps.Keys(k.names)) {
		e, there := k.storedEntry(name)
		if size -= len(name) + len(e.record); k.unknown || size < 0 && len(k.names) > 1 {
			return nil
		}
		if there {
			list = append(list, &e.DirEntry)
		} else {
			k.removed = append(k.removed, Removed{Key: name})
		}
	}
	return &Changes{Changed: k.withTTLs(k.list.Prefix, list), Removed: k.removed}
}

// listedNames lists a folder while the viewer may read any key in it.
func (k *keyChangeFinder) listedNames() *Changes {
	list := []string{}
	for _, name := range slices.Sorted(maps.Keys(k.names)) {
		if folder := k.names[name]; folder && k.hasReadableKey(name) || !folder && k.isStored(name) {
			list = append(list, name)
		} else {
			k.removed = append(k.removed, Removed{Key: name})
		}
	}
	return &Changes{Changed: list, Removed: k.removed}
}

// isStored tells whether there is a key, without reading its value.
func (k *keyChangeFinder) isStored(name string) bool {
	return k.existsIn(key(tableKV, name), key(tableKV, name, "\x00"))
}

func (k *keyChangeFinder) hasReadableKey(folder string) bool {
	first := KVKeysQuery{Prefix: folder, First: true, viewer: k.list.viewer}
	return len(first.run(k.reader).Value.([]string)) > 0
}

// maxSearchedKeys bounds the keys that storedTouches looks at. A narrow reader gets far fewer, because most may be
// hidden from it, and its whole list skips those.
const maxSearchedKeys, maxNarrowSearch = 4 * maxTouches, 32

// storedTouches finds the last touch of each key in the state alone: by its ModifyIndex, or by its grave. No grave
// after since may have been forgotten.
func (f *changeFinder) storedTouches(prefix string, narrow bool) (touches []Touch, known bool) {
	if f.prefixIndex(prefix) <= f.since {
		return nil, true
	}
	if f.treeIndex(prefix) > f.since {
		return nil, false
	}
	searched, most := 0, maxSearchedKeys
	if narrow {
		most = maxNarrowSearch
	}
	add := func(name []byte, index uint64, tree bool) bool {
		if searched++; index > f.since {
			touches = append(touches, Touch{Index: index, Name: string(name), Tree: tree})
		}
		return searched <= most && len(touches) <= maxTouches
	}
	for _, kind := range []TopicKind{TopicKV, TopicKVTree} {
		head := len(indexKey(Topic{Kind: kind}))
		f.scan(indexKey(Topic{Kind: kind, Name: prefix}), func(k, record []byte) bool {
			return add(k[head:], decoded(f.reader, record, decodeIndex).index, kind == TopicKVTree)
		})
	}
	parts := []KeyRange{rangeOfPrefix(prefix)}
	if finder, ok := f.view.(NewestFinder); ok {
		parts = finder.Newer(parts[0], f.since)
	}
	for _, part := range parts {
		if searched > most {
			break
		}
		f.scanRange(key(tableKV, part.From), part.end(), func(k, record []byte) bool {
			return add(k[1:], decoded(f.reader, record, entryModifyIndex), false)
		})
	}
	return touches, searched <= most
}

// cut returns a key as the list has it, and whether that ends at a separator.
func (q *KVKeysQuery) cut(key string) (name string, cut bool) {
	if q.Separator == "" {
		return key, false
	}
	i := strings.Index(key[len(q.Prefix):], q.Separator)
	if i < 0 {
		return key, false
	}
	return key[:len(q.Prefix)+i+len(q.Separator)], true
}
