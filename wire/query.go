package wire

import (
	"concord/catalog"
	"concord/internal/msgpack"
	"concord/wire/internal/codec"
)

// AppendQuery appends a query as it is in requests. Equal queries are equal bytes.
func AppendQuery(p []byte, q catalog.Query) []byte {
	w := newCoder()
	defer w.release()
	w.query.Query = q
	return w.append(p, &w.query)
}

func readQuery(r *reader) catalog.Query {
	w := newCoder()
	defer w.release()
	w.read(r, &w.query)
	return w.query.Query
}

// kindDirEntry is the answer to the most frequent query.
const kindDirEntry = 7

func appendAnswer(p []byte, a *catalog.Answer) []byte {
	if e, ok := a.Value.(*catalog.DirEntry); ok && !a.Filtered && a.Next == "" && a.Digest == "" && a.Epoch.Known() &&
		a.Ends.IsZero() {
		// As its fields say, but faster.
		p = codec.AppendOptional(append(msgpack.AppendUint(msgpack.AppendArray(p, 7), a.Index), kindDirEntry), e, appendDirEntry)
		p = msgpack.AppendString(msgpack.AppendBool(p, false), "")
		return msgpack.AppendUint(msgpack.AppendUint(p, a.Epoch.Cluster), a.Epoch.Restore)
	}
	return appendRecord(p, a)
}

func readAnswer(r *reader) *catalog.Answer { return readRecord[catalog.Answer](r) }

func appendDirEntry(p []byte, e *catalog.DirEntry) []byte {
	timed := !e.ModifyTime.IsZero()
	if timed {
		p = msgpack.AppendArray(p, 8)
	} else {
		p = msgpack.AppendArray(p, 7)
	}
	p = msgpack.AppendUint(p, e.LockIndex)
	p = msgpack.AppendString(p, e.Key)
	p = msgpack.AppendUint(p, e.Flags)
	p = msgpack.AppendBytes(p, e.Value)
	p = msgpack.AppendString(p, e.Session)
	if p = msgpack.AppendUint(msgpack.AppendUint(p, e.CreateIndex), e.ModifyIndex); timed {
		p = msgpack.AppendInt(p, e.ModifyTime.UnixNano())
	}
	return p
}

// AnswerSize is about how long an encoded answer gets, for types that can tell quickly.
func AnswerSize(a *catalog.Answer) int {
	size := 40
	switch v := a.Value.(type) {
	case *catalog.SnapshotPage:
		size += len(v.Records) + len(v.Next) + 32
	case *catalog.DirEntry:
		if v != nil {
			size += dirEntrySize(v)
		}
	case []*catalog.DirEntry:
		for _, e := range v {
			size += dirEntrySize(e)
		}
	}
	return size
}

// dirEntrySize is about how long an entry gets.
func dirEntrySize(e *catalog.DirEntry) int { return 56 + len(e.Key) + len(e.Value) + len(e.Session) }
