package replica

import (
	"time"

	"concord/raft"
)

const (
	// runBytes bounds the entries that one job applies, unless a single one is larger.
	runBytes = 4 << 20
	// entryBytes is what an entry counts for in memory besides its data.
	entryBytes = 64
)

// backlog has the entries that are committed and on disk, and not applied yet. Raft takes them for applied, so that it
// need not keep them. A window of them stays in memory, and the state machine's job reads the others from the log.
type backlog struct {
	last   raft.SnapshotMeta // the newest entry, and the configuration there
	window []raft.Entry      // consecutive, but not necessarily the oldest
	bytes  int               // of the window
	// unmarked is by how many bytes last is beyond the commit index that the folder knows.
	unmarked int
	commands int       // in all entries
	removed  []raft.ID // as in the ledger, but as of last

	// The state had all that was committed at the time fresh. That will hold for soonFresh when freshAt is applied.
	fresh, soonFresh time.Duration
	freshAt          uint64
}

func sizeOf(e *raft.Entry) int { return len(e.Data) + entryBytes }

func (b *backlog) add(e *raft.Entry, limit int) {
	if n := len(b.window); n == 0 || b.window[n-1].Index+1 == e.Index && b.bytes+sizeOf(e) <= limit {
		b.window, b.bytes = append(b.window, *e), b.bytes+sizeOf(e)
	}
	if b.count(e, &b.last.Config); e.Type == raft.EntryConfig {
		b.last.ConfigIndex = e.Index
	}
	b.last.Index, b.last.Term, b.unmarked = e.Index, e.Term, b.unmarked+sizeOf(e)
}

// count notes the commands of an entry and the servers that it removes, and advances the configuration before it.
func (b *backlog) count(e *raft.Entry, config *raft.Configuration) {
	if b.commands += commandsIn(e); e.Type == raft.EntryConfig {
		b.removed, *config = withRemoved(b.removed, *config, *e.Config), *e.Config
	}
}

func commandsIn(e *raft.Entry) (n int) {
	if e.Type != raft.EntryCommand || len(e.Data) < commandsAt+stampBytes {
		return 0
	}
	for p := e.Data[commandsAt : len(e.Data)-stampBytes]; len(p) > 0; n++ {
		_, p, _ = cutField(p)
	}
	return n
}

// next returns the entries that follow an index. If the window lacks them, it returns up to where the log has to be
// read instead.
func (b *backlog) next(applied uint64) (entries []raft.Entry, readUpTo uint64) {
	switch {
	case len(b.window) == 0:
		return nil, b.last.Index
	case b.window[0].Index > applied+1:
		return nil, b.window[0].Index - 1
	}
	n := 0
	for size := 0; n < len(b.window) && size < runBytes; n++ {
		size += sizeOf(&b.window[n])
	}
	return b.window[:n:n], 0
}

// drop forgets the entries up to an index.
func (b *backlog) drop(applied uint64) {
	n := 0
	for ; n < len(b.window) && b.window[n].Index <= applied; n++ {
		b.bytes -= sizeOf(&b.window[n])
	}
	if clear(b.window[:n]); n == len(b.window) {
		b.window = b.window[:0]
	} else {
		b.window = b.window[n:]
	}
	if b.freshAt <= applied {
		b.fresh, b.freshAt = b.soonFresh, 0
	}
}

// noteFresh takes a time at which nothing beyond an index was committed.
func (b *backlog) noteFresh(at time.Duration, committed, applied uint64) {
	switch {
	case committed <= applied:
		b.fresh, b.soonFresh = at, at
	case b.freshAt == 0:
		b.soonFresh, b.freshAt = at, committed
	}
}
