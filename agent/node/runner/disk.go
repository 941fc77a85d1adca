package runner

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/node"
	"concord/agent/node/machine"
	"concord/agent/node/replaced"
	"concord/agent/wire"
	"concord/internal/descriptors"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
	"concord/store/pebblestore"
	"concord/store/raftlog"
)

// Disk has a server's open stores: the Raft log and the state.
type Disk struct {
	Log     *raftlog.Log
	Machine *machine.Machine
	// Copies are those of the states that restores have replaced. CopiesErr says why some may be missing.
	Copies    *replaced.Copies
	CopiesErr error
	// BeforeOthers, if set, must succeed before the log names more than one server.
	BeforeOthers func() error

	found  node.Disk
	stores machine.Stores
	fs     *patientFS // nil: it is in memory
}

// Write stores one batch in the log.
func (d *Disk) Write(tasks ...node.PersistTask) error {
	if d.BeforeOthers != nil && slices.ContainsFunc(tasks, namesOthers) {
		if err := d.BeforeOthers(); err != nil {
			return err
		}
		d.BeforeOthers = nil
	}
	return d.Log.Write(tasks...)
}

func namesOthers(t node.PersistTask) bool {
	return t.Reset != nil && len(t.Reset.Config.Servers) > 1 ||
		slices.ContainsFunc(t.Entries, func(e raft.Entry) bool { return e.Config != nil && len(e.Config.Servers) > 1 })
}

// Initial is what the disk had at start.
func (d *Disk) Initial() node.Disk { return d.found }

// memoryLog are the sizes of a log's files that take memory.
var memoryLog = raftlog.Sizes{Segment: 4 << 20, Ahead: 16 << 10}

// OpenMemory returns a disk that forgets everything when the process ends (-dev).
func OpenMemory(nodeID string) (*Disk, error) { return OpenMemoryWith(nil, nodeID) }

// OpenMemoryWith is OpenMemory with an empty store for the state; nil: a new one.
func OpenMemoryWith(state store.Store, nodeID string) (*Disk, error) {
	if state == nil {
		state = memstore.Open(memstore.NewDisk())
	}
	log, err := raftlog.OpenSized(vfs.NewMem(), "raft", memoryLog)
	if err != nil {
		return nil, err
	}
	copies := replaced.InMemory()
	return open(&Disk{Log: log, Copies: copies, stores: keepingMemory{memoryStores{state}, copies}}, nodeID)
}

// OpenDisk opens the log and the state below dir, or makes them. onFatal is called if the disk of the state fails
// later. For the log, the goroutine that writes it gets the error.
func OpenDisk(dir, nodeID string, onFatal func(error)) (*Disk, error) {
	return Volume{}.Open(dir, nodeID, onFatal)
}

// Volume is where a server's stores are. The zero value is the real disk.
type Volume struct {
	// FS wraps vfs.Default, and may fail or fill up.
	FS vfs.FS
	// LogSizes lets a short log have several segments.
	LogSizes raftlog.Sizes
	// Aside has the spare state; nil: there is none.
	Aside Aside
	// OnDamage hears of new damage that an open state survives. It may be nil.
	OnDamage func(error)
	// MaxReserve bounds the space that the server keeps from other programs; 0: 32 MiB.
	MaxReserve int64

	size    int64 // of the file system; 0: unknown
	full    bool  // when it was opened
	reserve *reserve
}

func (v Volume) fs() vfs.FS { return private{cmp.Or(v.FS, vfs.Default)} }

// Open is OpenDisk on this volume.
func (v Volume) Open(dir, nodeID string, onFatal func(error)) (*Disk, error) {
	fs := &patientFS{FS: cmp.Or(v.FS, vfs.Default), reserve: v.reserveOf(dir)}
	if free, total := fs.reserve.disk(); total > 0 {
		if v.size, v.full = total, free < startRoom; v.full {
			v.LogSizes.Ahead = fullAhead
		}
		// The log frees only whole segments, so a small disk gets small ones. Their zeros must not use up its reserve.
		v.LogSizes.Segment = cmp.Or(v.LogSizes.Segment, wire.Margin(total)/4)
		v.LogSizes.Ahead = cmp.Or(v.LogSizes.Ahead, wire.Margin(total)/64)
	}
	v.FS, v.reserve = fs, fs.reserve
	d, err := v.openStores(dir, nodeID, fs.FS, onFatal)
	if err == nil {
		d.fs = fs
	}
	return d, err
}

// openStores makes copies on impatient, because a full disk must fail a copy, and not hold the server up.
func (v Volume) openStores(dir, nodeID string, impatient vfs.FS, onFatal func(error)) (*Disk, error) {
	if err := makePrivate(dir); err != nil {
		return nil, err
	}
	log, err := v.openLog(dir)
	if err != nil {
		return nil, err
	}
	if v.full {
		v.freeUnused(dir)
	}
	d := &Disk{Log: log}
	d.Copies, d.CopiesErr = replaced.InDirectory(private{impatient}, filepath.Join(dir, "replaced"))
	d.stores = &diskStores{Keeper: d.Copies, volume: v, dir: filepath.Join(dir, "state"), onFatal: onFatal}
	return open(d, nodeID)
}

func (v Volume) openLog(dir string) (*raftlog.Log, error) {
	return raftlog.OpenSized(v.fs(), filepath.Join(dir, "raft"), v.LogSizes)
}

func open(d *Disk, nodeID string) (*Disk, error) {
	log := d.Log
	err := log.Claim(nodeID)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if d.Machine, err = machine.Open(d.stores); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if d.found, err = node.Recover(log, d.Machine); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Empty tells whether the server has never had an entry, nor a snapshot.
func (d *Disk) Empty() bool { return d.found.Raft.Applied == 0 && len(d.found.Raft.Entries) == 0 }

// Close flushes and closes both.
func (d *Disk) Close() error {
	d.stopWaiting()
	d.Copies.Close()
	return errors.Join(d.Machine.Close(), d.Log.Close())
}

// stopWaiting lets the writes fail that wait for space.
func (d *Disk) stopWaiting() {
	if d.fs != nil {
		d.fs.closed.Store(true)
	}
}

// memoryStores gives a machine stores in memory.
type memoryStores struct{ first store.Store }

type keepingMemory struct {
	memoryStores
	machine.Keeper
}

// StoresFrom gives a machine a store that is open already.
func StoresFrom(first store.Store) machine.Stores { return memoryStores{first} }

func (s memoryStores) Open() (store.Store, error) { return s.first, nil }
func (memoryStores) Fresh() (store.Store, error)  { return memstore.Open(memstore.NewDisk()), nil }
func (memoryStores) Adopt(store.Store) error      { return nil }

// diskStores keeps a machine's stores in folders named by number. The file CURRENT names the one that counts. It is
// replaced atomically, so after a crash there is the old state or the new one.
type diskStores struct {
	machine.Keeper
	volume  Volume
	dir     string
	onFatal func(error)

	current atomic.Pointer[store.Store]

	mu     sync.Mutex
	number int // of current
	fresh  int // of the newest fresh one
	// filling is that one, until it is adopted.
	filling store.Store
}

const currentFile = "CURRENT"

func (s *diskStores) Open() (store.Store, error) {
	if err := os.MkdirAll(s.dir, privateFolder); err != nil {
		return nil, err
	}
	err := s.readCurrent()
	if err == nil {
		err = s.findFresh()
	}
	if err != nil {
		return nil, err
	}
	st, err := s.open(s.number)
	s.current.Store(&st)
	return st, err
}

func (s *diskStores) readCurrent() error {
	path := filepath.Join(s.dir, currentFile)
	text, err := ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if s.number, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
		return fmt.Errorf("%s does not name a state: %w", path, err)
	}
	return nil
}

func (s *diskStores) writeCurrent(number int) error {
	return WriteFile(filepath.Join(s.dir, currentFile), []byte(strconv.Itoa(number)+"\n"))
}

func (s *diskStores) path(number int) string { return filepath.Join(s.dir, strconv.Itoa(number)) }

func (s *diskStores) open(number int) (store.Store, error) {
	return pebblestore.Open(s.path(number), pebblestore.Options{FS: s.volume.fs(), OnFatal: s.onFatal,
		MaxOpenFiles: descriptors.Own().Store, Splits: machine.Parts(), OnDamage: s.volume.OnDamage, DiskSize: s.volume.size})
}

// findFresh finds the newest store that was not adopted before a restart, and removes all others.
func (s *diskStores) findFresh() error {
	numbers, err := s.numbers()
	if err != nil {
		return err
	}
	s.fresh = slices.Max(append(numbers, s.number))
	return s.removeOthers()
}

// Resume opens the store that findFresh found, if it is wanted. If it cannot be opened, it is of no use.
func (s *diskStores) Resume(wanted func(store.Store) (bool, error)) (store.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fresh == s.number {
		return nil, nil
	}
	if st, err := s.open(s.fresh); err == nil {
		if ok, err := wanted(st); ok && err == nil {
			s.filling = st
			return st, nil
		}
		_ = st.Close() // it is removed
	}
	return nil, os.RemoveAll(s.path(s.fresh))
}

// removeOthers removes the folders of interrupted installations, but for the newest one.
func (s *diskStores) removeOthers() error {
	found, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, f := range found {
		if f.IsDir() && f.Name() != strconv.Itoa(s.number) && f.Name() != strconv.Itoa(s.fresh) {
			if err := os.RemoveAll(filepath.Join(s.dir, f.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// Fresh opens an empty store beside the current one, and frees the space of one that was abandoned.
func (s *diskStores) Fresh() (_ store.Store, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fresh++
	if err := errors.Join(s.removeOthers(), os.RemoveAll(s.path(s.fresh))); err != nil {
		return nil, err
	}
	s.filling, err = s.open(s.fresh)
	return s.filling, err
}

// Adopt makes the newest fresh store the current one.
func (s *diskStores) Adopt(fresh store.Store) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filling = nil
	if err := fresh.Flush(); err != nil {
		return err
	}
	if err := s.writeCurrent(s.fresh); err != nil {
		return err
	}
	old := *s.current.Swap(&fresh)
	s.number = s.fresh
	// The new state counts from here on, so no error may undo it. The old one may be damaged, and the next start removes
	// whatever is left over.
	_, _ = old.Close(), s.removeOthers()
	if s.volume.Aside != nil {
		_ = s.volume.Aside.Repaired()
	}
	return nil
}
