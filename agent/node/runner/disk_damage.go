package runner

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"concord/internal/descriptors"
	"concord/internal/sys/media"
	"concord/store"
	"concord/store/files/pebblefs"
	"concord/store/pebblestore"
	"concord/store/raftlog"
	"concord/store/raftlog/wal"
)

// Aside is the data that a server has set aside (package datadir).
type Aside interface {
	// NewestCopy is the folder that was set aside last; empty: there is none.
	NewestCopy() string
	// Repaired is called when a snapshot has become the state.
	Repaired() error
}

// Damaged tells whether an error means that the contents of a file have changed.
func Damaged(err error) bool { return LogIsCorrupt(err) || errors.Is(err, store.ErrDamaged) }

// LogIsCorrupt is Damaged for the log alone.
func LogIsCorrupt(err error) bool {
	var entry *raftlog.CorruptError
	return errors.As(err, &entry)
}

// ReadFailed tells whether the disk could not read a file, which may pass. A failed write is a store.FailedError.
func ReadFailed(err error) bool {
	var write *store.FailedError
	return media.Unreadable(err) && !errors.As(err, &write)
}

// WithLog opens only the log below dir, for the time of a call.
func (v Volume) WithLog(dir string, use func(*raftlog.Log) error) error {
	log, err := v.openLog(dir)
	if err != nil {
		return err
	}
	return errors.Join(use(log), log.Close())
}

// GiveUpLogEnd is wal.GiveUpEnd for the log below dir.
func (v Volume) GiveUpLogEnd(dir string) bool {
	return wal.GiveUpEnd(pebblefs.Adapt(v.fs()), filepath.Join(dir, "raft"), nil)
}

// LogIsReadable tells whether the disk returns all bytes of the log below dir. It does not check them.
func (v Volume) LogIsReadable(dir string) bool {
	names, err := v.fs().List(filepath.Join(dir, "raft"))
	return err == nil && !slices.ContainsFunc(names, func(name string) bool {
		f, err := v.fs().Open(filepath.Join(dir, "raft", name))
		if err == nil {
			defer f.Close()
			_, err = io.Copy(io.Discard, f)
		}
		return err != nil
	})
}

// ReadState opens the state below dir so that no file changes, even if some are damaged. Without a valid CURRENT it
// takes the oldest store, because a newer one may be only a part of a snapshot.
func (v Volume) ReadState(dir string) (pebblestore.Store, error) {
	s := &diskStores{dir: filepath.Join(dir, "state")}
	numbers, err := s.numbers()
	if err != nil {
		return nil, err
	}
	if len(numbers) == 0 {
		return nil, fmt.Errorf("%s: %w", s.dir, fs.ErrNotExist)
	}
	if s.readCurrent() != nil || !slices.Contains(numbers, s.number) {
		s.number = slices.Min(numbers)
	}
	return pebblestore.OpenReadOnly(s.path(s.number), pebblestore.Options{FS: v.fs(), MaxOpenFiles: descriptors.Own().Store})
}

// StateIsWhole tells whether all records of the state below dir are readable.
func (v Volume) StateIsWhole(dir string) bool {
	st, err := v.ReadState(dir)
	return err == nil && errors.Join(st.Scan(nil, nil, func(_, _ []byte) bool { return true }), st.Close()) == nil
}

// numbers are those of the stores' folders.
func (s *diskStores) numbers() (all []int, err error) {
	found, err := os.ReadDir(s.dir)
	for _, f := range found {
		if n, err := strconv.Atoi(f.Name()); err == nil && f.IsDir() {
			all = append(all, n)
		}
	}
	return all, err
}

// Spare implements machine.SpareKeeper.
func (s *diskStores) Spare() (store.Store, error) {
	if s.volume.Aside == nil || s.volume.Aside.NewestCopy() == "" {
		return nil, nil
	}
	return s.volume.ReadState(s.volume.Aside.NewestCopy())
}
