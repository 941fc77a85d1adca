package raftstudy

import (
	"encoding/binary"
	"slices"
	"time"

	"concord/raft"
)

// storage is a server's disk. It writes all that waits as one group. The state machine is as durable as the log.
type storage struct {
	saved    raft.HardState
	snapshot raft.SnapshotMeta
	log      []raft.Entry // with those that are not synced yet
	applied  raft.SnapshotMeta

	writing bool
	waiting []raft.Ready
	undo    []overwritten // for each write of entries that is not synced
}

// overwritten is what the log had from a position on, before a Ready.
type overwritten struct {
	by, position uint64
	entries      []raft.Entry
}

// chunk is a full chunk of a snapshot.
var chunk = make([]byte, 64<<10)

// reopen loses what was not synced, and returns the rest.
func (s *storage) reopen() raft.InitialState {
	for _, old := range slices.Backward(s.undo) {
		s.log = append(s.log[:old.position], old.entries...)
	}
	s.writing, s.waiting, s.undo = false, nil, nil
	return raft.InitialState{HardState: s.saved, Snapshot: s.snapshot, FirstIndex: s.snapshot.Index + 1,
		Applied: s.applied.Index, AppliedTerm: s.applied.Term, Config: s.applied.Config, ConfigIndex: s.applied.ConfigIndex,
		Entries: slices.Clone(s.log[s.position(s.applied.Index+1):])}
}

// store starts what a Ready asks of the disk.
func (s *server) store(rd *raft.Ready) {
	if len(rd.Entries) > 0 {
		at := s.position(rd.Entries[0].Index)
		s.undo = append(s.undo, overwritten{rd.ID, at, slices.Clone(s.log[at:])})
		s.log = append(s.log[:at], rd.Entries...)
	}
	if rd.MustPersist() || len(rd.AfterPersist) > 0 {
		s.waiting = append(s.waiting, *rd)
	}
	for _, r := range rd.LogReads {
		entries := s.read(r)
		s.inputAfter(s.diskTime(), "log read", func() { s.LogRead(s.Now(), r, entries, nil) })
	}
	for _, r := range rd.ChunkReads {
		s.inputAfter(s.diskTime(), "chunk read", func() { s.readChunk(r) })
	}
	if w := rd.ChunkWrite; w != nil {
		s.inputAfter(s.diskTime(), "chunk write", func() {
			if w.Done {
				s.log, s.undo, s.snapshot, s.applied = nil, nil, w.Meta, w.Meta
			}
			s.ChunkWritten(s.Now(), *w, nil)
		})
	}
}

// position returns where an entry is in the log, or belongs.
func (s *storage) position(index uint64) uint64 { return index - s.snapshot.Index - 1 }

func (s *server) read(r raft.LogRead) []raft.Entry {
	entries := s.log[s.position(r.Lo) : s.position(r.Hi)+1]
	count := r.MaxBytes / (s.c.Load.WriteBytes + 48) // as raft counts an entry
	return slices.Clone(entries[:min(len(entries), max(1, min(count, s.c.Raft.MaxAppendEntries)))])
}

// readChunk reads a snapshot of zeros. Its cursors are offsets.
func (s *server) readChunk(r raft.ChunkRead) {
	meta := r.Meta
	if len(r.Cursor) == 0 {
		meta = s.applied
	}
	from, _ := binary.Uvarint(r.Cursor)
	to := min(from+uint64(len(chunk)), s.c.Join.SnapshotBytes)
	s.ChunkRead(s.Now(), r, meta, chunk[:to-from], binary.AppendUvarint(nil, to), to == s.c.Join.SnapshotBytes, nil)
}

func (s *server) write() {
	if s.writing || len(s.waiting) == 0 {
		return
	}
	group, takes := s.waiting, time.Duration(0)
	s.writing, s.waiting = true, nil
	if slices.ContainsFunc(group, func(rd raft.Ready) bool { return rd.MustPersist() }) {
		takes = s.syncTime(s.Now())
	}
	s.inputAfter(takes, "sync", func() {
		s.writing = false
		for i := range group {
			if hs := group[i].HardState; hs != nil {
				s.saved = *hs
			}
			s.sendAll(group[i].AfterPersist)
		}
		last := group[len(group)-1].ID
		s.undo = slices.DeleteFunc(s.undo, func(old overwritten) bool { return old.by <= last })
		s.Persisted(s.Now(), last)
	})
}
