package segment

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"concord/internal/sys/media"
	"concord/store/files"
)

// This file finds damage in an open log, and remembers it until the damaged files are gone.

// NoSegment stands for the folder's other files.
const NoSegment = 0

// findings is the known damage of a log.
type findings struct {
	newest            uint64 // of the damaged segments
	inSegment, beside error
}

// IsDamage tells whether an error is about a file, and not about this process, which may lack descriptors or rights.
func IsDamage(err error) bool {
	_, damage := errors.AsType[*DamagedError](err)
	return damage || errors.Is(err, fs.ErrNotExist) || media.Unreadable(err)
}

func (l *Log) findings() findings {
	if f := l.found.Load(); f != nil {
		return *f
	}
	return findings{}
}

// Damage returns damage that was found and is still there, or nil. It takes no lock.
func (l *Log) Damage() error {
	f := l.findings()
	return cmp.Or(f.inSegment, f.beside)
}

// NewestDamaged is the number of the newest damaged segment, or NoSegment.
func (l *Log) NewestDamaged() uint64 { return l.findings().newest }

// NoteDamage remembers damage, unless its segment has been dropped meanwhile.
func (l *Log) NoteDamage(segment uint64, damage error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.findings()
	switch {
	case segment == NoSegment:
		f.beside = damage
	case segment > f.newest && segment > l.dropped:
		f.newest, f.inSegment = segment, damage
	}
	l.found.Store(&f)
}

// Verify reads the durable part of each file by its name, and notes the damage. It fails only if it cannot tell. Any
// goroutine may call it.
func (l *Log) Verify(pace func(bytes int) error) error {
	l.mu.RLock()
	all := slices.Clone(l.files)
	l.mu.RUnlock()
	for _, f := range all {
		if err := l.verify(f.number, f.durable.Load(), pace); IsDamage(err) {
			l.NoteDamage(f.number, err)
		} else if err != nil {
			return err
		}
	}
	text, err := ReadUncached(l.fs, l.path(FormatFile))
	if err == nil && string(text) != format { // no newer release can have run since the log was opened
		err = damaged("%s is damaged", FormatFile)
	}
	if IsDamage(err) {
		l.NoteDamage(NoSegment, err)
		err = nil
	}
	return cmp.Or(l.failure(), err)
}

func (l *Log) verify(number uint64, durable int64, pace func(int) error) error {
	data, err := l.readFile(number, durable, pace)
	if err != nil {
		return err
	}
	if _, end, _, _ := scan(data, number, ignore); end != durable {
		return (&file{number: number, end: end}).cut(durable)
	}
	return nil
}

// Renew begins a new segment if the current one is damaged. If another file is damaged, it writes FormatFile again, and
// calls rewrite for the owner's files. After an error the log is as usable as before, unless it is a
// *store.FailedError.
func (l *Log) Renew(rewrite func() error) error {
	if err := l.failure(); err != nil {
		return err
	}
	if err := l.openFolder(); err != nil { // it may have been removed as a whole
		return err
	}
	if l.findings().beside != nil {
		if err := errors.Join(l.writeFormat(), rewrite()); err != nil {
			return err
		}
		l.NoteDamage(NoSegment, nil)
	}
	if l.NewestDamaged() < l.current().number {
		return nil
	}
	err := l.rotate()
	if err == nil {
		return nil
	}
	// The old segment will grow, so no head may stay that says where it ends.
	if failed := cmp.Or(l.remove(segmentName(l.current().number+1)), files.SyncDir(l.fs, l.dir)); failed != nil {
		return l.fail(failed)
	}
	return err
}
