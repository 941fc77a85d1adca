package wal

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"concord/raft"
	"concord/store"
	"concord/store/files"
	"concord/store/raftlog/internal/segment"
)

// ErrDamaged means that a file of the log has changed or cannot be read, but that the log still works.
var ErrDamaged = errors.New("a file of the raft log is damaged")

func survivable(damage error) error {
	if damage == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrDamaged, damage)
}

// Damage returns the damage that Open, Verify or a failed read has found, as an error that wraps ErrDamaged, or nil. A
// damaged log still accepts writes, but the next Open may fail. After a [Repair] and a compaction past the damage,
// Damage returns nil again. Damage takes no lock.
func (l *Log) Damage() error { return survivable(l.files.Damage()) }

// Verify reopens the log's files by name, reads them bypassing the page cache, and returns the result of [Log.Damage].
// Any other error means that Verify could not finish. It calls pace, unless that is nil, before each read. Any
// goroutine may call Verify concurrently with the writer.
func (l *Log) Verify(ctx context.Context, pace func(bytes int) error) error {
	if err := l.files.Verify(paced(ctx, pace)); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	if err := l.admission.verify(); segment.IsDamage(err) {
		l.files.NoteDamage(segment.NoSegment, err)
	} else if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return l.Damage()
}

func paced(ctx context.Context, pace func(int) error) func(int) error {
	return func(bytes int) error {
		if err := ctx.Err(); err != nil || pace == nil {
			return err
		}
		return pace(bytes)
	}
}

// Check is like Verify for a log that is not open, and changes nothing. It returns the error that Open would return, or
// ErrDamaged for damage that Open survives. For a folder without a log it returns nil.
func Check(ctx context.Context, fs files.FS, dir string, pace func(bytes int) error) error {
	r := newRecovery(fs, dir)
	found, err := r.read(paced(ctx, pace))
	switch {
	case err != nil:
		return err
	case r.lacksTail(found):
		return survivable(errors.New("its last batch is lost"))
	}
	return survivable(errors.Join(found.Damage(), r.badAdmission))
}

// lacksTail tells whether the last batch is damaged, or an earlier start has dropped one that has not come back.
func (r *recovery) lacksTail(found *segment.Contents) bool {
	return found.Torn || r.l.tip.end.Before(r.record.mark.Lost)
}

// GiveUpEnd repairs a log whose only fault is that it has lost all records of where it ends, so that Open accepts the
// log again. It reports whether it has done so. The log then counts as having lost one entry, although it may lack any
// number of entries, or none. That is only safe for a cluster's only server, so a log whose Raft configuration has
// other servers stays corrupt. The log must not be open.
//
// The missing entries may have added servers. A caller that cannot rule that out passes a function fence, which writes
// something that keeps the server from running. Open does not accept the log until fence has succeeded.
func GiveUpEnd(fs files.FS, dir string, fence func(*Log) error) bool {
	r := newRecovery(fs, dir)
	if _, corrupt := errors.AsType[*CorruptError](r.noRecord); !corrupt {
		return false
	}
	if _, err := r.read(nil); !errors.Is(err, r.noRecord) {
		return false
	}
	s := r.l.s
	config := &s.Meta.Config
	found, _ := Salvage(fs, dir, s.Meta.Index) // Its error is that of the first reading.
	for _, e := range found.Entries {
		config = cmp.Or(e.Config, config)
	}
	if uint64(len(found.Entries)) != s.LastIndex-s.Meta.Index || len(config.Servers) != 1 {
		return false
	}
	r = newRecovery(fs, dir)
	r.noRecord = nil
	l, err := r.open(Sizes{})
	if err != nil {
		return false
	}
	defer l.Close()
	if fence != nil && fence(l) != nil {
		return false
	}
	return l.setMark(Mark{Lost: raft.Position{Index: s.LastIndex + 1, Term: s.HardState.Term}})
}

// Remains is what can be read of a log.
type Remains struct {
	// Entries have no gaps. The entries after the index Committed may never have been committed.
	Entries []raft.Entry
	// Committed is the committed index in the log's Mark, or 0. It may be greater than the index of the last of the
	// Entries.
	Committed uint64
	// LastIndex is where the readable part of the log ends. It is set even if Entries is empty because the log begins
	// after the requested index.
	LastIndex uint64
	// Identity is the node that has claimed the log, or empty.
	Identity string
	// LostLastBatch reports that the log lacks a last batch that had been durable.
	LostLastBatch bool
}

// Salvage reads the entries that follow the index after from a log that is not open, as far as they are readable, and
// changes nothing. If Open would fail, Salvage returns that error together with the entries.
func Salvage(fs files.FS, dir string, after uint64) (Remains, error) {
	r := newRecovery(fs, dir)
	r.kept = &window[raft.Entry]{first: after + 1}
	found, err := r.read(nil)
	return Remains{Entries: r.kept.items, Committed: r.record.mark.Committed.Index, Identity: r.l.identity,
		LastIndex: r.l.s.LastIndex, LostLastBatch: err == nil && r.lacksTail(found)}, err
}

// Repair is a task (see Task.Repair) that moves a log away from its [Log.Damage]. The log rewrites its small files,
// continues in a new segment file if the current segment is damaged, and drops the segments that it does not need. A
// compaction up to the first of the Entries removes the remaining damage. If the disk has no room for the new files,
// nothing changes. Repeating a repair costs little.
type Repair struct {
	// Entries are the log's last entries, from the driver's memory. They are written again if they lie in or before a
	// damaged segment.
	Entries []raft.Entry
}

// maxRewrite bounds the entries of a Repair. They must be one batch, because the first of several would cut the log.
const maxRewrite = 256 << 20

func (l *Log) repair(r *Repair) error {
	err := l.files.Renew(func() error { return l.admission.replace(l.s.HardState.Admission) })
	if _, failed := errors.AsType[*store.FailedError](err); failed {
		return fmt.Errorf("raftlog: %w", err)
	}
	if err != nil {
		return nil // Damage tells the driver to try again
	}
	if l.needsAgain(r.Entries) {
		if err := l.Write(Task{Entries: r.Entries}); err != nil {
			return err
		}
	}
	return l.dropUnneeded()
}

// needsAgain tells whether entries are the end of the log, and keep a damaged segment from being dropped.
func (l *Log) needsAgain(entries []raft.Entry) bool {
	if len(entries) == 0 || entries[0].Index < l.s.FirstIndex || entries[len(entries)-1].Index != l.s.LastIndex {
		return false
	}
	return l.index.items[entries[0].Index-l.index.first].segment <= l.files.NewestDamaged() && sizeOf(entries) <= maxRewrite
}
