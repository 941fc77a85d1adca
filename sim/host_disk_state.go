package sim

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/node/machine"
	"concord/store"
	"concord/store/memstore"
	"concord/store/pebblestore"
)

// engine is the storage of a state. It survives crashes.
type engine interface {
	// Open opens the durable part.
	Open() (store.Store, error)
	// Crash loses the rest.
	Crash()
	// Abandon frees the resources of a machine that crashed.
	Abandon(*machine.Machine)
	// Close closes a store that another one has replaced.
	Close() error
}

// newEngine returns a function that makes the engines of a run.
func newEngine(o Options) func() engine {
	if o.Pebble {
		return func() engine { return &pebbleDisk{fs: vfs.NewCrashableMem()} }
	}
	return func() engine { return &memDisk{memstore.NewDisk()} }
}

type memDisk struct{ disk *memstore.Disk }

func (m *memDisk) Open() (store.Store, error) { return memstore.Open(m.disk), nil }
func (m *memDisk) Crash()                     {}
func (m *memDisk) Abandon(*machine.Machine)   {}
func (m *memDisk) Close() error               { return nil }

// pebbleDisk is Pebble over a file system in memory. After a crash, that has exactly the synced data. Pebble's own
// goroutines do not change the results of its callers.
type pebbleDisk struct {
	fs *vfs.MemFS
	st store.Store
}

func (p *pebbleDisk) Open() (store.Store, error) {
	st, err := pebblestore.Open("db", pebblestore.Options{FS: p.fs, MemTableSize: 256 << 10, CacheSize: 1 << 20})
	if err == nil {
		p.st = st
	}
	return st, err
}

func (p *pebbleDisk) Crash() { p.fs = p.fs.CrashClone(vfs.CrashCloneCfg{}) }

// Abandon closes the machine with its store, on the file system that is no longer used.
func (p *pebbleDisk) Abandon(m *machine.Machine) {
	if err := m.Close(); err != nil {
		panic(fmt.Sprintf("sim: close an abandoned state: %v", err))
	}
	p.st = nil
}

func (p *pebbleDisk) Close() error {
	st := p.st
	p.st = nil
	return st.Close()
}

// stateDisk gives the machine its stores.
type stateDisk struct {
	make           func() engine
	current, fresh engine
	open           store.Store // in current
	receiving      store.Store // in fresh

	volume  *volume // nil: the disk has no size
	dropped bool    // the server has deleted an earlier state

	// Only runs that damage states have these.
	block, freshBlock *block
	spare             *stateDisk
}

func (s *stateDisk) Open() (store.Store, error) {
	var err error
	s.open, err = s.current.Open()
	return withBlock(s.open, s.block), err
}

func (s *stateDisk) Fresh() (store.Store, error) {
	if s.fresh = s.make(); s.block != nil {
		s.freshBlock = &block{}
	}
	var err error
	s.receiving, err = s.fresh.Open()
	return withBlock(s.receiving, s.freshBlock), err
}

func (s *stateDisk) Adopt(fresh store.Store) error {
	if err := fresh.Flush(); err != nil {
		return err
	}
	old := s.current
	s.current, s.open, s.fresh, s.receiving = s.fresh, fresh, nil, nil
	s.block = s.freshBlock
	return old.Close()
}

// Resume opens the fresh store as a crash has left it.
func (s *stateDisk) Resume(wanted func(store.Store) (bool, error)) (store.Store, error) {
	if s.fresh == nil {
		return nil, nil
	}
	st, err := s.fresh.Open()
	if err != nil {
		return nil, err
	}
	if ok, err := wanted(st); ok || err != nil {
		s.receiving = st
		return withBlock(st, s.freshBlock), err
	}
	err = s.fresh.Close()
	s.fresh = nil
	return nil, err
}

// crash loses what is not durable. What a server has received of a snapshot may be, because the system writes files at
// any time.
func (s *stateDisk) crash(received bool) {
	s.current.Crash()
	if s.fresh == nil {
		return
	}
	if received && s.receiving != nil {
		_ = s.receiving.Flush() // one that was given up is closed
	}
	s.receiving = nil
	s.fresh.Crash()
}
