package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"concord/agent/internal/nesting"
	"concord/catalog"
	"concord/store"
	"concord/store/pebblestore"
)

const (
	// batchBytes is the size of a batch that load commits, and blockBytes that of a block that it gives out.
	batchBytes = 512 << 10
	blockBytes = 512 << 10
	// memTableBytes spares the store of a large catalog most compactions. Memtables grow to that size as needed.
	memTableBytes = 16 << 20
)

// load makes a state of the records in an archive, in a store of its own. So it finds records that belong to nothing
// before a server sees them. What follows from records, such as the list of tags, it makes itself.
type load struct {
	st      store.Store
	batch   store.Batch
	records catalog.Restorer
	keys    keyFile
	newest  uint64 // the greatest index of a record
	needs   uint8  // what servers must know to have the records (catalog.Needs)
	missing Faults
	trimmed Faults
	misses  int // of all kinds
	// deleting has the IDs of the sessions whose end deletes their keys.
	deleting map[string]bool
	// intentions are those of Consul 1.8 and earlier, by their destination.
	intentions map[string][]*intention
	authority  authority
	// policies have rules whose meaning depends on who wrote the archive.
	policies []*catalog.Policy
	consuls  bool // Consul wrote it
	origin   origin
	indexes  indexes
	agents   agents
	// addressed tells that the archive has virtual addresses. If it has none, services keep the former ones.
	addressed bool
	former    []*catalog.VirtualAddresses
	numbering numbering
}

// newLoad keeps its records in files without names, because they have secrets that must not outlive the process.
func newLoad(dir string) (*load, error) {
	keys, err := tempFile(dir)
	if err != nil {
		return nil, err
	}
	st, err := TempStore(dir)
	if err != nil {
		return nil, errors.Join(err, keys.Close())
	}
	return &load{st: st, batch: st.NewBatch(), keys: keyFile{f: keys}, indexes: newIndexes(),
		deleting: map[string]bool{}}, nil
}

// TempStore opens an empty store in dir, of which nothing outlives the process.
func TempStore(dir string) (store.Store, error) {
	create := func() (*os.File, error) { return tempFile(dir) }
	return pebblestore.OpenUnnamed(create, pebblestore.Options{MemTableSize: memTableBytes})
}

// RemoveLoads removes the copies of archives that concord.3 and earlier left in a directory when they were killed. No
// other process may be using the directory.
func RemoveLoads(dir string) error {
	left, err := fs.Glob(os.DirFS(dir), "snapshot-*.load")
	for _, name := range left {
		if path := filepath.Join(dir, name); !nesting.HasAgent(path) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

func (l *load) close() error { return errors.Join(l.batch.Close(), l.st.Close(), l.keys.f.Close()) }

// add takes a record, or notes that this is impossible.
func (l *load) add(t taken) error {
	r, all, err := t.Record, t.all, t.err
	if r.Type == kindIntention {
		l.keep(r)
		return nil
	}
	l.origin.note(r)
	l.indexes.note(r)
	l.noteSession(t)
	l.consuls = l.consuls || t.isTableIndex()
	l.addressed = l.addressed || r.Type == kindVirtualIP
	if err != nil && r.Type == kindPolicy && len(all) == 1 {
		l.policies = append(l.policies, all[0].(*catalog.Policy))
		return nil
	}
	if err != nil && !onlyDropped(err) {
		l.miss(r.Type, r.title(), err)
		return nil
	}
	if r.Type == kindVirtualIP && len(all) > 0 {
		l.numbering.postpone(t)
		return nil
	}
	if start, shown := l.numbering.startBy(t); shown {
		if err := l.addAddresses(start); err != nil {
			return err
		}
	}
	misses := l.misses
	for _, p := range all {
		l.newest = max(l.newest, catalog.Newest(p))
		l.agents.note(p)
		if !l.authority.note(p) {
			continue
		}
		if err := l.restore(p, r.Type, r.title); err != nil {
			return err
		}
	}
	if err != nil && l.misses == misses {
		l.indexes.miss(r.Type) // watchers have seen the fields
		l.trimmed.Add(r.Kind(), r.title(), err)
	}
	if l.batch.Len() > batchBytes {
		return l.commit()
	}
	return nil
}

// restore puts a record into the state, or notes that the catalog refuses it.
func (l *load) restore(p catalog.Portable, kind byte, title func() string) error {
	var to catalog.Txn = &l.keys
	if e, ok := p.(*catalog.DirEntry); !ok || !l.keys.takes(e) {
		to, l.needs = l.batch, max(l.needs, catalog.Needs(p))
	}
	refusal, err := l.records.Restore(to, p)
	l.needs = max(l.needs, l.records.Needs)
	if err == nil && refusal != "" {
		l.miss(kind, title(), errors.New(refusal))
	}
	return err
}

func (l *load) miss(kind byte, title string, why error) {
	l.misses++
	l.indexes.miss(kind)
	l.missing.Add(Record{Type: kind}.Kind(), title, why)
}

func (l *load) commit() error {
	if err := l.batch.Commit(store.NoSync); err != nil {
		return err
	}
	l.batch = l.st.NewBatch()
	return nil
}

// finish ends the adding. Index is that of the archive.
func (l *load) finish(index uint64) error {
	if l.newest > index {
		return fmt.Errorf("%w: a record has index %d, above the snapshot's index %d", ErrCorrupt, l.newest, index)
	}
	if err := errors.Join(l.addAddresses(l.numbering.plan.RangeIPv4().Addr()), l.addPolicies(), l.addIntentions(),
		l.addAuthority(), l.markAgents(), l.dropOrphans()); err != nil {
		return err
	}
	if err := errors.Join(catalog.KeepAddresses(l.batch, l.former), catalog.Settle(l.batch)); err != nil {
		return err
	}
	return l.commit()
}

// blocks calls fn with the rows of the state, in blocks of encoded rows. A block is valid during the call.
//
// The file of keys comes at the place of its table. If rows from both sides of it came together, a server's store
// would flush them into one file, and then rewrite all the keys between them.
func (l *load) blocks(fn func(rows []byte) error) error {
	table := []byte{catalog.FirstKey}
	if len(l.keys.written) > 0 {
		table[0] = l.keys.table
	}
	if err := l.scan(nil, []byte{catalog.FirstKey}, table, fn); err != nil {
		return err
	}
	if err := l.keys.blocks(fn); err != nil {
		return err
	}
	return l.scan(slices.Clone(l.keys.block), table, []byte{catalog.LastKey}, fn)
}

// scan is blocks for the rows of the store in [lo, hi). The first ones are added to block.
func (l *load) scan(block, lo, hi []byte, fn func(rows []byte) error) error {
	var failed error
	err := l.st.Scan(lo, hi, func(k, v []byte) bool {
		if len(block) > 0 && len(block)+len(k)+len(v) > blockBytes {
			block, failed = block[:0], fn(block)
		}
		block = catalog.AppendRecord(block, k, v)
		return failed == nil
	})
	if err = errors.Join(err, failed); err != nil || len(block) == 0 {
		return err
	}
	return fn(block)
}
