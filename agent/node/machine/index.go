package machine

import (
	"slices"
	"sync"

	"concord/catalog"
)

// raiseIndex gives an answer from a view the index that clients get. That depends only on the query and the state, so
// it does not go back between a blocking read and a plain one, or between two servers.
//
// A list without keys has the index of the last change of any key. Consul does so, and programs rely on it: they wait
// for several prefixes one after the other, of which most have no keys.
func (m *Machine) raiseIndex(a *catalog.Answer, q catalog.Query, view catalog.View, applied, floor uint64) error {
	a.Index = max(a.Index, floor)
	if empty, err := catalog.ListsEmptyPrefix(view, q, a); !empty {
		return err
	}
	last, err := m.keyChanges.last(view, applied)
	a.Index = max(a.Index, last)
	return err
}

// keyChanges are the indexes of the last commands that have changed a key. They spare each empty list a search of the
// store. A command is noted before it is committed, so a reader may need an earlier one than the last.
type keyChanges struct {
	mu      sync.Mutex
	indexes []uint64 // ascending
	from    uint64   // no change after this index is missing
}

// maxKeyChanges bounds them. Half of it is more than the commands that usually overtake a reader.
const maxKeyChanges = 1 << 14

// reset forgets everything, because the state of an index came from elsewhere than its log.
func (k *keyChanges) reset(index uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.indexes, k.from = nil, index
}

// note takes the topics that the command of an index has touched.
func (k *keyChanges) note(index uint64, topics []catalog.Topic) {
	if !slices.ContainsFunc(topics, catalog.Topic.OfKeys) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.indexes = append(k.indexes, index); len(k.indexes) >= maxKeyChanges {
		k.indexes = slices.Delete(k.indexes, 0, maxKeyChanges/2)
		k.from = k.indexes[0]
	}
}

// last is catalog.LastKeyChange for a view of the state at an index.
func (k *keyChanges) last(view catalog.View, applied uint64) (uint64, error) {
	if index, known := k.find(applied); known {
		return index, nil
	}
	index, err := catalog.LastKeyChange(view)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil && applied >= k.from && (len(k.indexes) == 0 || index < k.indexes[0]) {
		k.indexes = slices.Insert(k.indexes, 0, index)
	}
	return index, err
}

func (k *keyChanges) find(applied uint64) (index uint64, known bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if later, _ := slices.BinarySearch(k.indexes, applied+1); later > 0 && applied >= k.from {
		return k.indexes[later-1], true
	}
	return 0, false
}
