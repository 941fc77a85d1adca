package segment

import (
	"errors"
	"io/fs"
)

// settle makes the last group durable, because it may only be in the machine's memory. A killed process can leave it
// there, or a failed sync. settle writes it again: after a failed sync, Linux takes the pages for clean.
func (l *Log) settle() error {
	c := l.current()
	p := make([]byte, c.end-c.last)
	if _, err := c.f.ReadAt(p, c.last); err != nil {
		return err
	}
	if _, err := c.f.WriteAt(p, c.last); err != nil {
		return l.fail(err)
	}
	if err := c.sweep(); err != nil {
		return l.fail(err)
	}
	if err := c.f.Sync(); err != nil {
		return l.fail(err)
	}
	if err := l.folder.Sync(); err != nil {
		return l.fail(err)
	}
	return nil
}

// sweep overwrites what follows the end with zeros. The header of a torn group goes last, and the caller syncs that:
// until then, it keeps headedAfter out of the group's bytes.
func (f *file) sweep() error {
	if !f.littered {
		return nil
	}
	body := min(f.end+HeaderBytes, f.size)
	for at := body; at < f.size; {
		next := min(f.size, (at/zeroAhead+1)*zeroAhead)
		if _, err := f.f.WriteAt(zeros[:next-at], at); err != nil {
			return err
		}
		at = next
	}
	if err := f.f.SyncData(); err != nil {
		return err
	}
	_, err := f.f.WriteAt(zeros[:body-f.end], f.end)
	return err
}

// Drop removes the segments before one. No reader may need them any more. It fails with a *store.FailedError if the
// disk does.
func (l *Log) Drop(before uint64) error {
	if err := l.failure(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for ; n < len(l.files)-1 && l.files[n].number < before; n++ {
		if err := l.discard(l.files[n]); err != nil {
			l.files = l.files[n+1:]
			return l.fail(err)
		}
	}
	if n == 0 {
		return nil
	}
	l.files = append([]*file{}, l.files[n:]...)
	// Otherwise a crash could bring these files back without those that are dropped next, which would be a gap.
	if err := l.folder.Sync(); err != nil {
		return l.fail(err)
	}
	l.dropped = l.files[0].number - 1
	if f := l.findings(); f.newest <= l.dropped {
		l.found.Store(&findings{beside: f.beside})
	}
	return nil
}

// discard removes a segment. Its file is not used again, because the old bytes could pass for headers.
func (l *Log) discard(f *file) error {
	if err := f.f.Close(); err != nil {
		return err
	}
	return l.remove(segmentName(f.number))
}

// remove removes a file, which may be gone already.
func (l *Log) remove(name string) error {
	if err := l.fs.Remove(l.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
