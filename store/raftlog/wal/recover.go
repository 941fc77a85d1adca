package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"concord/raft"
	"concord/store"
	"concord/store/files"
	"concord/store/raftlog/internal/segment"
)

func missing(index uint64) error { return &CorruptError{Index: index, Reason: "missing"} }

// recovery finds out the contents of a log by repeating everything that was done to it.
type recovery struct {
	l     *Log
	terms window[uint64]
	any   bool // something was found
	dir   string

	record       markRecord
	noRecord     error               // why there is none
	signatures   int                 // of the last group
	badAdmission error               // damage that the record has made up for
	kept         *window[raft.Entry] // the entries for Salvage
	interrupted  bool                // a gap has followed them

	// gap is the last damage that was passed over. From there on, the log's end is unknown until an item names it, and all
	// else until the next head.
	gap                    error
	endUnknown, awaitsHead bool
}

func newRecovery(fs files.FS, dir string) *recovery {
	l := &Log{s: State{FirstIndex: 1}, index: window[location]{first: 1}, admission: newAdmissionFile(fs, dir),
		marks: newMarkFiles(fs, dir), testimony: newTestimonyFile(fs, dir)}
	r := &recovery{l: l, terms: window[uint64]{first: 1}, dir: dir}
	r.record, r.noRecord = l.marks.read()
	return r
}

// read reads and checks the whole log, and changes no file.
func (r *recovery) read(pace func(int) error) (*segment.Contents, error) {
	found, err := segment.Read(r.l.marks.fs, r.dir,
		segment.Reader{Group: r.group, Gap: r.skip, Reached: r.record.reached, Pace: pace})
	switch {
	case r.awaitsHead && segment.IsDamage(err):
		return nil, r.gap
	case err != nil:
		return nil, r.explain(err)
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	// The damage that has taken the records may have taken any number of batches, even all that are signed twice.
	if m := &r.l.marks; r.noRecord != nil && r.any && (r.signatures == maxSignatures || !isMissing(m.fs, m.copy.path)) {
		return nil, r.noRecord
	}
	if p, s := r.record.mark.Committed, &r.l.s; p.Index > s.LastIndex ||
		p.Index >= s.FirstIndex && r.terms.items[p.Index-r.terms.first] != p.Term {
		r.record.mark = Mark{Lost: r.record.mark.Lost}
	}
	return found, r.readAdmission()
}

// readAdmission falls back on the record's copy if the file is damaged or missing. A copy of zero counts only if the mark
// names an entry, because a server is admitted before its first.
func (r *recovery) readAdmission() error {
	file, copied := r.l.admission, r.record.admission
	p, err := file.read()
	if (r.record.mark.Committed.Index > 0 || copied.Index > 0) && (err != nil || isMissing(file.fs, file.path)) {
		if damage := file.check(copied); segment.IsDamage(damage) {
			p, err, r.badAdmission = copied, nil, damage
		}
	}
	r.l.s.HardState.Admission = p
	return err
}

// skip forgets all entries, because the lost groups may have replaced them. check finds out whether any was needed.
func (r *recovery) skip(damage error) {
	if !r.awaitsHead {
		r.gap = r.explain(damage)
	}
	r.endUnknown, r.awaitsHead, r.interrupted = true, true, true
}

// continueAfter takes the log to end at an index, and to have none of its entries in what was read so far.
func (r *recovery) continueAfter(last uint64) {
	r.l.index, r.terms = window[location]{first: last + 1}, window[uint64]{first: last + 1}
	r.l.s.LastIndex, r.endUnknown = last, false
}

func (r *recovery) group(g segment.Group) error {
	if g.Head && !g.First && !r.awaitsHead {
		// A segment repeats what the segments before it say.
		if want := r.l.appendHead(nil); !bytes.Equal(g.Bytes, want) {
			return &CorruptError{Reason: fmt.Sprintf("segment %d of the log does not continue where the "+
				"previous one ends", g.Segment)}
		}
		return nil
	}
	r.any, r.awaitsHead = true, r.awaitsHead && !g.Head
	signatures := 0
	err := items(g.Bytes, func(kind byte, at int, p []byte) error {
		if kind == kindIdentity {
			signatures++
		}
		ok := true
		l := r.l
		switch kind {
		case kindHard:
			l.s.HardState = raft.HardState{}
			ok = decodeHard(p, &l.s.HardState)
		case kindIdentity:
			l.identity, ok = string(p), len(p) > 0
		case kindPromise:
			l.promise = string(p)
		case kindBegin:
			return r.begin(p, g.First || r.endUnknown)
		case kindEntry:
			return r.entry(p, location{g.Segment, uint32(g.At) + uint32(at), uint32(len(p))})
		default:
			return fmt.Errorf("a record is of kind %x: %w", kind, store.ErrNewer)
		}
		if !ok {
			return &CorruptError{Reason: fmt.Sprintf("a record of kind %c is malformed", kind)}
		}
		return nil
	})
	if g.Head {
		return err
	}
	if r.signatures = signatures; signatures == 0 && !r.record.reached.Covers(g.Place) {
		r.record.mark = Mark{}
	}
	return err
}

func (r *recovery) begin(p []byte, first bool) error {
	var meta raft.SnapshotMeta
	last, ok := decodeBegin(p, &meta)
	if !ok || last < meta.Index || !first && last != meta.Index && last != r.l.s.LastIndex {
		return &CorruptError{Reason: "the record of the log's first index is malformed"}
	}
	if first { // none of the entries up to the last is in this segment or later
		r.continueAfter(last)
	}
	if t := &r.terms; r.kept != nil && !first && last == meta.Index &&
		(last != r.l.s.LastIndex || len(t.items) > 0 && t.items[len(t.items)-1] != meta.Term) {
		r.kept.items = nil // a snapshot has replaced them, so they may never have been committed
	}
	r.l.begin(meta, last)
	r.terms.begin(meta.Index+1, last)
	return nil
}

func (r *recovery) entry(p []byte, at location) error {
	var e raft.Entry
	s := &r.l.s
	if reason := decodeEntry(p, &e); reason != "" {
		return &CorruptError{Index: s.LastIndex + 1, Reason: reason}
	}
	if r.endUnknown {
		r.continueAfter(e.Index - 1)
	}
	if e.Index < s.FirstIndex {
		return &CorruptError{Index: e.Index, Reason: fmt.Sprintf("below the first index, %d", s.FirstIndex)}
	}
	if e.Index > s.LastIndex+1 {
		return missing(s.LastIndex + 1)
	}
	r.l.index.put(e.Index, at)
	r.terms.put(e.Index, e.Term)
	s.LastIndex = e.Index
	if r.kept != nil {
		r.keep(e)
	}
	return nil
}

// keep collects an entry for Salvage, unless it would join entries from both sides of a gap.
func (r *recovery) keep(e raft.Entry) {
	k := r.kept
	if e.Index <= k.first {
		k.items, r.interrupted = nil, false
	}
	switch {
	case e.Index < k.first || e.Index > k.first+uint64(len(k.items)):
	case r.interrupted:
		k.items = k.items[:e.Index-k.first]
	default:
		k.put(e.Index, e)
	}
}

// check tells whether the contents can be a log. Terms never decrease along a log, and a server's term is at least that
// of its last entry (Raft, section 5.1). Otherwise it was put together from several logs, or rolled back in part.
func (r *recovery) check() error {
	s := &r.l.s
	if s.FirstIndex < r.terms.first {
		return cmp.Or(r.gap, missing(s.FirstIndex))
	}
	before := s.Meta.Term
	for i, term := range r.terms.items {
		index := r.terms.first + uint64(i)
		if term < before {
			return &CorruptError{Index: index, Reason: fmt.Sprintf("of term %d, after one of term %d", term, before)}
		}
		if term > s.HardState.Term {
			return &CorruptError{Index: index, Reason: fmt.Sprintf("of term %d, but the server had only seen term %d", term, s.HardState.Term)}
		}
		before = term
	}
	r.l.tip = tip{raft.Position{Index: s.LastIndex, Term: before}, s.HardState.Term}
	return nil
}

// explain tells what an error in opening the files means.
func (r *recovery) explain(err error) error {
	var damage *segment.DamagedError
	var corrupt *CorruptError
	switch {
	case errors.As(err, &corrupt):
		return corrupt
	case !errors.As(err, &damage):
		return fmt.Errorf("raftlog: %w", err)
	case !r.any:
		return &CorruptError{Reason: damage.Reason}
	}
	return &CorruptError{Index: r.l.s.LastIndex + 1, Reason: "not readable: " + damage.Reason}
}
