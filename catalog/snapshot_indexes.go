package catalog

import (
	"cmp"
	"maps"
	"slices"
)

// kept is the class of no topic. Only a restored state with PastIndexes has a floor for it: PastIndexes.Least.
const kept TopicKind = 0x7f

// PastIndexes say when the topics of a restored state last changed, in the cluster that saved it. With them, a watcher
// that knew that cluster's last state goes on waiting. An index may be too high, which wakes a watcher once. One that
// is too low would hide a change.
type PastIndexes struct {
	// Topics has the indexes of single topics. A TopicKVTree says when a key, or all keys with that prefix, were deleted.
	Topics map[Topic]uint64
	// Kinds has the index of all other topics of a kind. Kinds that it lacks changed at the index Restore.
	Kinds   map[TopicKind]uint64
	Restore uint64
	// Least is the lowest index that an answer may have.
	Least uint64
}

// Keep writes the indexes into a state, after Settle. Earlier releases store and maintain these rows like any others,
// but answer with the index of the restore.
func (p *PastIndexes) Keep(txn Txn) error {
	a := applier{reader: reader{view: txn}, txn: txn, maxGraves: maxGraves, graveBatch: graveBatch}
	a.deleteRange([]byte{tableIndexes}, []byte{tableGraveStats + 1})
	floors := map[TopicKind]uint64{kept: p.Least}
	for kind := TopicNodes; kind < kept; kind++ { // also those of later releases
		floors[kind] = p.Restore
	}
	maps.Copy(floors, p.Kinds)
	for class, floor := range floors {
		a.setFloor(class, min(floor, p.Restore))
	}
	for _, t := range slices.SortedFunc(maps.Keys(p.Topics), p.byAge) {
		if at := min(max(1, p.Topics[t]), p.Restore); t.OfKeys() {
			a.addGrave(t, at)
		} else {
			a.set(indexKey(t), encodeIndex(indexRecord{index: at}))
		}
	}
	return a.err
}

func (p *PastIndexes) byAge(a, b Topic) int { return cmp.Compare(p.Topics[a], p.Topics[b]) }

// LeastIndex returns PastIndexes.Least of a state; 0: it has kept no indexes.
func LeastIndex(view View) (uint64, error) {
	r := reader{view: view}
	least := r.graves(kept).floor
	return least, r.err
}
