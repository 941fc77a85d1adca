package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"time"

	"concord/raft"
	"concord/store/raftlog/internal/segment"
)

// Mark records a server's commit position at some time. A driver may store a mark now and then, with Task.Mark. Once a
// mark is stored, Open also notices if the log has lost its last entries, or all records of where it ends.
type Mark struct {
	// Committed is an entry that was committed, and durable in this log.
	Committed raft.Position
	// Fresh is a wall-clock time, as the duration since 1970, at which no entry after Committed had been committed. It
	// is 0 if no such time is known.
	Fresh time.Duration
	// Lost is where the log ended before Open dropped a damaged last batch. The server may have acknowledged those
	// entries, so Resume passes it on as raft.InitialState.Lost. The driver repeats Lost in each new mark until
	// Committed has reached it.
	Lost raft.Position
}

// Mark returns the last stored mark. The result is zero if there is no mark, if the mark is damaged, or if an earlier
// release has written to the log since. Only after [Log.Claim] does the mark survive every crash. Call Mark from the
// writing goroutine.
func (l *Log) Mark() Mark { return l.marks.mark }

// LostLastBatch reports whether Open has dropped the last batch as a torn write, although the batch had been durable.
func (l *Log) LostLastBatch() bool { return l.lostLastBatch }

// markRecord is the content of the file COMMIT.
type markRecord struct {
	mark      Mark
	reached   segment.Extent
	admission raft.Position // a second copy
	tip       tip
}

// tip is what a server has to know of a batch that it can no longer read.
type tip struct {
	end  raft.Position // of the log
	term uint64        // of the hard state
}

// markBytes are the version, 13 numbers and a checksum.
const markBytes = 1 + 13*8 + 4

func (r markRecord) append(p []byte) []byte {
	p = append(p, version)
	for _, n := range [...]uint64{r.mark.Committed.Index, r.mark.Committed.Term, uint64(r.mark.Fresh), r.reached.Segment,
		uint64(r.reached.Last), uint64(r.reached.End), r.admission.Index, r.admission.Term,
		r.mark.Lost.Index, r.mark.Lost.Term, r.tip.end.Index, r.tip.end.Term, r.tip.term} {
		p = binary.BigEndian.AppendUint64(p, n)
	}
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// decodeRecord returns the zero record unless p begins with a whole one of this version.
func decodeRecord(p []byte) markRecord {
	if len(p) < markBytes {
		return markRecord{}
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(p[1+8*i:]) }
	position := func(i int) raft.Position { return raft.Position{Index: n(i), Term: n(i + 1)} }
	r := markRecord{Mark{position(0), time.Duration(n(2)), position(8)},
		segment.Extent{Segment: n(3), Last: int64(n(4)), End: int64(n(5))}, position(6), tip{position(10), n(12)}}
	if !bytes.HasPrefix(p, r.append(nil)) {
		return markRecord{}
	}
	return r
}

func (r markRecord) isKnown() bool { return r.reached.Segment != 0 }

// resumeMarks stores the record again before any write, because the mark may be void now, or the log shorter. After the
// loss of a batch it restores the term. The vote in that term is unknown, so it goes to the server itself.
func (l *Log) resumeMarks(r markRecord) error {
	if l.lostLastBatch && r.mark.Lost.Before(r.tip.end) {
		r.mark.Lost = r.tip.end
	}
	hs := l.s.HardState
	// A crash may come between the two writes, so Lost counts too.
	if lost := l.lostLastBatch || r.mark.Lost.Index > 0; lost && (r.tip.term > hs.Term || hs.Term > 0 && hs.VotedFor == "") {
		hs.Term, hs.VotedFor = max(hs.Term, r.tip.term), raft.ID(l.identity)
	}
	l.tip.term = hs.Term
	if l.setMark(r.mark); hs == l.s.HardState {
		return nil
	}
	return l.Write(Task{HardState: &hs})
}

// setMark tells whether it has made a mark durable.
func (l *Log) setMark(mark Mark) bool {
	l.marks.mark = mark
	return l.marks.store(l.record())
}

func (l *Log) record() markRecord {
	return markRecord{l.marks.mark, l.files.Extent(), *l.admission.stored.Load(), l.tip}
}

// maxSignatures is how many signatures a group has if its writer keeps both files of the mark.
const maxSignatures = 2

// sign shows which files the writer of a group keeps up to date: once for COMMIT, as concord.5 does, and once more if it
// keeps the copy too. After a power failure, a log reaches beyond its record just as it does after months under an earlier
// release. A signature is a repeated identity at the end of the group, which all releases accept.
func (l *Log) sign(group []byte) []byte {
	for _, f := range [maxSignatures]*markFile{&l.marks.commit, &l.marks.copy} {
		if f.f == nil || l.identity == "" {
			break
		}
		group = appendItem(group, kindIdentity, func(p []byte) []byte { return append(p, l.identity...) })
	}
	return group
}
