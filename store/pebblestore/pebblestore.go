// Package pebblestore is the engine of package store for disks, over Pebble (https://github.com/cockroachdb/pebble).
//
// A store has no write-ahead log. After a crash it is what it was at the last flush, always at the end of one commit.
//
// No call waits for a disk that has failed: each returns a *store.FailedError, and so does every later one.
//
// Damage is no such failure. A read that meets it returns a store.ErrDamaged, and all else goes on. It ends the store
// only if a batch needs what is damaged, or if commits wait for a compaction that does.
package pebblestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
)

// ErrLocked says that another process has the directory open.
var ErrLocked = errors.New("pebblestore: the directory is in use by another process")

// Options say how a store is opened.
type Options struct {
	// FS is where the store lives; nil: the real disk.
	FS vfs.FS
	// MemTableSize is how many bytes are collected before they are flushed; default 8 MiB.
	MemTableSize uint64
	// CacheSize is how many bytes of blocks are cached, the memtables included; default 64 MiB, used as needed.
	CacheSize int64
	// MaxOpenFiles is about how many files are kept open; default 1000. Pebble keeps 64 at least.
	MaxOpenFiles int
	// DiskSize is the size of the file system; 0: it is large. A small one gets small files, so that compactions fit.
	DiskSize int64
	// Splits are keys, in ascending order, that no file spans. If every commit writes some key, each flushed file
	// reaches from that key to the others. Then compactions rewrite all that is between them, unless a split is there.
	Splits [][]byte
	// OnFatal is called once, with a *store.FailedError, when the disk of an open store fails, or damage ends it. It must
	// return soon and not use the store.
	OnFatal func(error)
	// OnDamage is called whenever Damage stops being nil, under the same rules.
	OnDamage func(error)

	spilling spilling // only tests set it
	readOnly bool
}

// spilling says which values of a batch go into a spill: those of some size, once the batch has so many bytes.
type spilling struct{ after, least int }

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.MemTableSize == 0 {
		o.MemTableSize = 8 << 20
	}
	if o.CacheSize == 0 {
		o.CacheSize = 64 << 20
	}
	if o.spilling == (spilling{}) {
		o.spilling = spilling{after: 64 << 20, least: 256}
	}
	return o
}

// Store is an open store. It is an interface because a package that can reach *pebble.DB through any type, even by an
// unexported field, compiles Pebble's generic types again. That takes seconds for each such package.
type Store interface {
	store.Store
	store.KeyScanner // as are its snapshots
	// Verify reads all files, and reports their damage.
	Verify(ctx context.Context, pace func(bytes int) error) error
	// Checkpoint makes a copy of some keys in another directory.
	Checkpoint(on vfs.FS, dir string, spans []Span) error
	// Salvage passes each readable record to keep, and returns the ranges of keys that it could not read.
	Salvage(keep func(key, value []byte) error) ([]Gap, error)
}

type pebbleStore struct {
	db      *pebble.DB
	disk    *disk
	routes  routes
	onFatal func(error)
	opened  atomic.Bool // until then Open tells of a failure

	gate     gate
	failed   atomic.Pointer[store.FailedError]
	broken   chan struct{} // closed after failed is set, if Pebble cannot go on
	breaking sync.Once

	damage   atomic.Pointer[error]
	onDamage func(error)
	rewrites rewrites

	absent absences
	spare  atomic.Pointer[batchMemory] // of the last batch

	dir           string
	fileSize      int64
	spilling      spilling
	spills        atomic.Uint64 // counts them, for their names
	tableOptions  sstable.WriterOptions
	readerOptions sstable.ReaderOptions

	reclaimer reclaimer
	unflushed atomic.Int64 // about the bytes of the commits that are only in memory

	mu   sync.Mutex // guards open
	open map[*snapshot]bool
}

// Open opens the store in dir, which is made if it does not exist.
//
//go:noinline
func Open(dir string, o Options) (Store, error) { return asStore(openStore(dir, o)) }

// asStore returns a nil interface with an error. Its callers are marked noinline, because inlining them would show
// pebbleStore to other packages.
func asStore(s *pebbleStore, err error) (Store, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}

func openStore(dir string, o Options) (*pebbleStore, error) {
	o = o.withDefaults()
	s := &pebbleStore{onFatal: o.OnFatal, gate: newGate(), broken: make(chan struct{}), open: map[*snapshot]bool{}}
	files := &openFiles{FS: o.FS}
	s.disk, s.dir, s.spilling, s.onDamage = &disk{FS: files, files: files, s: s}, dir, o.spilling, o.OnDamage
	s.routes.disk, s.fileSize = s.disk, fileSizeOn(o.DiskSize)
	cache := pebble.NewCache(o.CacheSize)
	defer cache.Unref()
	options := s.options(o)
	options.Cache = cache
	names, err := o.FS.List(dir)
	if err == nil {
		err = s.checkManifest(names, func(int) error { return nil })
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = s.await(func() (err error) { s.db, err = pebble.Open(dir, options); return err })
	}
	if errors.Is(err, ErrLocked) {
		return nil, err
	}
	if err == nil {
		s.opened.Store(true)
		err = s.failure() // of which nobody was told before
	}
	if err != nil {
		return nil, fmt.Errorf("pebblestore: open %s: %w", dir, errors.Join(explainOpen(dir, err), s.disk.unlock()))
	}
	if !o.readOnly {
		err = errors.Join(s.removeSpills(), s.checkBlobs())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("pebblestore: open %s: %w", dir, err), s.await(s.db.Close), s.disk.unlock())
	}
	options.EnsureDefaults()
	s.tableOptions = options.MakeWriterOptions(0, s.db.TableFormat())
	s.readerOptions = options.MakeReaderOptions()
	if !o.readOnly {
		s.absent.begin(s)
	}
	s.reclaimer.ctx, s.reclaimer.stop = context.WithCancel(context.Background())
	s.suspectAll()
	return s, nil
}

// format is that of the files. Pebble converts older ones when it opens them, and earlier releases may not know the new
// one. So raise it one release after all can read it.
const format = pebble.FormatValueSeparation

func (s *pebbleStore) options(o Options) *pebble.Options {
	compactions := newCompactions(s)
	options := &pebble.Options{
		FS: &s.routes, DisableWAL: true, MemTableSize: o.MemTableSize, MaxOpenFiles: o.MaxOpenFiles,
		FormatMajorVersion: format, ReadOnly: o.readOnly, DisableConsistencyCheck: o.readOnly,
		// If the disk falls behind, commits wait for one flush of all full memtables. So few of them keep that wait short.
		MemTableStopWritesThreshold: 4,
		// Memtables are small to save memory. A compaction of level 0 may rewrite the whole next level, so it waits for
		// eight of them: Pebble begins at half the threshold. More would slow down scans, which merge them all.
		L0CompactionThreshold: 16, L0StopWritesThreshold: stallSublevels,
		Logger: (*logger)(s),
		EventListener: &pebble.EventListener{
			BackgroundError:      compactions.backgroundError,
			FlushEnd:             s.flushed,
			CompactionEnd:        compactions.ended,
			WriteStallBegin:      compactions.stallBegan,
			WriteStallEnd:        func() { close(compactions.stallEnded) },
			BlobFileRewriteBegin: s.rewriteBegan,
			BlobFileRewriteEnd:   s.rewriteEnded,
			DataCorruption:       func(i pebble.DataCorruptionInfo) { _ = s.noteDamage(asDamage(i.Path, i.Details)) },
		},
	}
	options.Experimental.CompactionScheduler = compactions
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // the other levels inherit it
	s.sizeFiles(options)
	options.Experimental.ValueSeparationPolicy = s.separation
	options.Experimental.SpanPolicyFunc = func(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
		if i := slices.IndexFunc(o.Splits, func(split []byte) bool { return bytes.Compare(first, split) < 0 }); i >= 0 {
			end = o.Splits[i]
		}
		return pebble.SpanPolicy{}, end, nil
	}
	return options
}

// Flush returns once everything committed before is durable.
func (s *pebbleStore) Flush() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if err := s.await(s.db.Flush); err != nil {
		return fmt.Errorf("pebblestore: flush: %w", err)
	}
	return s.failure()
}

// Size is the approximate number of bytes on disk; 0 if the store is closed or has failed.
func (s *pebbleStore) Size() uint64 {
	if s.enter() != nil {
		return 0
	}
	defer s.leave()
	var size uint64
	if s.await(func() error { size = s.diskUsage(); return nil }) != nil {
		return 0
	}
	return size
}

// Close waits for the calls in progress and releases the directory. Unflushed data may be lost. If the store has
// failed, it returns the reason.
func (s *pebbleStore) Close() error {
	s.reclaimer.close()
	if !s.gate.shut() {
		return store.ErrClosed
	}
	err := s.failure()
	if !isClosed(s.broken) {
		err = errors.Join(err, s.await(func() error { return errors.Join(s.closeSnapshots(), s.db.Close()) }))
	}
	if isClosed(s.broken) && s.disk.writes.Load() == 0 { // the closing of a file may wait for a write that hangs
		s.disk.files.closeAll()
	}
	return errors.Join(err, s.disk.unlock())
}
