package pebblestore

import (
	"bytes"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// absences answers for most keys that a store does not have. A write first looks for the former record, and Pebble
// takes longest for one that is not there: it searches each memtable and each level.
//
// It is a Bloom filter of all keys. A scan fills it, and deleted keys stay in it. So a new one is made when as many
// searches were in vain as the last scan saw keys: scans cost less than they save, and a quiet store has none.
type absences struct {
	// commits is held for reading while keys get into the filters and then into the store. So a key is in the store
	// before a scan begins, or gets into its filter.
	commits sync.RWMutex
	filling *keyFilter // nil: no scan runs
	filter  atomic.Pointer[keyFilter]
	inVain  atomic.Int64 // searches since the last scan began
	scanned atomic.Int64 // keys of that scan
}

const (
	// leastInVain is how many searches are in vain before a small store is scanned.
	leastInVain = 1 << 14
	// scanStep is how many keys a scan reads at a time. In between it keeps no file, and the store can be closed.
	scanStep = 1 << 12
)

// begin gives an empty store its filter at once, because that takes no scan.
func (a *absences) begin(s *pebbleStore) {
	empty := true
	if s.ScanKeys(nil, nil, func([]byte) bool { empty = false; return false }) == nil && empty {
		a.filter.Store(newKeyFilter(0))
	}
}

// lacks tells that the store certainly does not have the key.
func (a *absences) lacks(key []byte) bool {
	f := a.filter.Load()
	return f != nil && !f.mayHave(key)
}

// commit calls do, which puts a batch into the store.
func (a *absences) commit(b *pebble.Batch, do func() error) error {
	a.commits.RLock()
	defer a.commits.RUnlock()
	for _, f := range [...]*keyFilter{a.filter.Load(), a.filling} {
		for r := b.Reader(); f != nil; {
			kind, key, _, ok, err := r.Next()
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			if kind == pebble.InternalKeyKindSet {
				f.add(key)
			}
		}
	}
	return do()
}

// searchedInVain notes that Pebble was asked for a key that it does not have.
func (a *absences) searchedInVain(s *pebbleStore) {
	if a.inVain.Add(1) == max(leastInVain, a.scanned.Load()) {
		go a.scan(s)
	}
}

// scan makes a new filter. If a read fails, the old one stays, because the new one would lack keys.
func (a *absences) scan(s *pebbleStore) {
	f := newKeyFilter(s.Size())
	a.commits.Lock()
	busy := a.filling != nil
	if !busy {
		a.filling = f
	}
	a.commits.Unlock()
	if busy {
		return
	}
	keys, err := f.addAll(s)
	a.commits.Lock()
	defer a.commits.Unlock()
	if a.filling = nil; err == nil {
		a.filter.Store(f)
		a.scanned.Store(keys)
		a.inVain.Store(0)
	}
}

// keyFilter has four bits of one word for each key. With 8 keys in a word, it takes 3 % of the others for one of them.
type keyFilter struct {
	seed  maphash.Seed
	words []atomic.Uint64
}

// newKeyFilter makes a filter of 2 to 4 MiB for a store with so many bytes on disk, and for its growth.
func newKeyFilter(size uint64) *keyFilter {
	return &keyFilter{seed: maphash.MakeSeed(), words: make([]atomic.Uint64, min(max(size/32, 1<<18), 1<<19))}
}

func (f *keyFilter) place(key []byte) (word *atomic.Uint64, bits uint64) {
	h := maphash.Bytes(f.seed, key)
	return &f.words[h>>24%uint64(len(f.words))], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}

func (f *keyFilter) add(key []byte) {
	if word, bits := f.place(key); word.Load()&bits != bits {
		word.Or(bits)
	}
}

func (f *keyFilter) mayHave(key []byte) bool {
	word, bits := f.place(key)
	return word.Load()&bits == bits
}

// addAll adds the keys of a store, and counts them.
func (f *keyFilter) addAll(s *pebbleStore) (keys int64, err error) {
	for from, more := []byte(nil), true; more && err == nil; {
		more = false
		err = s.ScanKeys(from, nil, func(key []byte) bool {
			f.add(key)
			if keys++; keys%scanStep == 0 {
				from, more = append(bytes.Clone(key), 0), true
			}
			return !more
		})
	}
	return keys, err
}
