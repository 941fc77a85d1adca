package wal

import (
	"cmp"
	"fmt"

	"concord/raft"
	"concord/store/raftlog/internal/segment"
)

// Writer collects writes for one durable batch.
type Writer struct {
	l        *Log
	group    []byte
	s        State  // as it will be
	lastTerm uint64 // of its last entry
	// added are the entries, whose locations count from the beginning of the group.
	added window[location]
	small int // how many batches in a row had at most keptBytes
}

// The memory of a batch is used again. More than keptBytes is released after keptFor batches that did not need it.
const (
	keptBytes = 1 << 20
	keptFor   = 16
)

// Task is one change of the log. Each field may be empty.
type Task struct {
	// Seq is for the caller, which may number its tasks. The log ignores it.
	Seq       uint64
	HardState *raft.HardState
	// Entries are appended. They replace any entries of the log from the index of Entries[0] on.
	Entries []raft.Entry
	// Promise, Reset and Compact, if not nil, have the effects of Log.SetPromise, Log.Reset and Log.CompactTo.
	Promise        *string
	Reset, Compact *raft.SnapshotMeta
	// Probe makes the disk complete a write that changes nothing, to show that the disk still works.
	Probe bool
	// Mark is stored after all tasks of the Write, with a sync of its own. If that fails, the log has no mark.
	Mark *Mark
	// Testimony is stored without a sync, for the InitialState of the next start.
	Testimony *raft.Testimony
	Repair    *Repair
}

// Write carries out tasks in their order. All of them are durable when it returns. Neighbouring tasks that only add
// entries share one sync: that is group commit.
func (l *Log) Write(tasks ...Task) error {
	w := l.Begin()
	var mark *Mark
	probe := false
	for _, t := range tasks {
		mark, probe = cmp.Or(t.Mark, mark), probe || t.Probe
		if t.Testimony != nil {
			l.testimony.write(t.Testimony)
		}
		if err := w.Add(t.HardState, t.Entries); err != nil {
			return err
		}
		if t.Promise == nil && t.Reset == nil && t.Compact == nil && t.Repair == nil {
			continue
		}
		if err := w.Commit(); err != nil {
			return err
		}
		if err := l.writeRare(t); err != nil {
			return err
		}
		w = l.Begin() // the log does not begin where it did
	}
	if err := w.Commit(); err != nil {
		return err
	}
	if marked := mark != nil && l.files.Usable() && l.setMark(*mark); marked || !probe { // a mark is as good as a probe
		return nil
	}
	if err := l.files.Probe(); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return nil
}

func (l *Log) writeRare(t Task) error {
	if t.Repair != nil {
		if err := l.repair(t.Repair); err != nil {
			return err
		}
	}
	if t.Promise != nil {
		if err := l.SetPromise(*t.Promise); err != nil {
			return err
		}
	}
	if t.Reset != nil {
		if err := l.Reset(*t.Reset); err != nil {
			return err
		}
	}
	if t.Compact != nil {
		return l.CompactTo(*t.Compact)
	}
	return nil
}

// Begin begins a batch. Only one batch is open at a time: Begin drops an earlier batch that was not committed.
func (l *Log) Begin() *Writer {
	w := &l.w
	w.l, w.group, w.s, w.added = l, newGroup(w.group), l.State(), window[location]{items: w.added.items[:0]}
	w.lastTerm = l.tip.end.Term
	return w
}

// Add adds a hard state, unless hs is nil, and entries to the batch. The entries replace any entries of the log from
// the index of entries[0] on.
func (w *Writer) Add(hs *raft.HardState, entries []raft.Entry) error {
	if len(entries) > 0 {
		if first := entries[0].Index; first > w.s.LastIndex+1 || first < w.s.FirstIndex {
			return fmt.Errorf("raftlog: entry %d does not fit a log from %d to %d", first, w.s.FirstIndex, w.s.LastIndex)
		}
	}
	if hs != nil {
		w.s.HardState = *hs
		w.group = appendItem(w.group, kindHard, func(p []byte) []byte { return encodeHard(p, hs) })
	}
	w.reserve(entries)
	for i := range entries {
		at := len(w.group) + itemHeader
		w.group = appendItem(w.group, kindEntry, func(p []byte) []byte { return encodeEntry(p, &entries[i]) })
		if w.added.first == 0 {
			w.added.first = entries[i].Index
		}
		w.added.put(entries[i].Index, location{at: uint32(at), n: uint32(len(w.group) - at)})
		w.s.LastIndex, w.lastTerm = entries[i].Index, entries[i].Term
	}
	return nil
}

// reserve makes room for entries at once. Appending them one by one would copy a large batch about five times.
func (w *Writer) reserve(entries []raft.Entry) {
	size := len(w.group) + sizeOf(entries) + maxSignatures*(itemHeader+len(w.l.identity))
	if size > cap(w.group) {
		w.group = append(make([]byte, 0, max(size, 2*len(w.group), cap(w.group)*5/4)), w.group...)
	}
}

func sizeOf(entries []raft.Entry) (size int) {
	for i := range entries {
		size += itemHeader + entryHeader + len(entries[i].Data)
	}
	return size
}

// release gives up the memory of large batches once they have ended.
func (w *Writer) release() {
	if w.small++; len(w.group) > keptBytes {
		w.small = 0
	}
	if w.small >= keptFor && cap(w.group) > keptBytes {
		w.group = nil
	}
}

// Commit makes the batch durable.
func (w *Writer) Commit() error {
	l := w.l
	if len(w.group) == emptyGroup {
		return nil
	}
	if p := w.s.HardState.Admission; p != l.s.HardState.Admission { // first, so that no crash leaves entries without it
		if err := l.admission.write(p); err != nil {
			return err
		}
	}
	place, err := l.write(w.group, tip{raft.Position{Index: w.s.LastIndex, Term: w.lastTerm}, w.s.HardState.Term})
	if err != nil {
		return err
	}
	for i := range w.added.items {
		at := &w.added.items[i]
		at.segment, at.at = place.Segment, uint32(place.At)-segment.HeaderBytes+at.at
	}
	w.release()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.s = w.s
	if len(w.added.items) > 0 {
		l.index.put(w.added.first, w.added.items...)
	}
	return nil
}
