package wire

import "concord/catalog"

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

func readAnswer(r *reader) *catalog.Answer { return readRecord[catalog.Answer](r) }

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
