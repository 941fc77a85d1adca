package runner

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"concord/store/files/pebblefs"
	"concord/store/pebblestore"
	"concord/store/raftlog/wal"
)

// VerifyState is pebblestore's Verify for the state in use. If a snapshot replaces that meanwhile, it goes on with the
// new one. The disk must not be in memory.
func (d *Disk) VerifyState(ctx context.Context, pace func(bytes int) error) error {
	stores := d.stores.(*diskStores)
	if err := stores.verifyCurrent(); err != nil {
		return err
	}
	for {
		st := stores.current.Load()
		if err := (*st).(pebblestore.Store).Verify(ctx, pace); st == stores.current.Load() {
			return err
		}
	}
}

// verifyCurrent checks the file that names the store in use. The next start would lose the state without it, but a
// running server knows the name, and writes it again.
func (s *diskStores) verifyCurrent() error {
	if !s.mu.TryLock() { // an installation may wait long for the disk, and writes the file anyway
		return nil
	}
	defer s.mu.Unlock()
	path, onDisk := filepath.Join(s.dir, currentFile), &diskStores{dir: s.dir}
	Uncache(path)
	err := onDisk.readCurrent()
	if err == nil && onDisk.number != s.number {
		err = fmt.Errorf("%s is missing, or does not name the state %d", path, s.number)
	}
	if _, refused := errors.AsType[syscall.Errno](err); err == nil || refused && !ReadFailed(err) {
		return err
	}
	if s.volume.OnDamage != nil {
		s.volume.OnDamage(err)
	}
	_ = s.writeCurrent(s.number) // the next pass finds out whether that has worked
	return nil
}

// CheckLog is wal.Check for the log below dir.
func (v Volume) CheckLog(ctx context.Context, dir string, pace func(bytes int) error) error {
	return wal.Check(ctx, pebblefs.Adapt(v.fs()), filepath.Join(dir, "raft"), pace)
}
